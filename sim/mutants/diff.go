package mutants

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// hunk replaces consecutive lines of a file. Both texts include the unchanged lines around the change.
type hunk struct {
	file          string
	before, after string
}

var (
	// fileDiff matches the name of a changed file, and its hunks.
	fileDiff = regexp.MustCompile(`(?m)^\+\+\+ b/(.+)\n((?:[@ ].*\n|[-+]\n|[-+][^-+].*\n|\n)+)`)
	// hunkDiff matches a hunk: its numbers of lines before and after the change, and its lines.
	hunkDiff = regexp.MustCompile(`@@ -\d+,(\d+) \+\d+,(\d+) @@.*\n((?:[-+ ].*\n|\n)+)`)
)

// parseDiff returns the hunks of a unified diff that changes existing files.
func parseDiff(diff string) (hunks []hunk, err error) {
	for _, file := range fileDiff.FindAllStringSubmatch(diff, -1) {
		for _, fields := range hunkDiff.FindAllStringSubmatch(file[2], -1) {
			h := hunk{file: file[1], before: linesWithout('+', fields[3]), after: linesWithout('-', fields[3])}
			// git apply refuses a hunk whose numbers are wrong, which is easy to miss in an edit by hand.
			before := strings.Count(h.before, "\n")
			after := strings.Count(h.after, "\n")
			if fmt.Sprint(before) != fields[1] || fmt.Sprint(after) != fields[2] {
				return nil, fmt.Errorf("this hunk must count %d lines before and %d after:\n%s", before, after, fields[0])
			}
			hunks = append(hunks, h)
		}
	}
	if hunks == nil {
		return nil, errors.New("there is no unified diff below the header")
	}
	return hunks, nil
}

// linesWithout returns the lines of a hunk that do not have a mark, without their first column.
func linesWithout(mark byte, lines string) (text string) {
	for line := range strings.Lines(lines) {
		if line == "\n" { // an unchanged empty line, whose space an editor has removed
			text += line
		} else if line[0] != mark {
			text += line[1:]
		}
	}
	return text
}
