package curves

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/bench/internal/stats"
	"github.com/prakashpandey/vegadb/internal/tools/chart"
)

// Draw draws two panels as SVG: operations per second, and the 99th percentile of the latency. The
// values of the curve's quantity have equal distances. Each point is the median of the rounds.
func (c *Curve) Draw() string {
	rate := c.panel("operations per second (more is better)", Point.rate)
	latency := c.panel("99 of 100 replies came within … ms (less is better)", Point.latency)
	latency.Log = true
	return (&chart.Chart{Title: c.Title, Panels: []chart.Panel{rate, latency}}).SVG()
}

func (p Point) rate() float64    { return p.PerSecond.Median() }
func (p Point) latency() float64 { return max(p.P99.Median(), 0.001) }

func (c *Curve) panel(title string, value func(Point) float64) chart.Panel {
	panel := chart.Panel{Title: title, XTitle: c.Along, Dots: true}
	for i, at := range c.At {
		panel.XTicks = append(panel.XTicks, chart.Tick{X: float64(i), Label: count(at)})
	}
	for _, l := range c.Lines {
		line := chart.Line{Name: l.Server}
		for i, p := range l.Points {
			line.Points = append(line.Points, chart.Point{X: float64(i), Y: value(p)})
		}
		panel.Lines = append(panel.Lines, line)
	}
	return panel
}

// count writes a whole number.
func count(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return stats.Format(float64(n))
}

// Markdown is the curve as a table: operations per second and the latency in each cell.
func (c *Curve) Markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\n| %s |", c.Title, c.Along)
	for _, l := range c.Lines {
		fmt.Fprintf(&b, " %s |", l.Server)
	}
	b.WriteString("\n|" + strings.Repeat(" --- |", 1+len(c.Lines)) + "\n")
	for i, at := range c.At {
		fmt.Fprintf(&b, "| %s |", count(at))
		for _, l := range c.Lines {
			fmt.Fprintf(&b, " %s/s, %s ms |", stats.Format(l.Points[i].rate()), stats.Format(l.Points[i].latency()))
		}
		b.WriteString("\n")
	}
	return b.String()
}
