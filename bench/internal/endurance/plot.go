package endurance

import (
	"fmt"
	"io"
	"slices"

	"github.com/prakashpandey/vegadb/internal/tools/chart"
)

// panels are drawn below each other, one for each quantity.
var panels = []struct {
	title string
	of    func(Sample) float64
	scale float64
}{
	{"Resident memory (MiB)", func(s Sample) float64 { return s.RSS }, 1 << 20},
	{"Disk (MiB)", func(s Sample) float64 { return s.Disk }, 1 << 20},
	{"Goroutines", func(s Sample) float64 { return s.Goroutines }, 1},
	{"File descriptors", func(s Sample) float64 { return s.FDs }, 1},
}

// WritePlot draws the samples as SVG: a panel for each quantity, a line for each node, and a grey
// band for each trouble.
func (r *Result) WritePlot(w io.Writer) error {
	c := chart.Chart{
		Title: "What each node uses in " + minutes(r.Seconds),
		Subtitle: fmt.Sprintf("%d calls, %d troubles (grey: until the cluster has recovered), seed %d",
			r.Load.Calls, len(r.Troubles), r.Seed),
	}
	var bands []chart.Band
	for _, t := range r.Troubles {
		bands = append(bands, chart.Band{From: t.From / 60, To: t.To / 60, Title: t.What})
	}
	for _, p := range panels {
		c.Panels = append(c.Panels, chart.Panel{
			Title:  p.title,
			XTicks: chart.Ticks(r.Seconds/60, "min"),
			Lines:  r.lines(func(s Sample) float64 { return p.of(s) / p.scale }),
			Bands:  bands,
		})
	}
	_, err := io.WriteString(w, c.SVG())
	return err
}

// lines returns a line for each node, with a gap where the node has no samples.
func (r *Result) lines(value func(Sample) float64) (lines []chart.Line) {
	gap := 3 * r.interval()
	last := map[string]float64{}
	for _, s := range r.Samples {
		i := slices.IndexFunc(lines, func(l chart.Line) bool { return l.Name == s.Node })
		if i < 0 {
			i = len(lines)
			lines = append(lines, chart.Line{Name: s.Node})
		}
		point := chart.Point{X: s.At / 60, Y: value(s), AfterGap: s.At-last[s.Node] > gap}
		lines[i].Points = append(lines[i].Points, point)
		last[s.Node] = s.At
	}
	return lines
}

// interval is the usual time between two samples of one node.
func (r *Result) interval() float64 {
	if len(r.Samples) < 2 {
		return 1
	}
	first := r.Samples[0]
	for _, s := range r.Samples[1:] {
		if s.Node == first.Node {
			return max(s.At-first.At, 0.1)
		}
	}
	return 1
}

func minutes(seconds float64) string { return fmt.Sprintf("%.1f min", seconds/60) }
