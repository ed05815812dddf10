package loader

import (
	"fmt"
	"io"
	"strings"
)

// This file splits the rows of a table into cells, and joins them again. It does not use
// encoding/csv, which changes the line endings inside cells, accepts rows of any size, and can
// neither report nor control which cells are quoted.

// A row is one row of a table, or the error that occurred in its place.
type row struct {
	cells  []string
	quoted []int  // indexes of the cells that were in quotes
	text   string // the row as the file has it, without its line ending
	ending string // "" if the file ends with the row

	line, lastLine int64
	err            error
}

// A rowReader reads the rows of a table. A quote is an ordinary character unless a cell begins with
// it, as in 27" monitor.
type rowReader struct {
	lines     *lineReader
	separator string
	// usesQuotes is set once the file is known to come from a program that quotes cells. Many
	// programs never do, especially in TSV, so their cells can begin with a stray quote.
	usesQuotes bool

	text []byte // the lines of the current row
}

// next returns the next row. It skips empty lines.
func (r *rowReader) next() (w row) {
	var line []byte
	for len(line) == 0 {
		line, w.err = r.lines.next()
		if w.err != nil {
			return w
		}
	}
	w.line = r.lines.line
	r.text = append(r.text[:0], line...)
	w.err = r.split(&w, string(line))
	w.text = string(r.text)
	w.ending = r.lines.ending
	w.lastLine = r.lines.line
	return w
}

// split fills in the cells of the row that begins with the given line.
func (r *rowReader) split(w *row, line string) error {
	w.cells = make([]string, 0, strings.Count(line, r.separator)+1)
	for rest, more := line, true; more; {
		var cell, tail string
		inner, isQuoted := strings.CutPrefix(strings.TrimLeft(rest, " "), `"`)
		if isQuoted {
			var err error
			if cell, rest, err = r.readQuoted(inner); err != nil {
				// This is not a LineError, because nobody can tell where the next row begins.
				return fmt.Errorf("line %d: the quote that begins a cell is not closed: %v", w.line, err)
			}
			w.quoted = append(w.quoted, len(w.cells))
			tail, rest, more = strings.Cut(rest, r.separator)
		} else {
			cell, rest, more = strings.Cut(rest, r.separator)
		}
		switch {
		case !isFilled(tail):
			w.cells = append(w.cells, cell)
		case r.lines.line > w.line:
			return fmt.Errorf("lines %d to %d: a stray quote seems to join these rows", w.line, r.lines.line)
		case r.separator == "\t" && !r.usesQuotes: // as in: "Come in," she said
			w.cells = strings.Split(line, r.separator)
			w.quoted = nil
			return nil
		default:
			return &LineError{File: r.lines.name, Line: w.line, Err: fmt.Errorf("%.40q follows the closing "+
				"quote of a cell: quote the whole cell, and double the quotes inside it", tail)}
		}
	}
	return nil
}

// readQuoted returns the quoted cell that begins with rest, which follows the opening quote, and
// the text after the closing quote. It reads more lines if necessary.
func (r *rowReader) readQuoted(rest string) (cell, after string, err error) {
	var text []byte
	for {
		part, after, found := strings.Cut(rest, `"`)
		text = append(text, part...)
		if found {
			var isDoubled bool
			if rest, isDoubled = strings.CutPrefix(after, `"`); !isDoubled {
				return string(text), after, nil
			}
			text = append(text, '"')
			continue
		}
		text = append(text, r.lines.ending...)
		r.text = append(r.text, r.lines.ending...)
		line, err := r.lines.next()
		if err == io.EOF {
			return "", "", fmt.Errorf("the file ends in line %d", r.lines.line)
		} else if err != nil {
			return "", "", err
		}
		r.text = append(r.text, line...)
		if len(r.text) > r.lines.max {
			return "", "", fmt.Errorf("the row is %w", tooLong(r.lines.max))
		}
		rest = string(line)
	}
}

// joinRow returns a row as a dump writes it. Besides the cells that need quotes to stay intact, it
// quotes those for which alsoQuote returns true.
func joinRow(cells []string, separator string, alsoQuote func(string) bool) string {
	parts := make([]string, len(cells))
	for i, cell := range cells {
		if strings.ContainsAny(cell, separator+"\"\r\n") || strings.TrimSpace(cell) != cell || alsoQuote(cell) {
			cell = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
		}
		parts[i] = cell
	}
	return strings.Join(parts, separator)
}

func isFilled(cell string) bool { return strings.TrimSpace(cell) != "" }
