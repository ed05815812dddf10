package world

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// Result is the result of a run.
type Result struct {
	Config  Config
	Broken  []string // broken promises; empty: none
	History history.Report
	Hash    uint64 // of everything that the nodes have logged and the clients have seen
	Figures Figures
	Events  []Event // see Config.Observe

	lines []string // the last of the nodes' logs
}

// Failed reports whether a promise was broken. A history that could not be checked completely counts too.
func (r *Result) Failed() bool { return len(r.Broken) > 0 || r.History.Verdict != history.Legal }

// String returns one line for a successful run, and everything that helps for a failed one.
func (r *Result) String() string {
	c := &r.Config
	f := &r.Figures
	line := fmt.Sprintf(
		"seed %d: %d nodes, %d partitions, %d ms; %d starts; %d operations: %d ok, %d unknown, %v; hash %016x",
		c.Seed, c.Nodes, c.Partitions, f.SimulatedMs, f.NodeStarts, r.History.Ops,
		r.History.OK, r.History.Unknown, r.History.Verdict, r.Hash)
	if !r.Failed() {
		return line
	}
	report := slices.Concat(r.lines, []string{line})
	for _, broken := range r.Broken {
		report = append(report, "BROKEN "+broken)
	}
	if r.History.Verdict != history.Legal {
		report = append(report, fmt.Sprintf("BROKEN the history is %v\n%s", r.History.Verdict, r.History.String()))
	}
	return fmt.Sprintf("%s\nfaults: %s; features: %s\n", strings.Join(report, "\n"), c.Faults, c.Features)
}

// shownLines is the number of lines of logs in a report.
const shownLines = 200

// log adds a line of the logs.
func (r *Result) log(line string) {
	r.note(line)
	r.lines = append(r.lines, line)
	if len(r.lines) > 2*shownLines {
		r.lines = append(r.lines[:0], r.lines[shownLines:]...)
	}
}

// note adds an event to the hash.
func (r *Result) note(event string) { r.Hash = hashOf(fmt.Append(nil, r.Hash, event)) }
