package world

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// Result describes the outcome of a run.
type Result struct {
	Config  Config
	Broken  []string // violated guarantees; empty if there are none
	History lincheck.Report
	Hash    uint64 // hash of all node logs and everything that the clients observed
	Figures Figures
	Events  []Event // see Config.Observe

	lines []string // the most recent log lines
}

// Failed reports whether any guarantee was violated. A run also fails if its history could not be
// checked completely.
func (r *Result) Failed() bool { return len(r.Broken) > 0 || r.History.Verdict != lincheck.Legal }

// String returns a one-line summary of a successful run, or a detailed report of a failed run that
// includes the end of the logs.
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
	if r.History.Verdict != lincheck.Legal {
		report = append(report, fmt.Sprintf("BROKEN the history is %v\n%s", r.History.Verdict, r.History.String()))
	}
	return fmt.Sprintf("%s\nfaults: %s; features: %s\n", strings.Join(report, "\n"), c.Faults, c.Features)
}

// shownLines is the minimum number of recent log lines retained for the failure report.
const shownLines = 200

// log records a log line.
func (r *Result) log(line string) {
	r.addToHash(line)
	r.lines = append(r.lines, line)
	if len(r.lines) > 2*shownLines {
		r.lines = append(r.lines[:0], r.lines[shownLines:]...)
	}
}

// addToHash mixes an event into the run's hash.
func (r *Result) addToHash(event string) { r.Hash = hashOf(fmt.Append(nil, r.Hash, event)) }
