package loader

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// headerBytes is the size of the part of a table in which the header must begin.
const headerBytes = 1 << 20

// plainKeyColumn is the default name of the key column. Unlike a column such as "sku", it is not
// stored as a field, so that loading a dump reproduces the hashes.
const plainKeyColumn = "key"

// errEmptyRecord is returned for a row that has a key but nothing to store. Load counts the row.
var errEmptyRecord = errors.New("the record is empty")

// tableReader reads CSV and TSV. Each row becomes a hash, or a string if there is a value column.
type tableReader struct {
	o    Options
	rows *rowReader

	header []string // the names of the columns
	fields [][]byte // the same names, or nil for a column that is not stored
	key    int      // index of the key column
	value  int      // index of the value column, or -1

	hash  rdb.Value
	cells []byte // holds the cells of the current record
}

// newTableReader reads a table up to and including its header.
func newTableReader(lines *lineReader, f Format, o Options) (*tableReader, error) {
	lines.r = bufio.NewReaderSize(lines.r, headerBytes)
	keyColumn := cmp.Or(o.KeyColumn, plainKeyColumn)
	separator, line, err := findHeader(lines, f, keyColumn)
	if err != nil {
		return nil, err
	}
	t := &tableReader{o: o, rows: newRowReader(lines, separator), value: -1, hash: rdb.Value{Type: rdb.Hash}}
	for lines.line < line-1 {
		if err := lines.scan(); err != nil {
			return nil, err
		}
		lines.line++
	}
	cells, err := t.rows.next()
	if err == io.EOF {
		return t, nil
	} else if err != nil {
		return nil, err
	}
	for _, cell := range cells {
		t.header = append(t.header, t.columnName(cell))
	}
	if err := t.chooseColumns(keyColumn); err != nil {
		return nil, fmt.Errorf("the header in line %d %w", line, err)
	}
	return t, nil
}

// findHeader returns the line of the first row that has the key column, and the separator with
// which it does. It consumes no input. The line is 0 if the input is blank. A row of only that one
// cell is a title, unless there is no other header.
func findHeader(lines *lineReader, f Format, keyColumn string) (separator rune, line int64, err error) {
	head, err := lines.r.Peek(headerBytes)
	if err != nil && err != io.EOF {
		return 0, 0, err
	}
	separators := []rune{',', ';', '\t'}
	if f == TSV {
		slices.Reverse(separators)
	}
	if len(bytes.TrimSpace(head)) == 0 {
		return separators[0], 0, nil
	}
	isKey := func(cell string) bool { return strings.EqualFold(strings.TrimSpace(cell), keyColumn) }
	var failure error
	var singleCellLine int64
	for _, candidate := range separators {
		ahead := *lines
		ahead.r = bufio.NewReader(bytes.NewReader(head))
		rows := newRowReader(&ahead, candidate)
		for line == 0 || ahead.line+1 < line {
			cells, err := rows.next()
			if err == io.EOF {
				break
			}
			if errors.Is(err, ErrNotText) {
				failure = err
				break
			}
			switch {
			case !slices.ContainsFunc(cells, isKey):
			case len(cells) == 1:
				singleCellLine = cmp.Or(singleCellLine, rows.line)
			case line == 0 || rows.line < line:
				separator = candidate
				line = rows.line
			}
		}
	}
	if line == 0 && singleCellLine > 0 {
		return separators[0], singleCellLine, nil
	}
	if line == 0 {
		head = bytes.TrimSpace(head)
		return 0, 0, cmp.Or(failure, fmt.Errorf("no header has the column %q: name the column of the keys "+
			"with --key-column; the file begins with %.100q", keyColumn, head[:lineEnd(head)]))
	}
	return separator, line, nil
}

// columnName returns the name that a cell of a header gives to its column. The second header of two
// concatenated files may begin with a byte order mark.
func (t *tableReader) columnName(cell string) string {
	return t.unescape(strings.TrimSpace(strings.TrimPrefix(cell, "\uFEFF")))
}

