package loader

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/gob"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// maxColumns is the number of columns that a spreadsheet can open. It also bounds the memory of a
// dump of hashes that have no fields in common.
const maxColumns = 16384

// TableOptions configures a dump in CSV or TSV.
type TableOptions struct {
	KeyColumn string // name of the first column, which holds the keys; default "key"
	Prefix    string // removed from each key
	Database  int    // the only database that the table can hold
	SpoolDir  string // directory of the temporary file; default os.TempDir
	// MarkUnicode starts the table with a byte order mark unless it is plain ASCII. Excel reads a
	// file without a mark in a legacy encoding.
	MarkUnicode bool
	// OnLoss is called for each key that the table cannot carry completely, with an error that names
	// the key and the cause. If it returns nil, the dump continues with what remains of the key.
	OnLoss func(error) error
}

// A TableWriter writes hashes as the rows of a table. The header depends on the fields of all
// hashes, so the rows wait in a temporary file until Flush.
type TableWriter struct {
	// Rows counts the rows.
	Rows int64

	o         TableOptions
	out       io.Writer
	separator string
	nonASCII  bool
	// hasBreaks is set if a cell contains a tab or a line break, which load could take for the effect
	// of stray quotes. Quotes in the header then tell load that all quotes are intended.
	hasBreaks bool

	header  []string
	columns map[string]int // index in header of each field
	// repeatsKey is set while the second column repeats the keys under another spelling of the key
	// column, as in sku and SKU. If that holds for all rows, Flush leaves out the first column, so
	// that loading the table adds no field.
	repeatsKey bool

	spool    *os.File // holds the cells of each row
	buffered *bufio.Writer
	encoder  *gob.Encoder

	cells []string
}

func newTableWriter(out io.Writer, f Format, o TableOptions) (*TableWriter, error) {
	spool, err := os.CreateTemp(o.SpoolDir, ".vega-dump-rows.*.tmp")
	if err != nil {
		return nil, err
	}
	o.KeyColumn = cmp.Or(o.KeyColumn, plainKeyColumn)
	t := &TableWriter{
		o: o, out: out, header: []string{o.KeyColumn}, columns: map[string]int{o.KeyColumn: 0},
		separator: ",", spool: spool, buffered: bufio.NewWriterSize(spool, bufferBytes),
	}
	t.encoder = gob.NewEncoder(t.buffered)
	if f == TSV {
		t.separator = "\t"
	}
	return t, nil
}

// Write implements Writer.
func (t *TableWriter) Write(r *Record) error {
	db, key := database.Split(r.Key)
	name := bytes.TrimPrefix(key, []byte(t.o.Prefix))
	v := &rdb.Value{}
	if r.Typed {
		var err error
		if v, err = rdb.Restore(r.Value); err != nil {
			return err
		}
	}
	t.cells = t.cells[:0]
	var loss string
	switch {
	case db != t.o.Database:
		loss = fmt.Sprintf("its database, %d (select one database with -n)", db)
	case v.Type != rdb.Hash:
		loss = "its type, " + v.TypeName()
	case !isText(name) || !isFilled(string(name)):
		loss = "a key that is binary, or blank after the prefix"
	default:
		t.cells = append(t.cells, string(name))
		if t.Rows == 0 {
			t.repeatsKey = t.addKeyField(v.Elements)
		}
		loss = t.addFields(v.Elements)
		if r.ExpireAt != 0 {
			loss = "its TTL"
		}
	}
	if loss != "" {
		if err := t.o.OnLoss(fmt.Errorf("key %.200q: a table cannot carry %s", key, loss)); err != nil {
			return err
		}
	}
	if len(t.cells) == 0 {
		return nil
	}
	t.Rows++
	t.repeatsKey = t.repeatsKey && len(t.cells) > 1 && t.cells[1] == t.cells[0]
	t.inspect(t.cells)
	return t.encoder.Encode(t.cells)
}

