package growth

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/bench/internal/peer"
	"github.com/prakashpandey/vegadb/bench/internal/stats"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/tools/chart"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// At the largest size, each node must have between these shares of the mean of the data.
const leastShare, mostShare = 0.75, 1.25

// Result is what a run has seen.
type Result struct {
	Keys     uint64   `json:"keys"`
	KeysLeft uint64   `json:"keys_left"` // of those, at the end
	Rate     float64  `json:"rate"`
	Steps    []Step   `json:"steps"`
	Samples  []Sample `json:"samples"`
	Check    Check    `json:"check"`
}

// Step is a change of the size, and the settled cluster after it. Drained nodes do not count.
type Step struct {
	Nodes      int     `json:"nodes"`
	From       float64 `json:"from"` // seconds since the load began
	To         float64 `json:"to"`
	Partitions int     `json:"partitions"`
	Leaders    int     `json:"leaders"` // nodes that lead a partition
	// Gathered is set if the cluster keeps the leaders together, because many writes cross partitions.
	Gathered bool `json:"gathered"`
	// Least and Most are the data of the emptiest and of the fullest node, as shares of the mean.
	Least float64 `json:"least"`
	Most  float64 `json:"most"`
}

func (s *Step) describe(status *peer.VegaStatus, now float64) {
	s.To, s.Partitions = now, len(status.Partitions)
	s.Gathered = status.Transactions.LeadersTogether
	var data []float64
	var sum float64
	for _, n := range status.Nodes {
		if n.State != "active" {
			continue
		}
		data = append(data, float64(n.Bytes))
		sum += float64(n.Bytes)
		if n.Leads > 0 {
			s.Leaders++
		}
	}
	mean := sum / float64(len(data))
	s.Least, s.Most = slices.Min(data)/mean, slices.Max(data)/mean
}

// largest returns the step with the most nodes.
func (r *Result) largest() (largest Step) {
	for _, s := range r.Steps {
		if s.Nodes > largest.Nodes {
			largest = s
		}
	}
	return largest
}

// unsuccessful returns the number of requests that have failed or have an unknown outcome. A conflict
// of WATCH is a correct reply.
func (r *Result) unsuccessful() int64 {
	txns := r.Check.Transactions.Total()
	count := int64(r.Check.Single.Failed + r.Check.Single.Unknown + r.Check.Unread)
	count += txns.Failed - txns.Conflicts + txns.Unknown
	for _, s := range r.Samples {
		count += s.Failed
	}
	return count
}

// Faults returns the promises that the run has broken.
func (r *Result) Faults() (faults []string) {
	add := func(broken bool, format string, args ...any) {
		if broken {
			faults = append(faults, fmt.Sprintf(format, args...))
		}
	}
	top := r.largest()
	add(r.Check.Verdict != history.Legal, "the history is %q", r.Check.Verdict)
	add(r.Check.Full, "the check has ended early, because its history was full: use a lower rate")
	add(r.unsuccessful() > 0, "%d requests have failed, or have an unknown outcome", r.unsuccessful())
	add(r.KeysLeft != r.Keys, "%d of %d keys are left", r.KeysLeft, r.Keys)
	add(top.Leaders != top.Nodes && !top.Gathered, "only %d of %d nodes lead a partition", top.Leaders, top.Nodes)
	add(top.Least < leastShare || top.Most > mostShare,
		"the %d nodes have %.2f to %.2f times the mean of the data", top.Nodes, top.Least, top.Most)
	return faults
}

// Markdown returns a table of the steps, and the verdict of the check.
func (r *Result) Markdown() string {
	var b strings.Builder
	b.WriteString("| nodes | settled after | partitions | nodes that lead | data of a node ÷ mean | slowest request |\n")
	b.WriteString("| --- | --- | --- | --- | --- | --- |\n")
	for _, s := range r.Steps {
		slowest := 0.0
		for _, sample := range r.Samples {
			if sample.At > s.From && sample.At <= s.To+sampleEvery.Seconds() {
				slowest = max(slowest, sample.SlowestMs)
			}
		}
		leaders := fmt.Sprint(s.Leaders)
		if s.Gathered {
			leaders += " (gathered)"
		}
		fmt.Fprintf(&b, "| %d | %.0f s | %d | %s | %.2f–%.2f | %s ms |\n",
			s.Nodes, s.To-s.From, s.Partitions, leaders, s.Least, s.Most, stats.Format(slowest))
	}
	fmt.Fprintf(&b, "\nThe history of %s operations and %s transactions is %s. Failed or unknown requests: %d.\n",
		status.Thousands(int64(r.Check.Single.Ops)), status.Thousands(r.Check.Transactions.Total().OK),
		r.Check.Verdict, r.unsuccessful())
	return b.String()
}

// Plot draws nodes, partitions and latency over time as SVG, with a grey band for each step.
func (r *Result) Plot() string {
	line := func(name string, of func(Sample) float64) chart.Line {
		l := chart.Line{Name: name}
		for _, s := range r.Samples {
			l.Points = append(l.Points, chart.Point{X: s.At, Y: of(s)})
		}
		return l
	}
	panels := []chart.Panel{
		{Title: "Nodes with data, and partitions", Lines: []chart.Line{
			line("nodes", func(s Sample) float64 { return float64(s.Nodes) }),
			line("partitions", func(s Sample) float64 { return float64(s.Partitions) }),
		}},
		{Title: fmt.Sprintf("Latency of reads and writes (ms), in periods of %v", sampleEvery), Log: true, Lines: []chart.Line{
			line("slowest", func(s Sample) float64 { return s.SlowestMs }),
			line("median", func(s Sample) float64 { return s.MedianMs }),
		}},
	}
	for i := range panels {
		for _, s := range r.Steps {
			panels[i].Bands = append(panels[i].Bands, chart.Band{From: s.From, To: s.To, Title: fmt.Sprint(s.Nodes, " nodes")})
			panels[i].XTicks = chart.Ticks(s.To+rest.Seconds(), "s")
		}
	}
	return (&chart.Chart{
		Title: fmt.Sprintf("From 1 node to %d, and back to %d", r.largest().Nodes, lastNodes),
		Subtitle: fmt.Sprintf("%s keys, default settings, %d failed requests (grey: until the cluster has settled)",
			status.Thousands(int64(r.Keys)), r.unsuccessful()),
		Panels: panels,
	}).SVG()
}
