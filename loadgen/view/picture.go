package view

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"millrace/loadgen/result"
)

// pictureStyle is what a picture looks like on its own, on a light and on a dark page.
const pictureStyle = `
.picture { font: 13px system-ui, -apple-system, "Segoe UI", sans-serif;
  --pi: #0b0b0b; --pi2: #52514e; --pi3: #75736c; --pg: #e1e0d9; --pz: #f4f3ee; --pb: #fcfcfb;
  --p1: #2a78d6; --p2: #c4630b; --p3: #008300; --p4: #4a3aa7; --p5: #e34948; --p6: #1baf7a; }
.picture text { fill: var(--pi2); } .picture .strong { fill: var(--pi); font-weight: 600; }
.picture .faint { fill: var(--pi3); font-size: 12px; } .picture .back { fill: var(--pb); }
.picture .zone { fill: var(--pz); } .picture .rule { stroke: var(--pg); stroke-width: 1; }
.picture .one { stroke: var(--pi2); stroke-width: 1.5; }
.picture .goal { stroke: var(--pi3); stroke-width: 1.5; stroke-dasharray: 2 2; }
.picture .o1 { stroke: var(--p1); fill: var(--p1); } .picture .o2 { stroke: var(--p2); fill: var(--p2); }
.picture .o3 { stroke: var(--p3); fill: var(--p3); } .picture .o4 { stroke: var(--p4); fill: var(--p4); }
.picture .o5 { stroke: var(--p5); fill: var(--p5); } .picture .o6 { stroke: var(--p6); fill: var(--p6); }
.picture .whisker { stroke-width: 2; stroke-linecap: round; } .picture .trace { fill: none; stroke-width: 2;
  stroke-linejoin: round; }
@media (prefers-color-scheme: dark) { :root:not([data-theme=light]) .picture, .picture:root {
  --pi: #ffffff; --pi2: #c3c2b7; --pi3: #98968d; --pg: #383835; --pz: #242422; --pb: #1a1a19;
  --p1: #5598e7; --p2: #e08a3c; --p3: #3fae3f; --p4: #9085e9; --p5: #e66767; --p6: #29b883; } }
:root[data-theme=dark] .picture {
  --pi: #ffffff; --pi2: #c3c2b7; --pi3: #98968d; --pg: #383835; --pz: #242422; --pb: #1a1a19;
  --p1: #5598e7; --p2: #e08a3c; --p3: #3fae3f; --p4: #9085e9; --p5: #e66767; --p6: #29b883; }
`

// sides that a picture has colours for.
const pictureColours = 6

// canvas is a picture under work.
type canvas struct {
	strings.Builder
	width, height float64
}

func (c *canvas) put(format string, args ...any) { fmt.Fprintf(&c.Builder, format, args...) }

func (c *canvas) text(x, y float64, class, anchor, s string) {
	c.put(`<text x="%.1f" y="%.1f" class="%s" text-anchor="%s">%s</text>`, x, y, class, anchor,
		html.EscapeString(s))
}

func (c *canvas) rule(class string, x0, y0, x1, y1 float64) {
	c.put(`<line class="%s" x1="%.1f" y1="%.1f" x2="%.1f" y2="%.1f"/>`, class, x0, y0, x1, y1)
}

// margin around a picture that stands alone.
const margin = 14.0

// svg is the whole picture; alone, it brings its style, a ground and a margin.
func (c *canvas) svg(title, class string, alone bool) string {
	x, y, w, h, space := 0.0, 0.0, c.width, c.height, ""
	if alone {
		x, y, w, h = -margin, -margin, w+2*margin, h+2*margin
		space = ` xmlns="http://www.w3.org/2000/svg"`
	}
	head := fmt.Sprintf(`<svg%s class="picture %s" role="img" viewBox="%.0f %.0f %.0f %.0f" `+
		`width="%.0f" height="%.0f"><title>%s</title>`, space, class, x, y, w, h, w, h,
		html.EscapeString(title))
	if alone {
		head += "<style>" + pictureStyle + "</style>" + fmt.Sprintf(
			`<rect class="back" x="%.0f" y="%.0f" width="%.0f" height="%.0f"/>`, x, y, w, h)
	}
	return head + c.String() + "</svg>\n"
}

// letter is about the width of one, in pixels: of the widest fonts that a browser may take.
const letter = 7.3

// wrap breaks a text into lines of at most a width in pixels, between words where there are some.
func wrap(s string, pixels float64) (lines []string) {
	most, line := max(int(pixels/letter), 8), []rune{}
	for word := range strings.FieldsSeq(s) {
		w := []rune(word)
		if len(line) > 0 && len(line)+1+len(w) <= most {
			line = append(append(line, ' '), w...)
			continue
		}
		if len(line) > 0 {
			lines = append(lines, string(line))
		}
		for len(w) > most {
			lines, w = append(lines, string(w[:most])), w[most:]
		}
		line = slices.Clone(w)
	}
	if len(line) > 0 {
		lines = append(lines, string(line))
	}
	return lines
}

