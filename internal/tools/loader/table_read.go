package loader

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// maxPieces is the largest number of short rows that are compared with one complete row.
const maxPieces = 100

// errEmptyRecord is returned for a row that has a key but nothing to store. Load counts the row.
var errEmptyRecord = errors.New("the record is empty")

// A TableReader reads CSV and TSV. Each row becomes a hash, or a string if there is a value column.
type TableReader struct {
	// HeaderLine is the line of the header, or 0 if the input is empty.
	HeaderLine int64
	// Columns holds the names in the header, up to the last one that is not blank.
	Columns []string

	o     Options
	rows  rowReader
	ahead []row // the rows that have been read but not returned

	width int               // number of cells in the header, including blank ones at its end
	key   int               // index of the key column
	value int               // index of the value column, or -1
	isKey func(string) bool // reports whether a cell holds the name of the key column

	hash rdb.Value
}

// newTableReader reads a table up to and including its header.
func newTableReader(lines *lineReader, f Format, o Options) (*TableReader, error) {
	lines.r = bufio.NewReaderSize(lines.r, headerBytes)
	o.KeyColumn = cmp.Or(o.KeyColumn, plainKeyColumn)
	separator, line, err := findHeader(lines, f, o.KeyColumn)
	if err != nil {
		return nil, err
	}
	for ; lines.line < line-1; lines.line++ {
		if err := lines.scan(); err != nil {
			return nil, err
		}
	}
	t := &TableReader{o: o, value: -1, isKey: spells(o.KeyColumn), hash: rdb.Value{Type: rdb.Hash}}
	t.rows = rowReader{lines: lines, separator: separator}
	header := t.rows.next()
	if header.err == io.EOF {
		return t, nil
	} else if header.err != nil {
		return nil, header.err
	}
	t.HeaderLine = header.line
	t.Columns = columnNames(header.cells)
	t.width = len(header.cells)
	t.rows.usesQuotes = o.TrustRows || len(header.quoted) > 0
	if err := t.chooseColumns(); err != nil {
		return nil, fmt.Errorf("the header in line %d %w", header.line, err)
	}
	return t, nil
}

// chooseColumns decides what each column is used for.
func (t *TableReader) chooseColumns() (err error) {
	t.key, err = findColumn(t.Columns, t.o.KeyColumn)
	if err != nil {
		return err
	}
	if t.o.ValueColumn != "" {
		t.value, err = findColumn(t.Columns, t.o.ValueColumn)
		return err
	}
	seen := map[string]bool{}
	for _, name := range t.Columns {
		if seen[name] && name != "" {
			return fmt.Errorf("has two columns named %q", name)
		}
		seen[name] = true
	}
	return nil
}

// Read implements Reader.
func (t *TableReader) Read(r *Record) error {
	w := t.peek(0)
	t.ahead = slices.Delete(t.ahead, 0, 1)
	if w.err != nil {
		return w.err
	}
	err := t.checkShort(w)
	if err == nil {
		err = t.fill(r, w)
	}
	if err != nil && err != errEmptyRecord {
		return &LineError{File: t.o.Name, Line: w.line, Err: err}
	}
	return err
}

// peek returns the row that follows i other rows, apart from blank rows and copies of the header.
func (t *TableReader) peek(i int) row {
	for len(t.ahead) <= i {
		w := t.rows.next()
		isHeader := t.resemblesHeader(w)
		switch {
		case w.err != nil:
		case !slices.ContainsFunc(w.cells, isFilled), isHeader && t.repeatsHeader(w):
			continue
		// Neither of these errors is a LineError, because later rows would be misread as well.
		case isHeader && !t.o.TrustRows:
			w.err = fmt.Errorf("line %d looks like another header than line %d: remove a title, load each "+
				"table from its own file, or add --trust-rows if it is data", w.line, t.HeaderLine)
		case !t.rows.usesQuotes && t.swallowsRows(w):
			w.err = fmt.Errorf("lines %d to %d: stray quotes seem to join several cells or rows: remove "+
				"the quotes, or add --trust-rows if they enclose one cell", w.line, w.lastLine)
		case len(w.quoted) > 0 && t.rows.separator != "\t": // in TSV, this could be quoted speech
			t.rows.usesQuotes = true
		}
		t.ahead = append(t.ahead, w)
	}
	return t.ahead[i]
}

func (t *TableReader) repeatsHeader(w row) bool {
	names := columnNames(w.cells)
	names[0] = strings.TrimPrefix(names[0], "\uFEFF")
	return slices.Equal(names, t.Columns)
}

