package loader

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

// A rowReader splits a table into rows and cells with encoding/csv.
//
// A csv.Reader accepts rows of any size, does not end a line at CR, and turns CR LF into LF even
// inside a cell. The rowReader therefore hands it one line at a time, always ending in LF, and
// afterward restores the line endings that were inside cells.
type rowReader struct {
	lines *lineReader
	csv   *csv.Reader

	line    int64    // first line of the current row
	text    []byte   // the current row, as it is passed to csv
	given   int      // how much of text csv has received
	endings []string // the original ending of each line in text
}

func newRowReader(lines *lineReader, separator rune) *rowReader {
	r := &rowReader{lines: lines}
	r.csv = csv.NewReader(r)
	r.csv.Comma = separator
	r.csv.FieldsPerRecord = -1
	r.csv.ReuseRecord = true
	return r
}

// Read implements io.Reader for the csv.Reader.
func (r *rowReader) Read(p []byte) (int, error) {
	for r.given == len(r.text) {
		line, err := r.lines.next()
		if err != nil {
			return 0, err
		}
		if len(r.text) == 0 {
			r.line = r.lines.line
			if len(line) == 0 {
				continue
			}
		}
		if len(r.text)+len(line) > r.lines.max {
			return 0, fmt.Errorf("the row in line %d is %w: is a quote missing?", r.line, tooLong(r.lines.max))
		}
		r.text = append(append(r.text, line...), '\n')
		r.endings = append(r.endings, r.lines.ending)
	}
	n := copy(p, r.text[r.given:])
	r.given += n
	return n, nil
}

// quotedCell matches a line in which some cell begins with a quote, with any separator.
var quotedCell = regexp.MustCompile(`(^|[,;\t]) *"`)

// next returns the cells of the next row. The slice is valid until the next call.
func (r *rowReader) next() ([]string, error) {
	r.text = r.text[:0]
	r.given = 0
	r.endings = r.endings[:0]
	cells, err := r.csv.Read()
	if err == nil {
		r.restoreEndings(cells)
		return cells, nil
	}
	invalid, ok := errors.AsType[*csv.ParseError](err)
	switch {
	case !ok && (err == io.EOF || len(r.endings) == 0):
		return nil, err
	case !ok:
		return nil, errors.New(err.Error()) // not a LineError, because the row's end is unknown
	case invalid.Err == csv.ErrBareQuote && !quotedCell.Match(r.text):
		// If no cell is quoted, a quote is an ordinary character, as in 27" monitor.
		return strings.Split(string(bytes.TrimSuffix(r.text, []byte("\n"))), string(r.csv.Comma)), nil
	case len(r.endings) > 1: // a stray quote may have swallowed the following rows
		return nil, fmt.Errorf("lines %d to %d: %w", r.line, r.lines.line, invalid.Err)
	}
	return nil, &LineError{File: r.lines.name, Line: r.line, Err: invalid.Err}
}

// restoreEndings replaces each LF in the cells with the line ending that the file has there.
func (r *rowReader) restoreEndings(cells []string) {
	endings := r.endings[:len(r.endings)-1]
	if !slices.ContainsFunc(endings, func(ending string) bool { return ending != "\n" }) {
		return
	}
	for i, cell := range cells {
		lines := strings.Split(cell, "\n")
		for j := range len(lines) - 1 {
			lines[j] += endings[0]
			endings = endings[1:]
		}
		cells[i] = strings.Join(lines, "")
	}
}
