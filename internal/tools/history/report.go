package history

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
	MoreProblems int       `json:"moreProblems,omitempty"` // number of problems that are not listed
	Undecided    []string  `json:"undecided,omitempty"`    // keys whose search reached a limit
}

// Problem is a broken promise, with the operations that prove it.
type Problem struct {
	Promise string  `json:"promise"`
	Key     string  `json:"key"`
	Text    string  `json:"text"`
	Start   State   `json:"start"` // state of the key before the operations
	Ops     History `json:"ops"`
}

// String returns the report for people: one line if the history is legal, otherwise every problem with its
// smallest history.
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

// String returns the problem on several lines, with the operations in the order of their calls.
func (p Problem) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "broken: %s\n  key %s: %s\n", p.Promise, p.Key, p.Text)
	if p.Promise == promiseLinearizable {
		fmt.Fprintf(&b, "  at the start: %s\n", p.Start)
	}
	ops := p.Ops.ByCall()
	for _, op := range ops {
		fmt.Fprintf(&b, "  %10s – %-10s  %s\n", moment(op.Call), moment(op.Return), op)
	}
	return b.String()
}

// JSON returns the report for programs.
func (r Report) JSON() ([]byte, error) { return json.MarshalIndent(r, "", "  ") }

// WriteHTML writes a picture of the problem's history for a browser, drawn by porcupine.
func (p Problem) WriteHTML(w io.Writer) error {
	list := events(p.Ops, p.Start, true)
	m := model(p.Start)
	_, info := porcupine.CheckOperationsVerbose(m, operations(list), 10*time.Second)
	return porcupine.Visualize(m, info, w)
}

// moment formats a time in ms with µs precision.
func moment(ns int64) string {
	if ns == Open {
		return "…"
	}
	return strconv.FormatFloat(float64(ns)/1e6, 'f', 3, 64)
}

func formatInt(n int64) string { return strconv.FormatInt(n, 10) }