// resemblesHeader reports whether w has the name of the key column where a header could have it: in
// the same place and spelling, further left, as below the title "Sorted by,SKU", or beside the name of
// another column. A dump marks such a cell as data with quotes that no other cell has without need.
func (t *TableReader) resemblesHeader(w row) bool {
	at := slices.IndexFunc(w.cells, t.isKey)
	if at < 0 || w.text == joinRow(w.cells, t.rows.separator, t.isKey) {
		return false
	}
	isInPlace := at == t.key && strings.Contains(w.cells[at], t.Columns[at])
	return isInPlace || at < t.key || slices.ContainsFunc(t.Columns, func(name string) bool {
		return name != "" && !t.isKey(name) && slices.ContainsFunc(w.cells, spells(name))
	})
}

// swallowsRows reports whether the lines of w make more complete rows if quotes are ordinary
// characters. Prose is full of commas, so in CSV that must hold for all lines, and at least three.
func (t *TableReader) swallowsRows(w row) bool {
	if len(w.quoted) == 0 {
		return false
	}
	lines := strings.FieldsFunc(w.text, func(c rune) bool { return c == '\n' || c == '\r' })
	complete := 0
	for _, line := range lines {
		cells := strings.Split(line, t.rows.separator)
		if len(cells) == t.width && isFilled(cells[t.key]) {
			complete++
		}
	}
	if t.rows.separator != "\t" {
		return complete == len(lines) && complete >= 3
	}
	return complete > 1 || (complete == 1 && len(w.cells) < t.width)
}

// checkShort returns an error if w seems to lack cells because it is only part of a row, rather
// than because a spreadsheet has left out the empty ones. It then discards the other parts.
func (t *TableReader) checkShort(w row) error {
	const advice = "if the missing cells are empty, add --allow-short-rows"
	cells := len(w.cells)
	switch {
	case cells >= len(t.Columns) || t.o.AllowShortRows:
		return nil
	case cells == 1:
		return fmt.Errorf("%.40q is not a row, because it has no separator; %s", w.text, advice)
	case w.ending == "":
		return fmt.Errorf("the file seems to be cut off, because its last row has only %d of %d cells "+
			"and no line ending; %s", cells, len(t.Columns), advice)
	}
	for i := 0; i < maxPieces && cells < len(t.Columns) && t.peek(i).err == nil; i++ {
		cells += len(t.ahead[i].cells) - 1 // a line break divides one cell between two rows
		if cells == len(t.Columns) || cells == t.width {
			last := t.ahead[i].lastLine
			t.ahead = slices.Delete(t.ahead, 0, i+1)
			return fmt.Errorf("lines %d to %d together make one row, so a cell with a line break seems "+
				"to lack quotes; %s", w.line, last, advice)
		}
	}
	return nil
}

// fill converts a row to a record.
func (t *TableReader) fill(r *Record, w row) error {
	if t.key >= len(w.cells) || !isFilled(w.cells[t.key]) {
		return fmt.Errorf("the column %q is empty, so the row has no key", t.Columns[t.key])
	}
	if !slices.Contains(w.quoted, t.key) {
		w.cells[t.key] = strings.TrimSpace(w.cells[t.key])
	}
	t.hash.Elements = t.hash.Elements[:0]
	*r = Record{Key: []byte(unescapeFormula(w.cells[t.key])), Line: w.line}
	for i, cell := range w.cells {
		// pandas and R write row numbers in a first column without a name.
		isUnnamed := i >= len(t.Columns) || (i > 0 && t.Columns[i] == "" && t.value < 0)
		switch {
		case isUnnamed && isFilled(cell):
			return fmt.Errorf("the header in line %d has no name for column %d, which holds %.40q: name "+
				"the column, or quote a cell that contains %q", t.HeaderLine, i+1, cell, t.rows.separator)
		case isUnnamed, cell == "", t.Columns[i] == "":
		case i == t.value:
			r.Value = []byte(unescapeFormula(cell))
		case t.value < 0 && (i != t.key || !t.isKey(plainKeyColumn)):
			t.hash.Elements = append(t.hash.Elements,
				rdb.Element{Key: []byte(t.Columns[i]), Value: []byte(unescapeFormula(cell))})
		}
	}
	if len(t.hash.Elements) > 0 {
		r.Value = rdb.Dump(&t.hash)
		r.Typed = true
	}
	if r.Value == nil {
		return errEmptyRecord
	}
	return nil
}
