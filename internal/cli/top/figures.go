package top

import (
	"fmt"
	"slices"
	"strings"
)

const secondsPerDay = 24 * 3600

// scaled has three significant digits and a decimal prefix: "1.38 MB".
func scaled(v float64, unit string) string {
	return stepped(v, unit, "k"+unit, "M"+unit, "G"+unit, "T"+unit, "P"+unit)
}

func micros(v uint64) string {
	if v == 0 {
		return "-"
	}
	return stepped(float64(v), "µs", "ms", "s")
}

// stepped chooses among units of which each is a thousand times the one before.
func stepped(v float64, units ...string) string {
	for v >= 999.5 && len(units) > 1 {
		v, units = v/1000, units[1:]
	}
	return strings.TrimSpace(fmt.Sprintf("%.3g %s", v, units[0]))
}

func span(seconds float64) string {
	switch {
	case seconds < 120:
		return fmt.Sprintf("%.0f s", seconds)
	case seconds < 2*3600:
		return fmt.Sprintf("%.0f min", seconds/60)
	case seconds < 2*secondsPerDay:
		return fmt.Sprintf("%.0f h", seconds/3600)
	}
	return fmt.Sprintf("%.0f days", seconds/secondsPerDay)
}

func meter(name string, share float64) string {
	const width = 10
	full := int(min(max(share, 0), 1)*width + 0.5)
	return fmt.Sprintf("%-8s%s%s %3.0f %%", name, strings.Repeat("█", full), strings.Repeat("░", width-full), share*100)
}

func sparkline(values []float64) (text string) {
	if len(values) < 2 {
		return ""
	}
	bars, highest := []rune("▁▂▃▄▅▆▇█"), max(slices.Max(values), 1)
	for _, v := range values {
		text += string(bars[int(max(v, 0)/highest*float64(len(bars)-1)+0.5)])
	}
	return text
}
