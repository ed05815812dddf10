package loader

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/csv"
	"fmt"
	"io"
	"os"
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
	// OnLoss is called for each key that the table cannot carry completely, with an error that names
	// the key and the cause. If it returns nil, the dump continues with what remains of the key.
	OnLoss func(error) error
}

// A TableWriter writes hashes as the rows of a table. The header depends on the fields of all
// hashes, so the rows wait in a temporary file until Flush.
type TableWriter struct {
	// Rows counts the rows, and Escaped counts the cells that would have been taken for formulas.
	Rows, Escaped int64

	o   TableOptions
	out io.Writer
	// markUnicode starts the table with a byte order mark unless it is plain ASCII. Excel reads a
	// file without a mark in a legacy encoding.
	markUnicode bool
	nonASCII    bool

	header  []string
	columns map[string]int // index in header of each field
	// repeatsKey is set while the second column repeats the keys under another spelling of the key
	// column, as in sku and SKU. If that holds for all rows, Flush leaves out the first column, so
	// that loading the table adds no field. escapedKeys is that column's share of Escaped.
	repeatsKey  bool
	escapedKeys int64

	// spool holds each row as three uvarints, followed by its text. They are the number of cells,
	// the size of the first cell with its separator, and the size of the text.
	spool    *os.File
	buffered *bufio.Writer

	cells []string
	csv   *csv.Writer // writes to row
	row   bytes.Buffer
}

func newTableWriter(out io.Writer, f Format, o TableOptions, spoolDir string) (*TableWriter, error) {
	spool, err := os.CreateTemp(spoolDir, ".vega-dump-rows.*.tmp")
	if err != nil {
		return nil, err
	}
	o.KeyColumn = cmp.Or(o.KeyColumn, plainKeyColumn)
	t := &TableWriter{
		o: o, out: out, header: []string{o.KeyColumn}, columns: map[string]int{o.KeyColumn: 0},
		spool: spool, buffered: bufio.NewWriterSize(spool, bufferBytes),
	}
	t.csv = csv.NewWriter(&t.row)
	if f == TSV {
		t.csv.Comma = '\t'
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
	return t.spoolRow()
}

// spoolRow appends the current row to the temporary file.
func (t *TableWriter) spoolRow() error {
	t.Rows++
	key := t.cells[0]
	t.repeatsKey = t.repeatsKey && len(t.cells) > 1 && t.cells[1] == key && !strings.EqualFold(key, t.o.KeyColumn)
	if needsEscape(key) {
		t.escapedKeys++
	}
	text := t.encode(t.cells)
	sizes := t.buffered.AvailableBuffer()
	for _, n := range []int{len(t.cells), firstCellSize(t.cells, text), len(text)} {
		sizes = binary.AppendUvarint(sizes, uint64(n))
	}
	t.buffered.Write(sizes) // the next Write reports any error
	_, err := t.buffered.Write(text)
	return err
}

// firstCellSize returns the size of the first cell and its separator in text, the encoding of cells.
func firstCellSize(cells []string, text []byte) int {
	size := len(cells[0]) + 1
	if text[0] == '"' {
		size += 2 + strings.Count(cells[0], `"`)
	}
	return size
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
	likeHeader := t.cells[0] == t.o.KeyColumn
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
			likeHeader = likeHeader && bytes.Equal(bytes.TrimSpace(e.Value), e.Key)
			if e.ExpireAt != 0 {
				problem = "the TTL of the field %.64q"
			}
		}
		if problem != "" && loss == "" {
			loss = fmt.Sprintf(problem, e.Key)
		}
	}
	if likeHeader {
		return cmp.Or(loss, "a row that looks like the header (rename the first column with --key-column)")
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

// encode escapes the cells in place, and returns their row without a line ending.
func (t *TableWriter) encode(cells []string) []byte {
	for i, cell := range cells {
		if needsEscape(cell) {
			cells[i] = "'" + cell
			t.Escaped++
		}
	}
	t.row.Reset()
	_ = t.csv.Write(cells) // writing to a bytes.Buffer cannot fail
	t.csv.Flush()
	text := t.row.Bytes()
	t.nonASCII = t.nonASCII || utf8.RuneCount(text) < len(text)
	return text[:len(text)-1]
}

// Flush writes the table. No records may be written afterward.
func (t *TableWriter) Flush() error {
	if err := t.buffered.Flush(); err != nil {
		return err
	}
	if _, err := t.spool.Seek(0, io.SeekStart); err != nil {
		return err
	}
	in := bufio.NewReaderSize(t.spool, bufferBytes)
	out := bufio.NewWriterSize(t.out, bufferBytes) // retains its first error for Flush
	names := t.header
	if t.repeatsKey {
		names = names[1:]
		t.Escaped -= t.escapedKeys
	}
	header := t.encode(names)
	if t.markUnicode && t.nonASCII {
		out.WriteString("\uFEFF")
	}
	out.Write(append(header, '\n'))
	// A row that was written before the last columns appeared needs empty cells for them.
	padding := strings.Repeat(string(t.csv.Comma), len(t.header)) + "\n"
	for range t.Rows {
		cells, err := binary.ReadUvarint(in)
		first, firstErr := binary.ReadUvarint(in)
		size, sizeErr := binary.ReadUvarint(in)
		if err = cmp.Or(err, firstErr, sizeErr); err == nil && t.repeatsKey {
			_, err = in.Discard(int(first))
			size -= first
		}
		if err == nil {
			_, err = io.CopyN(out, in, int64(size))
		}
		if err != nil {
			return err
		}
		out.WriteString(padding[cells:])
	}
	return out.Flush()
}