// layout is how a picture of whiskers is laid out, in pixels.
type layout struct {
	name   string
	labels float64 // width of the words beside the scale; 0: they stand above it
	scale  float64
	text   float64 // width of the figures right of it
}

var (
	wide   = layout{"wide", 330, 400, 170}
	narrow = layout{"narrow", 0, 200, 150}
)

const (
	lineHeight = 20.0 // of a whisker
	wordHeight = 17.0
	rowGap     = 12.0
)

// words are what stands beside a row, or above it: the load, and in small letters its figure.
func (l layout) words(row *Row) (load, figure []string) {
	width := l.labels
	if width == 0 {
		width = l.scale + l.text
	}
	return wrap(row.Load, width), wrap(row.Figure+remark(row), width)
}

// height of a row, and where its whiskers begin in it.
func (l layout) height(row *Row) (height, whiskers float64) {
	load, figure := l.words(row)
	words, marks := float64(len(load)+len(figure))*wordHeight, float64(len(row.Ratios))*lineHeight
	if l.labels == 0 {
		return words + marks + rowGap + 4, words + 4
	}
	height = max(words, marks)
	return height + rowGap, (height - marks) / 2
}

// whiskers draws how many times better ours is in every row of a group.
func (c *Campaign) whiskers(group string, l layout, alone bool) string {
	rows := c.RowsOf(group)
	a := c.factorAxis(rows, int(l.scale/40))
	v := &canvas{width: l.labels + 10 + l.scale + l.text}
	top := c.key(v, rows) + 26
	left := l.labels + 10
	at := func(f float64) float64 { return left + a.at(f)*l.scale }
	bottom := top
	for i := range rows {
		h, _ := l.height(&rows[i])
		bottom += h
	}
	v.height = bottom + 34
	v.put(`<rect class="zone" x="%.1f" y="%.1f" width="%.1f" height="%.1f"/>`, left, top, at(1)-left, bottom-top)
	v.text(at(1)-8, top-8, "faint", "end", "worse")
	v.text(at(1)+8, top-8, "faint", "start", "better")
	for _, t := range a.ticks {
		v.rule("rule", at(t.v), top, at(t.v), bottom)
		v.text(at(t.v), bottom+20, "faint", "middle", t.label)
	}
	v.rule("one", at(1), top-4, at(1), bottom)
	y := top
	for i := range rows {
		row := &rows[i]
		height, first := l.height(row)
		load, figure := l.words(row)
		for k, line := range append(load, figure...) {
			class := "strong"
			if k >= len(load) {
				class = "faint"
			}
			if l.labels == 0 { // above the scale, whose lines would run through the words
				v.put(`<rect class="back" x="0" y="%.1f" width="%.1f" height="%.1f"/>`,
					y+rowGap/2+float64(k)*wordHeight, v.width, wordHeight)
			}
			v.text(0, y+rowGap/2+float64(k)*wordHeight+13, class, "start", line)
		}
		for k := range row.Ratios {
			c.whisker(v, row, &row.Ratios[k], at, left+l.scale+12, y+rowGap/2+first+(float64(k)+0.5)*lineHeight)
		}
		y += height
		v.rule("rule", 0, y, v.width, y)
	}
	return v.svg(group+": how many times better "+c.Contestants[0].Name+" is", l.name, alone)
}

func remark(row *Row) string {
	if row.Remark == "" {
		return ""
	}
	return " (" + row.Remark + ")"
}

// key names the marks, the one of goals if there are any, and tells its height.
func (c *Campaign) key(v *canvas, rows []Row) (height float64) {
	x, y := 0.0, 18.0
	room := func(label string) {
		if need := 18 + float64(utf8.RuneCountInString(label))*letter; x > 0 && x+need > v.width {
			x, y = 0, y+20
		}
	}
	for i, other := range c.Contestants[1:] {
		if !slices.ContainsFunc(rows, func(r Row) bool { return r.Against(other.Name) > 0 }) {
			continue
		}
		lines := wrap(c.Contestants[0].Name+" against "+other.Name, v.width-18)
		room(lines[0])
		mark(v, i, x+6, y)
		for k, line := range lines {
			if k > 0 {
				y += wordHeight
			}
			v.text(x+18, y+4, "", "start", line)
		}
		x += 18 + float64(utf8.RuneCountInString(lines[len(lines)-1]))*letter + 20
	}
	for _, row := range rows {
		for _, r := range row.Ratios {
			if r.Goal > 0 {
				room("goal")
				v.rule("goal", x+4, y-8, x+4, y+8)
				v.text(x+14, y+4, "", "start", "goal")
				return y + 10
			}
		}
	}
	return y + 10
}

func colour(i int) string { return fmt.Sprintf("o%d", i%pictureColours+1) }

