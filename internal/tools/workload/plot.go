package workload

import (
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/tools/chart"
)

// WritePlot writes an SVG chart of the measured run in r. The upper panel shows latency by
// percentile, with one curve for each kind of request, and the lower panel shows throughput over
// time.
func WritePlot(w io.Writer, r *Report) error {
	if r.Run == nil || r.Run.All.Count == 0 {
		return errors.New("there is no measured run to plot")
	}
	name := r.Settings.Workload
	// The name is either a YCSB letter or a list of shares such as "read=90,update=10".
	if !strings.Contains(name, "=") {
		name = "Workload " + strings.ToUpper(name)
	}
	c := chart.Chart{
		Title:    name + ": " + status.Thousands(int64(r.Run.PerSecond)) + " requests per second",
		Subtitle: subtitle(r),
		Panels:   []chart.Panel{latencyPanel(r)},
	}
	if len(r.Run.Series) >= 4 {
		c.Panels = append(c.Panels, throughputPanel(r))
	}
	_, err := io.WriteString(w, c.SVG())
	return err
}

// percentile converts a number of nines to a percentile. For example, 0, 1 and 2 yield 0, 90 and 99.
func percentile(nines float64) float64 { return 100 * (1 - math.Pow(10, -nines)) }

// latencyPanel plots latency against percentile. The X axis is in nines (see percentile), which
// stretches the tail of the distribution.
func latencyPanel(r *Report) chart.Panel {
	p := chart.Panel{
		Title:  "Latency",
		XTitle: "percentile of requests",
		XTicks: []chart.Tick{{X: math.Log10(2), Label: "50 %"}},
		Log:    true,
		Format: func(ns float64) string { return time.Duration(math.Round(ns)).String() },
	}
	// End the axis at the highest percentile that the number of samples can resolve (three nines
	// for 1,000 samples), but keep it between 99% and 99.9999%.
	nines := min(max(math.Floor(math.Log10(float64(r.Run.All.Count))), 2), 6)
	for n := 0.0; n <= nines; n++ {
		label := fmt.Sprintf("%.*f %%", max(int(n)-2, 0), percentile(n))
		p.XTicks = append(p.XTicks, chart.Tick{X: n, Label: label})
	}
	for k := range numKinds {
		h := r.Run.byKind[k]
		if h == nil || h.TotalCount() == 0 {
			continue
		}
		const steps = 200
		end := min(nines, math.Log10(float64(h.TotalCount())))
		line := chart.Line{Name: k.String()}
		for i := range steps + 1 {
			x := end * float64(i) / steps
			ns := max(h.ValueAtPercentile(percentile(x)), h.Min(), 1)
			line.Points = append(line.Points, chart.Point{X: x, Y: float64(ns)})
		}
		p.Lines = append(p.Lines, line)
	}
	return p
}

func throughputPanel(r *Report) chart.Panel {
	p := chart.Panel{Title: "Requests per second (gray: intervals with errors)"}
	var line chart.Line
	from := 0.0
	// Draw each interval as a flat step at its mean rate.
	for _, interval := range r.Run.Series {
		line.Points = append(line.Points,
			chart.Point{X: from, Y: interval.PerSecond},
			chart.Point{X: interval.Seconds, Y: interval.PerSecond})
		if interval.Errors > 0 {
			p.Bands = append(p.Bands, chart.Band{From: from, To: interval.Seconds, Title: "errors"})
		}
		from = interval.Seconds
	}
	p.Lines = []chart.Line{line}
	p.XTicks = chart.Ticks(from, "s")
	return p
}

// subtitle summarizes the run's settings in one line.
func subtitle(r *Report) string {
	s := &r.Settings
	parts := []string{}
	if s.Protocol != "" {
		parts = append(parts, s.Protocol+" protocol")
	}
	parts = append(parts, status.CountOf(s.Callers, "caller"))
	if s.Batch > 1 {
		parts = append(parts, fmt.Sprintf("batches of %d", s.Batch))
	}
	if s.Pipeline > 1 {
		parts = append(parts, fmt.Sprintf("pipelines of %d", s.Pipeline))
	}
	if s.Rate > 0 {
		parts = append(parts, fmt.Sprintf("target rate of %s/s", status.Thousands(int64(s.Rate))))
	}
	parts = append(parts, status.CountOf(s.Records, "record"), s.ValueSize+"-byte values", string(s.Distribution),
		fmt.Sprintf("%.0f s", r.Run.Seconds))
	return strings.Join(parts, " · ")
}
