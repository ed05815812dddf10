package world

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Figures holds the statistics of one or more runs.
type Figures struct {
	Seeds       int    `json:"seeds"`
	Failed      int    `json:"failed"`
	Hash        uint64 `json:"hash"` // the sum of [Result.Hash]
	SimulatedMs int64  `json:"simulated_ms"`
	NodeStarts  int    `json:"lives"`    // number of times that a node was started
	Features    Counts `json:"features"` // number of runs with each feature
	Faults      Counts `json:"faults"`
	Outages     Counts `json:"outages"` // number of runs with a long outage, by its length
	Events      Counts `json:"events"`  // elections, joins, backups and so on
	Operations  Counts `json:"operations"`
	Outcomes    Counts `json:"outcomes"` // operation outcomes: ok, failed or unknown

	// Idle and Phases describe the most recent run with [Config.Scale].
	Idle   Idle         `json:"idle,omitzero"`
	Phases []TimedPhase `json:"phases,omitempty"`
}

// TimedPhase records how long a large cluster took to complete a change, such as adding nodes.
type TimedPhase struct {
	Name        string `json:"name"`
	Ms          int64  `json:"ms"`
	MetaChanges uint64 `json:"meta_changes"` // number of entries that changed the meta group's state
}

// Idle describes the cost of running a cluster that has no clients, per node and per simulated
// second.
type Idle struct {
	Messages    float64 `json:"messages"` // socket writes, including keepalives
	MaxMessages float64 `json:"most_messages"`
	Bytes       float64 `json:"bytes"`
	Peers       float64 `json:"peers"` // number of other nodes that a node sends data to
	// CPUMs is real CPU time, including the simulator's overhead. Unlike the other fields, it
	// varies between runs with the same seed.
	CPUMs float64 `json:"cpu_ms"`
}

// String returns a human-readable summary.
func (i Idle) String() string {
	return fmt.Sprintf("per node per second: %.0f messages (%.0f on the busiest node), %.0f bytes, %.1f "+
		"peers, %.2f ms of CPU time", i.Messages, i.MaxMessages, i.Bytes, i.Peers, i.CPUMs)
}

// Counts maps the name of an event to the number of times it occurred.
type Counts map[string]int

func (c *Counts) add(what string, n int) {
	if *c == nil {
		*c = Counts{}
	}
	(*c)[what] += n
}

func (c *Counts) addAll(other Counts) {
	for what, n := range other {
		c.add(what, n)
	}
}

// longOutage is the length above which an outage counts as long.
const longOutage = 10 * time.Second

// countOutage counts a run under the length of its longest outage, if that outage is long.
func (f *Figures) countOutage(longest time.Duration) {
	for _, length := range []time.Duration{10 * time.Minute, time.Minute, longOutage} {
		if longest > length {
			f.Outages.add(fmt.Sprintf("seeds with an outage above %.0f s", length.Seconds()), 1)
			return
		}
	}
}

// Add adds the statistics in o to f.
func (f *Figures) Add(o *Figures) {
	f.Seeds += o.Seeds
	f.Failed += o.Failed
	f.Hash += o.Hash
	f.SimulatedMs += o.SimulatedMs
	f.NodeStarts += o.NodeStarts
	if o.Phases != nil {
		f.Idle = o.Idle
		f.Phases = o.Phases
	}
	f.Features.addAll(o.Features)
	f.Faults.addAll(o.Faults)
	f.Outages.addAll(o.Outages)
	f.Events.addAll(o.Events)
	f.Operations.addAll(o.Operations)
	f.Outcomes.addAll(o.Outcomes)
}

// String returns a human-readable summary.
func (f *Figures) String() string {
	text := fmt.Sprintf("%-11s %d clusters, %d failed, %.1f simulated minutes, %d node starts, hash %016x\n",
		"seeds",
		f.Seeds, f.Failed, float64(f.SimulatedMs)/60_000, f.NodeStarts, f.Hash)
	text += f.Features.line("features") + f.Faults.line("faults") + f.Outages.line("outages") +
		f.Events.line("events") + f.Operations.line("operations") + f.Outcomes.line("outcomes")
	if f.Idle != (Idle{}) {
		text += fmt.Sprintf("%-11s %v\n", "idle", f.Idle)
	}
	for _, s := range f.Phases {
		text += fmt.Sprintf("%-11s %s: %.1f s, %d meta state changes\n",
			"phase", s.Name, float64(s.Ms)/1000, s.MetaChanges)
	}
	return text
}

// line formats the counts on one line, in descending order. It returns "" if c is empty.
func (c Counts) line(title string) string {
	if len(c) == 0 {
		return ""
	}
	total := 0
	names := slices.SortedFunc(maps.Keys(c), func(a, b string) int { return cmp.Or(c[b]-c[a], strings.Compare(a, b)) })
	for i, name := range names {
		total += c[name]
		names[i] = fmt.Sprintf("%s %d", name, c[name])
	}
	return fmt.Sprintf("%-11s %d: %s\n", title, total, strings.Join(names, ", "))
}