// inspect notes the properties of cells that affect the beginning of the file.
func (t *TableWriter) inspect(cells []string) {
	for _, cell := range cells {
		t.nonASCII = t.nonASCII || utf8.RuneCountInString(cell) < len(cell)
		t.hasBreaks = t.hasBreaks || strings.ContainsAny(cell, "\t\r\n")
	}
}

// addKeyField adds the field that spells the key column in another letter case to the current row,
// and reports whether there is one.
func (t *TableWriter) addKeyField(fields []rdb.Element) bool {
	if strings.EqualFold(t.o.KeyColumn, plainKeyColumn) { // load does not store this column
		return false
	}
	for _, e := range fields {
		name := string(e.Key)
		if name != t.o.KeyColumn && strings.EqualFold(name, t.o.KeyColumn) && string(e.Value) == t.cells[0] {
			t.setCell(e)
			return true
		}
	}
	return false
}

// addFields adds the fields of a hash to the current row. It describes the first thing that loading
// the table would not restore, if any.
func (t *TableWriter) addFields(fields []rdb.Element) (loss string) {
	for _, e := range fields {
		column, known := t.columns[string(e.Key)]
		problem := ""
		switch {
		case !isText(e.Value) || (!known && !isText(e.Key)):
			problem = "the binary data in the field %.64q"
		case len(e.Value) == 0:
			problem = "the empty value of the field %.64q"
		case known && column == 0:
			t.repeatsKey = false
			if string(e.Value) != t.cells[0] || strings.EqualFold(t.o.KeyColumn, plainKeyColumn) {
				problem = "the field %.64q beside the column of the keys (rename it with --key-column)"
			}
		case !known && (len(e.Key) == 0 || len(bytes.TrimSpace(e.Key)) < len(e.Key)):
			problem = "the blank space in the name of the field %.64q"
		case !known && len(t.header) == maxColumns:
			problem = "the field %.64q, because it already has the most columns that a spreadsheet opens"
		default:
			t.setCell(e)
			if e.ExpireAt != 0 {
				problem = "the TTL of the field %.64q"
			}
		}
		if problem != "" && loss == "" {
			loss = fmt.Sprintf(problem, e.Key)
		}
	}
	return loss
}

// setCell puts a field into the current row, and adds its column if necessary.
func (t *TableWriter) setCell(e rdb.Element) {
	column, known := t.columns[string(e.Key)]
	if !known {
		column = len(t.header)
		t.header = append(t.header, string(e.Key))
		t.columns[t.header[column]] = column
	}
	for len(t.cells) <= column {
		t.cells = append(t.cells, "")
	}
	t.cells[column] = string(e.Value)
}

// encode returns the line for the cells of a row, and quotes those for which alsoQuote returns true.
func (t *TableWriter) encode(cells []string, alsoQuote func(string) bool) string {
	// A row that was written before the last columns appeared needs empty cells for them.
	cells = slices.Concat(cells, make([]string, len(t.header)-len(cells)))
	if t.repeatsKey {
		cells = cells[1:]
	}
	for i, cell := range cells {
		if needsEscape(cell) {
			cells[i] = "'" + cell
		}
	}
	return joinRow(cells, t.separator, alsoQuote) + "\n"
}

// Flush writes the table. No records may be written afterward.
func (t *TableWriter) Flush() error {
	if err := t.buffered.Flush(); err != nil {
		return err
	}
	if _, err := t.spool.Seek(0, io.SeekStart); err != nil {
		return err
	}
	in := gob.NewDecoder(t.spool)
	out := bufio.NewWriterSize(t.out, bufferBytes) // retains its first error for Flush
	t.inspect(t.header)
	if t.o.MarkUnicode && t.nonASCII {
		out.WriteString("\uFEFF")
	}
	out.WriteString(t.encode(t.header, func(string) bool { return t.hasBreaks }))
	isKey := spells(t.o.KeyColumn) // quotes keep load from taking such a cell for a second header
	for range t.Rows {
		if err := in.Decode(&t.cells); err != nil {
			return err
		}
		out.WriteString(t.encode(t.cells, isKey))
	}
	return out.Flush()
}
