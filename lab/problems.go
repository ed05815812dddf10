package lab

import (
	"fmt"
	"strings"
)

// Problems is the error for a wrong order. It lists the mistakes, so that a page can show each one
// beside the input that it concerns.
type Problems []Problem

// Problem is one mistake in an order.
type Problem struct {
	// Field is script, faults, nodes, seed, fsync, bug or flags. It is empty for the other parts of
	// an order, which the page does not let users edit.
	Field string `json:"field"`
	// Line is the line of the script or the position in the list of faults, counted from 1. It is
	// zero if the problem concerns the whole field.
	Line int    `json:"line,omitempty"`
	Text string `json:"text"` // a sentence in plain text
}

// The values of Problem.Field.
const (
	fieldScript = "script"
	fieldFaults = "faults"
	fieldNodes  = "nodes"
	fieldSeed   = "seed"
	fieldFsync  = "fsync"
	fieldBug    = "bug"
	fieldFlags  = "flags"
	fieldOther  = ""
)

// Error returns one line for each problem.
func (all Problems) Error() string {
	var lines []string
	for _, p := range all {
		place := p.Field + when(p.Line > 0, fmt.Sprint(", line ", p.Line))
		lines = append(lines, when(place != "", place+": ")+p.Text)
	}
	return strings.Join(lines, "\n")
}

// add appends a problem, unless err is nil.
func (all *Problems) add(field string, line int, err error) {
	if err != nil {
		*all = append(*all, Problem{field, line, capitalize(err.Error()) + "."})
	}
}
