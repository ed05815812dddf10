// Package chart renders line charts as SVG for `vega-client bench --plot`. A chart is a vertical
// stack of panels, each with its own axes and legend.
package chart

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// A Chart is a titled stack of panels.
type Chart struct {
	Title    string
	Subtitle string
	Panels   []Panel
}

// A Panel plots a set of lines against one pair of axes. The horizontal axis is linear and spans
// all points and ticks.
type Panel struct {
	Title  string
	XTitle string
	XTicks []Tick
	Log    bool                 // use a log scale for Y, instead of starting at 0
	Format func(float64) string // formats Y axis labels; defaults to [Short]
	Lines  []Line
	Bands  []Band
}

// Tick is a label on the horizontal axis.
type Tick struct {
	X     float64
	Label string
}

// A Line is a series of connected points. Only the first six lines in a panel are colored and named
// in the legend.
type Line struct {
	Name   string
	Points []Point
}

// A Point is one measurement. On a logarithmic axis, Y must be positive.
type Point struct{ X, Y float64 }

// A Band shades a range of the horizontal axis in gray and shows Title as a tooltip.
type Band struct {
	From, To float64
	Title    string
}

// Dimensions in pixels.
const (
	width       = 960
	left        = 90
	right       = 770 // the legend is to the right of this
	titleHeight = 104
	panelHeight = 200
	panelGap    = 84
)

const (
	// Colors for primary and secondary text.
	textColor  = "#1f2933"
	mutedColor = "#616e7c"
)

// lineColors is the Okabe-Ito palette, whose colors color-blind readers can distinguish.
var lineColors = [...]string{"#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9"}