// mark is a disc, a square or a diamond: the form tells as much as the colour.
func mark(v *canvas, side int, x, y float64) {
	switch side % 3 {
	case 0:
		v.put(`<circle class="%s" cx="%.1f" cy="%.1f" r="5"/>`, colour(side), x, y)
	case 1:
		v.put(`<rect class="%s" x="%.1f" y="%.1f" width="9" height="9"/>`, colour(side), x-4.5, y-4.5)
	default:
		v.put(`<path class="%s" d="M%.1f %.1fl6 6l-6 6l-6-6z"/>`, colour(side), x, y-6)
	}
}

func (c *Campaign) whisker(v *canvas, row *Row, r *Ratio, at func(float64) float64, right, y float64) {
	if len(r.Pairs) == 0 {
		v.text(right, y+4, "faint", "start", "not measured")
		return
	}
	if r.Overrun {
		v.text(right, y+4, "faint", "start", "it did not keep up")
		return
	}
	side := c.side(r.Against) - 1
	median, low, high := row.Better(r)
	if r.Goal > 0 {
		g, _, _ := row.Better(&Ratio{Median: r.Goal, Low: r.Goal, High: r.Goal})
		v.rule("goal", at(g), y-8, at(g), y+8)
	}
	v.rule("whisker "+colour(side), at(low), y, at(high), y)
	for _, end := range []float64{low, high} {
		v.rule("whisker "+colour(side), at(end), y-4, at(end), y+4)
	}
	mark(v, side, at(median), y)
	figure, spread := Times(median), strings.TrimSuffix(Times(low), "×")+"–"+Times(high)
	fit, room := "", v.width-right
	if float64(utf8.RuneCountInString(figure+spread)+1)*letter > room { // very large ones are drawn closer
		fit = fmt.Sprintf(` textLength="%.0f" lengthAdjust="spacingAndGlyphs"`, room)
	}
	v.put(`<text x="%.1f" y="%.1f"%s><tspan class="strong">%s</tspan> <tspan class="faint">%s</tspan></text>`,
		right, y+4, fit, figure, spread)
}

// Measures of a picture of curves.
const (
	curveWidth  = 860.0
	curveHeight = 380.0
)

// picture draws a plot with its words in it, as a file of its own.
func (p *plot) picture() string {
	v := &canvas{width: curveWidth, height: curveHeight}
	v.text(0, 18, "strong", "start", p.title)
	v.text(0, 36, "faint", "start", p.note)
	at, line := 0.0, 56.0
	for i, c := range p.curves {
		for k, part := range wrap(c.name, curveWidth-24) {
			need := 24 + float64(utf8.RuneCountInString(part))*letter
			if k > 0 || at > 0 && at+need > curveWidth {
				at, line = 0, line+18
			}
			if k == 0 {
				v.rule("whisker "+colour(i), at, line-4, at+18, line-4)
			}
			v.text(at+24, line, "", "start", part)
			at += need + 22
		}
	}
	v.height += line - 56
	left, right, top, bottom := 70.0, curveWidth-20, line+14, v.height-36
	x := func(f float64) float64 { return left + f*(right-left) }
	y := func(f float64) float64 { return bottom - f*(bottom-top) }
	for _, t := range p.y.ticks {
		v.rule("rule", left, y(p.y.at(t.v)), right, y(p.y.at(t.v)))
		v.text(left-8, y(p.y.at(t.v))+4, "faint", "end", t.label)
	}
	for _, t := range p.x.ticks {
		v.text(x(p.x.at(t.v)), bottom+20, "faint", "middle", t.label)
	}
	for i := range p.curves {
		c := &p.curves[i]
		var d strings.Builder
		letter := "M"
		for k := range c.x {
			if !(c.y[k] > 0) && p.y.log || math.IsNaN(c.y[k]) {
				letter = "M"
				continue
			}
			fmt.Fprintf(&d, "%s%.1f %.1f", letter, x(p.x.at(c.x[k])), y(p.y.at(c.y[k])))
			letter = "L"
		}
		v.put(`<path class="trace %s" d="%s"/>`, colour(i), d.String())
	}
	return v.svg(p.title, "", true)
}

// Pictures writes the curves of runs side by side into a directory, as SVG files whose names begin
// with a prefix: throughput, p99 over time, latency by percentile. It tells their names.
func Pictures(dir, prefix string, runs []*result.Run) ([]string, error) {
	names := labels(runs)
	like, err := alike(runs)
	if err != nil {
		return nil, err
	}
	var all []series
	for i, r := range runs[:min(len(runs), pictureColours)] {
		s, err := seriesOf(r, names[i], like.of(r), i)
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	var out []drawn
	for _, p := range overlays(all, like.kind) {
		out = append(out, drawn{p.title, p.picture()})
	}
	return writePictures(dir+"/"+prefix, out)
}