func (t *tableReader) unescape(cell string) string {
	if t.o.UnescapeFormulas {
		return unescapeFormula(cell)
	}
	return cell
}

// chooseColumns decides what each column is used for.
func (t *tableReader) chooseColumns(keyColumn string) (err error) {
	t.key, err = t.column(keyColumn)
	if err != nil {
		return err
	}
	if t.o.ValueColumn != "" {
		t.value, err = t.column(t.o.ValueColumn)
		return err
	}
	t.fields = make([][]byte, len(t.header))
	seen := map[string]bool{}
	for i, name := range t.header {
		if seen[name] && name != "" {
			return fmt.Errorf("has two columns named %q", name)
		}
		seen[name] = true
		if i != t.key || !strings.EqualFold(name, plainKeyColumn) {
			t.fields[i] = []byte(name)
		}
	}
	return nil
}

// column returns the index of the named column. Letter case matters only if it is ambiguous.
func (t *tableReader) column(name string) (int, error) {
	matches := func(other string) bool { return strings.EqualFold(other, name) }
	if slices.Contains(t.header, name) {
		matches = func(other string) bool { return other == name }
	}
	i := slices.IndexFunc(t.header, matches)
	switch {
	case i < 0:
		return 0, fmt.Errorf("has no column %q, only %.40q", name, t.header)
	case slices.ContainsFunc(t.header[i+1:], matches):
		return 0, fmt.Errorf("has two columns named %q", name)
	}
	return i, nil
}

func (t *tableReader) Read(r *Record) error {
	for {
		cells, err := t.rows.next()
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(cells, isFilled) || t.repeatsHeader(cells) {
			continue
		}
		err = t.fill(r, cells)
		if err != nil && err != errEmptyRecord {
			return &LineError{File: t.o.Name, Line: t.rows.line, Err: err}
		}
		return err
	}
}

func isFilled(cell string) bool { return strings.TrimSpace(cell) != "" }

func (t *tableReader) repeatsHeader(cells []string) bool {
	return slices.EqualFunc(cells, t.header, func(cell, name string) bool { return t.columnName(cell) == name })
}

// fill converts a row that is not empty to a record.
func (t *tableReader) fill(r *Record, cells []string) error {
	if len(cells) == 1 && len(t.header) > 1 {
		return fmt.Errorf("%.40q is not a row, because it has no separator", cells[0])
	}
	if t.key >= len(cells) || !isFilled(cells[t.key]) {
		return fmt.Errorf("the column %q is empty, so the row has no key", t.header[t.key])
	}
	t.cells = t.cells[:0]
	t.hash.Elements = t.hash.Elements[:0]
	*r = Record{Key: t.copyCell(cells[t.key]), Line: t.rows.line}
	for i, cell := range cells {
		isUnnamed := i >= len(t.header) || (t.header[i] == "" && t.value < 0)
		switch {
		case isUnnamed && isFilled(cell) && i <= t.lastNamed():
			return fmt.Errorf("the header has no name for column %d, which holds %.40q; name the column "+
				"or remove it", i+1, cell)
		case isUnnamed && isFilled(cell):
			return fmt.Errorf("the header has no name for column %d, which holds %.40q; a cell that "+
				"contains %q needs quotes", i+1, cell, t.rows.csv.Comma)
		case isUnnamed || cell == "":
		case i == t.value:
			r.Value = t.copyCell(cell)
		case t.value < 0 && t.fields[i] != nil:
			t.hash.Elements = append(t.hash.Elements, rdb.Element{Key: t.fields[i], Value: t.copyCell(cell)})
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

// lastNamed returns the index of the last column that has a name.
func (t *tableReader) lastNamed() int {
	i := len(t.header) - 1
	for t.header[i] == "" {
		i--
	}
	return i
}

// copyCell returns the value of a cell, which remains valid until the next row.
func (t *tableReader) copyCell(cell string) []byte {
	start := len(t.cells)
	t.cells = append(t.cells, t.unescape(cell)...)
	return t.cells[start:]
}
