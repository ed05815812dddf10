package loader

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// headerBytes is the size of the part of a table in which the header must begin.
const headerBytes = 1 << 20

// plainKeyColumn is the default name of the key column. Unlike a column such as "sku", it is not
// stored as a field, so that loading a dump reproduces the hashes.
const plainKeyColumn = "key"

// columnName returns the name that a cell of a header gives to its column.
func columnName(cell string) string { return unescapeFormula(strings.TrimSpace(cell)) }

// spells returns a function that reports whether a cell holds name, in any letter case. The second
// header of two concatenated files may begin with a byte order mark.
func spells(name string) func(cell string) bool {
	return func(cell string) bool {
		return strings.EqualFold(columnName(strings.TrimPrefix(cell, "\uFEFF")), name)
	}
}

// columnNames returns the names in a header, up to the last one that is not blank.
func columnNames(cells []string) (names []string) {
	named := 0
	for i, cell := range cells {
		names = append(names, columnName(cell))
		if isFilled(cell) {
			named = i + 1
		}
	}
	return names[:named]
}

// countFilled returns the number of cells that are not blank.
func countFilled(cells []string) (n int) {
	for _, cell := range cells {
		if isFilled(cell) {
			n++
		}
	}
	return n
}

// findHeader returns the line of the first row that has the key column and another cell, and the
// separator with which it does. The rows above it must be titles, which have fewer filled cells.
// Without such a row, the first row may be the header of a single column. findHeader consumes no
// input. The line is 0 if the input is blank.
func findHeader(lines *lineReader, f Format, keyColumn string) (separator string, line int64, err error) {
	head, err := lines.r.Peek(headerBytes)
	if err != nil && err != io.EOF {
		return "", 0, err
	}
	separators := []string{",", ";", "\t"}
	if f == TSV {
		slices.Reverse(separators)
	}
	firstLine := bytes.TrimSpace(head)
	firstLine = firstLine[:lineEnd(firstLine)]
	if len(firstLine) == 0 || spells(keyColumn)(strings.Trim(string(firstLine), `"`)) {
		separator = separators[0]
	}
	failure := fmt.Errorf("no header has the column %q: name the column of the keys with --key-column; "+
		"the file begins with %.100q", keyColumn, firstLine)
	widerRow := map[int64]int64{} // maps a line to an earlier one that has at least as many cells
	for _, candidate := range separators {
		ahead := *lines
		ahead.r = bufio.NewReader(bytes.NewReader(head))
		rows := rowReader{lines: &ahead, separator: candidate}
		widest, widestLine := 0, int64(0)
		for w := rows.next(); w.err != io.EOF && (line == 0 || w.line <= line); w = rows.next() {
			if errors.Is(w.err, errNotText) {
				failure = w.err
				break
			}
			width := countFilled(w.cells)
			if width < 2 {
				continue
			}
			if !isFilled(w.cells[0]) { // the unnamed index column of pandas and R
				width++
			}
			if width > widest {
				widest = width
				widestLine = w.line
			} else {
				widerRow[w.line] = widestLine
			}
			if w.line != line && slices.ContainsFunc(w.cells, spells(keyColumn)) {
				separator = candidate
				line = w.line
			}
		}
	}
	if separator == "" {
		return "", 0, failure
	}
	if above := widerRow[line]; above > 0 {
		return "", 0, fmt.Errorf("line %d looks like the header, but only line %d has a cell %q: name the "+
			"column of the keys with --key-column, or remove the lines above the header", above, line, keyColumn)
	}
	return separator, line, nil
}

// findColumn returns the index of the named column. Letter case matters only if it is ambiguous.
func findColumn(header []string, name string) (int, error) {
	matches := func(other string) bool { return strings.EqualFold(other, name) }
	if slices.Contains(header, name) {
		matches = func(other string) bool { return other == name }
	}
	i := slices.IndexFunc(header, matches)
	switch {
	case i < 0:
		return 0, fmt.Errorf("has no column %q, only %.40q", name, header)
	case slices.ContainsFunc(header[i+1:], matches):
		return 0, fmt.Errorf("has two columns named %q", name)
	}
	return i, nil
}