// SVG renders the chart as an SVG document.
func (c *Chart) SVG() string {
	var d drawing
	height := titleHeight + len(c.Panels)*(panelHeight+panelGap) - panelGap/4
	d.add(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="%s">`,
		width, height, "Helvetica, Arial, sans-serif")
	d.add(`<rect width="%d" height="%d" fill="#ffffff"/>`, width, height)
	d.text(left, 34, 19, "start", textColor, c.Title)
	d.text(left, 58, 13, "start", mutedColor, c.Subtitle)
	for i := range c.Panels {
		c.Panels[i].draw(&d, float64(titleHeight+i*(panelHeight+panelGap)))
	}
	d.add("</svg>")
	return d.String()
}

// draw adds the panel to d, with the upper edge of its plot area at the y coordinate top.
func (p *Panel) draw(d *drawing, top float64) {
	bottom := top + panelHeight
	xs, ys := p.ranges()
	ticks, yFraction := p.verticalAxis(ys)
	x := func(v float64) float64 { return left + (right-left)*xs.fraction(v) }
	y := func(v float64) float64 { return bottom - panelHeight*yFraction(v) }

	d.text(left, top-14, 13, "start", textColor, p.Title)
	for _, b := range p.Bands {
		d.add(`<rect x="%.1f" y="%.1f" width="%.1f" height="%d" fill="#f0f2f5"><title>%s</title></rect>`,
			x(b.From), top, max(x(b.To)-x(b.From), 1), panelHeight, html.EscapeString(b.Title))
	}
	format := p.Format
	if format == nil {
		format = Short
	}
	for _, v := range ticks {
		d.add(`<path d="M%d %.1fH%d" stroke="#dde1e6"/>`, left, y(v), right)
		d.text(left-8, y(v)+4, 12, "end", mutedColor, format(v))
	}
	for _, t := range p.XTicks {
		d.text(x(t.X), bottom+20, 12, "middle", mutedColor, t.Label)
	}
	d.text((left+right)/2, bottom+40, 12, "middle", mutedColor, p.XTitle)

	for i, line := range p.Lines {
		color := mutedColor
		if i < len(lineColors) {
			color = lineColors[i]
			d.text(right+14, top+14+18*float64(i), 13, "start", color, line.Name)
		}
		var path []byte
		for j, point := range line.Points {
			// In an SVG path, M moves to a point and L draws a line to it.
			verb := 'L'
			if j == 0 {
				verb = 'M'
			}
			path = fmt.Appendf(path, "%c%.1f %.1f", verb, x(point.X), y(point.Y))
		}
		d.add(`<path d="%s" fill="none" stroke="%s" stroke-width="1.8"/>`, path, color)
	}
}

// An interval is the range of values on an axis.
type interval struct{ low, high float64 }

func (i interval) extend(v float64) interval { return interval{min(i.low, v), max(i.high, v)} }

// fraction returns the relative position of v in the interval, where low maps to 0 and high to 1.
func (i interval) fraction(v float64) float64 {
	if i.high <= i.low {
		return 0.5
	}
	return (v - i.low) / (i.high - i.low)
}

// ranges returns the smallest intervals that contain all of the panel's points and horizontal
// ticks.
func (p *Panel) ranges() (xs, ys interval) {
	xs = interval{math.Inf(1), math.Inf(-1)}
	ys = xs
	for _, t := range p.XTicks {
		xs = xs.extend(t.X)
	}
	for _, line := range p.Lines {
		for _, point := range line.Points {
			xs = xs.extend(point.X)
			ys = ys.extend(point.Y)
		}
	}
	return xs, ys
}

// verticalAxis returns round tick values that cover ys, and a function that maps a value to a
// fraction of the panel's height.
func (p *Panel) verticalAxis(ys interval) (ticks []float64, fraction func(float64) float64) {
	if p.Log && ys.low > 0 && ys.low <= ys.high {
		low := math.Floor(math.Log10(ys.low))
		powers := interval{low, max(math.Ceil(math.Log10(ys.high)), low+1)}
		for e := powers.low; e <= powers.high; e++ {
			ticks = append(ticks, math.Pow(10, e))
		}
		return ticks, func(v float64) float64 { return powers.fraction(math.Log10(v)) }
	}
	// A linear axis starts at zero and has at most five steps. It is also the fallback for data
	// that a log scale cannot show.
	step := roundUp(ys.high / 5)
	all := interval{0, step * max(math.Ceil(ys.high/step), 1)}
	for v := 0.0; v <= all.high; v += step {
		ticks = append(ticks, v)
	}
	return ticks, all.fraction
}

// Ticks returns up to nine ticks at round integers between 0 and end, labeled with unit.
func Ticks(end float64, unit string) (ticks []Tick) {
	for v := 0.0; v <= end; v += roundUp(end / 8) {
		ticks = append(ticks, Tick{v, fmt.Sprintf("%g %s", v, unit)})
	}
	return ticks
}

// roundUp returns the smallest number in the sequence 1, 2, 5, 10, 20, … that is at least v.
func roundUp(v float64) float64 {
	power := math.Pow(10, math.Floor(math.Log10(max(v, 1))))
	for _, n := range []float64{1, 2, 5} {
		if n*power >= v {
			return n * power
		}
	}
	return 10 * power
}

// Short formats a number with up to four significant digits and a metric suffix. For example,
// 120000 becomes "120k".
func Short(v float64) string {
	switch {
	case v >= 1e6:
		return fmt.Sprintf("%.4gM", v/1e6)
	case v >= 1e3:
		return fmt.Sprintf("%.4gk", v/1e3)
	}
	return fmt.Sprintf("%.4g", v)
}

// drawing accumulates the elements of an SVG document.
type drawing struct{ strings.Builder }

func (d *drawing) add(format string, args ...any) { fmt.Fprintf(d, format+"\n", args...) }

// text adds a line of text. The anchor ("start", "middle" or "end") selects which part of the text
// is placed at x.
func (d *drawing) text(x, y float64, size int, anchor, color, s string) {
	if s != "" {
		d.add(`<text x="%.1f" y="%.1f" font-size="%d" text-anchor="%s" fill="%s">%s</text>`,
			x, y, size, anchor, color, html.EscapeString(s))
	}
}
