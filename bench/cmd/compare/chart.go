package main

import (
	"fmt"
	"html"
	"slices"
	"strings"
)

// This file renders the benchmark results as the SVG charts in docs/performance.md.

// chart describes a bar chart that has one group of bars per result, with one bar per side.
type chart struct {
	file, title string
	rows        string // regular expression that selects the rows by name
	metrics     []metric
}

var charts = []chart{
	{"throughput-node.svg", "Single-node throughput (higher is better)", "guide-(node|synced)", []metric{rate}},
	{"throughput-cluster.svg", "Three-node throughput (higher is better)", "guide-cluster", []metric{rate}},
	{"scaling.svg", "Estimated capacity with one core per node, without pipelining (higher is better)",
		"scaling-plain", []metric{capacity}},
	{"scaling-pipelined.svg", "Estimated capacity with one core per node, with pipelining (higher is better)",
		"scaling-pipelined", []metric{capacity}},
	{"zones.svg", "Median latency (lower is better) and job throughput (higher is better)", "-zones",
		[]metric{medianLatency, rate}},
	{"tail-latency.svg", "99th percentile latency (lower is better)", "", []metric{tailLatency}},
	{"events-node.svg", "99.9th percentile latency during background work, on one node (lower is better)",
		"events-node", []metric{readTail, writeTail}},
	{"events-cluster.svg", "99.9th percentile latency during background work, on three nodes (lower is better)",
		"events-cluster", []metric{readTail, writeTail}},
	{"memory.svg", "Resident memory for 512 MiB of keys and values (lower is better)", "",
		[]metric{steadyMemory, peakMemory}},
	{"compression.svg", "Throughput with compression (higher is better)", "-compression", []metric{rate}},
	{"restart.svg", "Time and traffic of a restart (lower is better)", "-restart", []metric{seconds, traffic}},
	{"libraries.svg", "Server CPU time for the scripts of real libraries (lower is better)", "-libraries", []metric{cpu}},
	{"etcd-reads.svg", "Linearizable reads: latency (lower is better) and throughput (higher is better)", "-etcd",
		[]metric{medianLatency, rate}},
	{"slow-disk.svg", "Write latency with a slow disk on the leader (lower is better)", "-slow-disk",
		[]metric{medianLatency, earlyLatency, lateLatency, maxLatency}},
}

// generatedImages holds the alternative text of the charts that the guide embeds only once they have
// been drawn. Each of them has a generated block that is named after its file.
var generatedImages = map[string]string{
	"libraries.svg":  "CPU time for the scripts of four libraries, for VegaDB, Redis and Valkey",
	"etcd-reads.svg": "Latency and throughput of linearizable reads, for VegaDB and etcd",
	"slow-disk.svg":  "Write latency with a slow disk on the leader, for VegaDB, etcd and Redis",
}

const subtitle = "Bars show medians, and whiskers and numbers show the range of the rounds. " +
	"Each group has its own scale."

// Layout dimensions, in pixels.
const (
	chartWidth, margin       = 1040, 24
	headerHeight, footHeight = 76, 36
	groupPadding, barSpacing = 10, 19
	barLeft, barWidth        = 330, 150
	verdictRight             = 860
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
.faint, .equal { fill: var(--faint) } .end { text-anchor: end } .whisker { stroke: var(--ink) }
.worse { fill: var(--worse); font-weight: 600 } .better { fill: var(--better); font-weight: 600 }
.bar { fill: #3b82f6 } .compressed { fill: #8fb8fa } .Redis { fill: #d9695f } .Valkey { fill: #8b95a5 }
</style>
`

// canvas accumulates the elements of an SVG image.
type canvas struct{ strings.Builder }

func (c *canvas) text(x, y int, class, text string) {
	fmt.Fprintf(c, `<text x="%d" y="%d" class="%s">%s</text>`+"\n", x, y, class, html.EscapeString(text))
}

// bar draws a bar up to the median, with a whisker from the lowest to the highest value. It returns
// the x coordinate of the whisker's end. scale is the value of a full-length bar.
func (c *canvas) bar(y int, class string, values series, scale float64) int {
	width := func(v float64) int { return max(int(v/scale*barWidth), 1) }
	low := barLeft + width(slices.Min(values))
	high := barLeft + width(slices.Max(values))
	var style string
	if class == etcdName {
		style = ` style="fill: #3fa796"`
	} else if strings.HasSuffix(class, leaseSuffix) {
		class = "compressed" // the lighter color marks any setting that is not the default
	}
	fmt.Fprintf(c, `<rect x="%d" y="%d" width="%d" height="14" rx="2" class="bar %s"%s/>`+"\n",
		barLeft, y, width(values.median()), class, style)
	fmt.Fprintf(c, `<path d="M%d %dv8m0-4H%dm0-4v8" fill="none" class="whisker"/>`+"\n", low, y+3, high)
	return high
}

// shows reports whether the result has one of the chart's metrics.
func (c chart) shows(r result) bool { return slices.Contains(c.metrics, r.Metric) }

// draw renders the chart as an SVG document, using the results that it shows.
func (c chart) draw(results []result, footer string) string {
	var body canvas
	body.text(margin, 38, "title", c.title)
	body.text(margin, 60, "faint", subtitle)
	body.text(chartWidth-margin, 60, "faint end", "Ratio per round: median (range)")
	y := headerHeight
	for _, r := range results {
		if c.shows(r) {
			body.group(y, r)
			y += 2*groupPadding + len(r.Sides)*barSpacing
		}
	}
	body.text(margin, y+18, "faint", footer)
	height := y + footHeight
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d">
<title>%s</title>
%s<rect x=".5" y=".5" width="%d" height="%d" rx="8" fill="#fff" class="card"/>
%s</svg>
`, chartWidth, height, c.title, chartStyle, chartWidth-1, height-1, body.String())
}

// group draws the bars for one result. Each of VegaDB's bars is followed by its verdict and
// its ratio to the peer that the verdict names.
func (c *canvas) group(top int, r result) {
	fmt.Fprintf(c, `<path d="M%d %d.5H%d" class="card"/>`+"\n", margin, top, chartWidth-margin)
	// r.Work has the form "Three nodes: SET, 50 clients".
	nodes, work, _ := strings.Cut(r.Work, ": ")
	work, details, _ := strings.Cut(work, ", ")
	if qualifier := r.Metric.qualifier(); qualifier != "" {
		nodes += " · " + qualifier
	}
	c.text(margin, top+26, "work", strings.ToUpper(work[:1])+work[1:])
	c.text(margin, top+44, "faint", nodes)
	c.text(margin, top+60, "faint", details)
	var scale float64
	for _, s := range r.Sides {
		scale = max(scale, slices.Max(s.Values))
	}
	for i, s := range r.Sides {
		y := top + groupPadding + 2 + i*barSpacing
		baseline := y + 11
		c.text(barLeft-8, baseline, "faint end", s.Name)
		end := c.bar(y, s.Name, s.Values, scale)
		c.text(end+6, baseline, "value", s.Values.String()+r.Metric.suffix())
		if !isPeer(s.Name) {
			compared := r.against(s.Values)
			c.text(verdictRight, baseline, "end "+compared.verdict(), compared.String())
			c.text(chartWidth-margin, baseline, "faint end", compared.spread())
		}
	}
}
