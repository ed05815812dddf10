package main

import (
	"fmt"
	"html"
	"strings"
)

// This file renders the benchmark results as the SVG charts in docs/performance.md. Its input is a
// list of figures, each of which holds all servers' measurements of one metric in one test.

// chart describes a bar chart that has one group of bars per test, with one bar per server.
type chart struct {
	file, title, subtitle string
	metric                metric
	filter                string  // include only the tests whose description contains this text
	fullScale             float64 // value of a full-length bar, or 0 to scale each group separately
}

const (
	rateSubtitle     = "Operations per second. Higher is better. Each workload has its own scale."
	latencySubtitle  = "Median (solid) and 99th percentile (pale). Lower is better. Each workload has its own scale."
	capacitySubtitle = "Keys and values stored before the first rejected write. Higher is better."
)

var charts = []chart{
	{"throughput-node.svg", "Single-node throughput", rateSubtitle, rate, oneNode, 0},
	{"throughput-cluster.svg", "Three-node throughput", rateSubtitle, rate, threeNodes, 0},
	{"latency-alone.svg", "Latency with a single client", latencySubtitle, medianLatency, oneClient, 0},
	{"latency-loaded.svg", "Latency with 50 busy clients", latencySubtitle, medianLatency, manyClients, 0},
	{"capacity.svg", "Data that fits in 1 GiB", capacitySubtitle, capacity, "", containerBytes >> 20},
}

// Layout dimensions, in pixels.
const (
	chartWidth, margin        = 840, 24
	headerHeight, footHeight  = 76, 36
	groupHeight, barSpacing   = 76, 19
	barLeft, barWidth, barTop = 320, 270, 12
)

// chartStyle is the charts' style sheet. A chart draws its own background, because the theme of the
// page that embeds it can differ from the color scheme that the browser reports.
const chartStyle = `<style>
svg { --paper: #fff; --ink: #1f2328; --faint: #59636e; --rule: #d8dee4; --worse: #b3500a; --better: #1a7f37 }
@media (prefers-color-scheme: dark) {
  svg { --paper: #151b23; --ink: #f0f6fc; --faint: #9ea7b3; --rule: #343c46; --worse: #f0a04b; --better: #56d364 }
}
text { font: 12px -apple-system, "Segoe UI", Helvetica, Arial, sans-serif; fill: var(--ink) }
.card { fill: var(--paper); stroke: var(--rule) }
.title { font-size: 19px; font-weight: 600 } .work { font-size: 14px; font-weight: 600 }
.faint { fill: var(--faint) } .end { text-anchor: end } .pale { opacity: .35 }
.worse { fill: var(--worse); font-weight: 600 } .better { fill: var(--better); font-weight: 600 }
.VegaDB { fill: #3b82f6 } .Redis { fill: #d9695f } .Valkey { fill: #8b95a5 }
</style>
`

// canvas accumulates the elements of an SVG image.
type canvas struct{ strings.Builder }

func (c *canvas) text(x, y int, class, text string) {
	fmt.Fprintf(c, `<text x="%d" y="%d" class="%s">%s</text>`+"\n", x, y, class, html.EscapeString(text))
}

// bar draws a bar whose length is the given fraction of the full width, and returns the x
// coordinate of its end.
func (c *canvas) bar(y int, class string, fraction float64) int {
	width := max(int(fraction*barWidth), 1)
	fmt.Fprintf(c, `<rect x="%d" y="%d" width="%d" height="14" rx="2" class="%s"/>`+"\n", barLeft, y, width, class)
	return barLeft + width
}

// draw renders the chart as an SVG document, using the figures that match its metric and filter.
func (c chart) draw(figures []figure, footer string) string {
	var body canvas
	body.text(margin, 38, "title", c.title)
	body.text(margin, 60, "faint", c.subtitle)
	ratioHeading := "Relative result"
	if c.metric == medianLatency {
		ratioHeading = "Relative median"
	}
	body.text(chartWidth-margin, 60, "faint end", ratioHeading)
	y := headerHeight
	for _, f := range figures {
		// With a single client, throughput is just the inverse of latency, which has its own chart.
		repeatsLatency := f.Metric == rate && strings.HasSuffix(f.Work, oneClient)
		if f.Metric != c.metric || !strings.Contains(f.Work, c.filter) || repeatsLatency {
			continue
		}
		outer := f
		if f.Metric == medianLatency {
			outer, _ = findFigure(figures, f.Work, tailLatency)
		}
		c.drawGroup(&body, y, f, outer)
		y += groupHeight
	}
	body.text(margin, y+18, "faint", footer)
	height := y + footHeight
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d">
<title>%s</title>
%s<rect x=".5" y=".5" width="%d" height="%d" rx="8" fill="#fff" class="card"/>
%s</svg>
`, chartWidth, height, c.title, chartStyle, chartWidth-1, height-1, body.String())
}

// drawGroup draws the bars for one test. If outer is a different metric than f, such as the p99
// latency for a median, it is drawn as pale bars over the same rows.
func (c chart) drawGroup(body *canvas, top int, f, outer figure) {
	fmt.Fprintf(body, `<path d="M%d %d.5H%d" class="card"/>`+"\n", margin, top, chartWidth-margin)
	// f.Work has the form "Three nodes: SET, 50 clients".
	nodes, work, _ := strings.Cut(f.Work, ": ")
	work, details, _ := strings.Cut(work, ", ")
	if f.Metric != rate { // these charts mix single-node and three-node tests
		details = strings.ToLower(nodes) + ", " + details
	}
	body.text(margin, top+34, "work", strings.ToUpper(work[:1])+work[1:])
	body.text(margin, top+52, "faint", details)
	scale := c.fullScale
	for _, values := range outer.Values {
		scale = max(scale, values.median())
	}
	for i, server := range servers {
		y := top + barTop + i*barSpacing
		baseline := y + 11
		value := f.Values[server].median()
		body.text(barLeft-8, baseline, "faint end", server)
		end := body.bar(y, server, value/scale)
		label := f.text(server)
		if outer.Metric != f.Metric {
			end = body.bar(y, server+" pale", outer.Values[server].median()/scale)
			label = strings.TrimSuffix(label, " ms") + " / " + outer.text(server)
		}
		body.text(end+6, baseline, "value", label)
		// servers[0] is VegaDB. Next to each other server, show VegaDB's result as a multiple of
		// that server's.
		if i > 0 {
			ratio := f.Values[servers[0]].median() / value
			body.text(chartWidth-margin, baseline, "end "+ratioClass(f.Metric, ratio), format(ratio)+" × "+server+"'s")
		}
	}
}

// ratioClass returns the CSS class for a ratio. Differences of 10% or less are not highlighted.
func ratioClass(m metric, ratio float64) string {
	switch {
	case ratio >= 0.9 && ratio <= 1.1:
		return "faint"
	case (ratio > 1) == m.higherIsBetter():
		return "better"
	}
	return "worse"
}
