package mutants

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// hunk is a change to consecutive lines of a file. Both before and after include the surrounding
// context lines.
type hunk struct {
	file          string
	before, after string
}

var (
	// fileDiff matches the part of a diff for one file. It captures the file name and the hunks.
	// The hunks end at a line that starts with two signs, such as the "---" header of the next
	// file.
	fileDiff = regexp.MustCompile(`(?m)^\+\+\+ b/(.+)\n((?:[@ ].*\n|[-+]\n|[-+][^-+].*\n|\n)+)`)
	// hunkDiff matches one hunk. It captures the line counts before and after the change, and the
	// hunk's lines.
	hunkDiff = regexp.MustCompile(`@@ -\d+,(\d+) \+\d+,(\d+) @@.*\n((?:[-+ ].*\n|\n)+)`)
)

// parseDiff returns the hunks of a unified diff that changes existing files.
func parseDiff(diff string) (hunks []hunk, err error) {
	for _, file := range fileDiff.FindAllStringSubmatch(diff, -1) {
		for _, fields := range hunkDiff.FindAllStringSubmatch(file[2], -1) {
			h := hunk{file: file[1], before: linesWithout('+', fields[3]), after: linesWithout('-', fields[3])}
			// git apply rejects a hunk whose line counts are wrong, and that mistake is easy to
			// make when editing a patch by hand.
			before := strings.Count(h.before, "\n")
			after := strings.Count(h.after, "\n")
			if fmt.Sprint(before) != fields[1] || fmt.Sprint(after) != fields[2] {
				return nil, fmt.Errorf("the header of this hunk must count %d lines before and %d after:\n%s",
					before, after, fields[0])
			}
			hunks = append(hunks, h)
		}
	}
	if hunks == nil {
		return nil, errors.New("there is no unified diff below the header")
	}
	return hunks, nil
}

// linesWithout returns the lines of a hunk that do not start with mark, with their first column
// removed.
func linesWithout(mark byte, lines string) (text string) {
	for line := range strings.Lines(lines) {
		// This is an empty context line whose leading space was stripped by an editor.
		if line == "\n" {
			text += line
		} else if line[0] != mark {
			text += line[1:]
		}
	}
	return text
}
