package lincheck

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// Report is the result of a check.
type Report struct {
	Verdict      Verdict   `json:"verdict"`
	Keys         int       `json:"keys"`
	Ops          int       `json:"ops"`
	OK           int       `json:"ok"`
	Failed       int       `json:"failed"`
	Unknown      int       `json:"unknown"`
	Problems     []Problem `json:"problems,omitempty"`
	MoreProblems int       `json:"moreProblems,omitempty"` // number of problems omitted from Problems
	Undecided    []string  `json:"undecided,omitempty"`    // keys whose search reached a limit
}

// Problem describes a violated consistency guarantee and lists the operations that demonstrate the
// violation.
type Problem struct {
	Promise string  `json:"promise"`
	Key     string  `json:"key"`
	Text    string  `json:"text"`
	Start   State   `json:"start"` // state of the key before the operations
	Ops     History `json:"ops"`
}

// String formats the report for human readers. It prints a summary line, followed by each problem
// and its minimized history.
func (r Report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %d operations on %d keys, %d ok, %d failed, %d with unknown outcome\n",
		r.Verdict, r.Ops, r.Keys, r.OK, r.Failed, r.Unknown)
	for _, p := range r.Problems {
		b.WriteString(p.String())
	}
	if r.MoreProblems > 0 {
		fmt.Fprintf(&b, "and %d more problems\n", r.MoreProblems)
	}
	if len(r.Undecided) > 0 {
		fmt.Fprintf(&b, "the search reached its limit for: %s\n", strings.Join(r.Undecided, ", "))
	}
	return b.String()
}

// String returns a multiline description of the problem, with its operations in call order.
func (p Problem) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "violated: %s\n  key %s: %s\n", p.Promise, p.Key, p.Text)
	if p.Promise == promiseLinearizable {
		fmt.Fprintf(&b, "  initial state: %s\n", p.Start)
	}
	ops := p.Ops.ByCall()
	for _, op := range ops {
		fmt.Fprintf(&b, "  %10s – %-10s  %s\n", formatTime(op.Call), formatTime(op.Return), op)
	}
	return b.String()
}

// JSON returns the report as indented JSON.
func (r Report) JSON() ([]byte, error) { return json.MarshalIndent(r, "", "  ") }

// WriteHTML writes porcupine's visualization of the problem's history to w as an HTML page.
func (p Problem) WriteHTML(w io.Writer) error {
	list := events(p.Ops, p.Start, true)
	m := model(p.Start)
	_, info := porcupine.CheckOperationsVerbose(m, operations(list), 10*time.Second)
	return porcupine.Visualize(m, info, w)
}

// formatTime formats a timestamp in milliseconds, with microsecond precision.
func formatTime(ns int64) string {
	if ns == Open {
		return "…"
	}
	return strconv.FormatFloat(float64(ns)/1e6, 'f', 3, 64)
}

func formatInt(n int64) string { return strconv.FormatInt(n, 10) }
