package configdef

import (
	"strconv"
	"strings"
	"time"

	"millrace/internal/clock"
)

// ResetBy reads a value of share.auto.offset.reset that says how long ago a group begins to read:
// by_duration:PnDTnHnMn.nS.
func ResetBy(v string) (ago time.Duration, ok bool) {
	rest, ok := strings.CutPrefix(v, "by_duration:")
	if !ok {
		return 0, false
	}
	units := map[byte]time.Duration{'D': 24 * time.Hour, 'H': time.Hour, 'M': time.Minute, 'S': time.Second}
	from := 0
	rest = strings.ReplaceAll(strings.ToUpper(rest), ",", ".")
	for i := range len(rest) {
		if b := rest[i]; b == 'P' || b == 'T' {
			from = i + 1
		} else if unit := units[b]; unit != 0 {
			n, err := strconv.ParseFloat(rest[from:i], 64)
			if err != nil {
				return 0, false
			}
			ago = time.Duration(min(float64(ago)+n*float64(unit), float64(clock.Longest)))
			from = i + 1
		}
	}
	return ago, true
}
