package loader

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// bufferBytes is the size of the buffers through which files are read and written.
const bufferBytes = 64 << 10

// Input is an open source of records, or of commands if its format is RESP (see Pipe).
type Input struct {
	// Reader parses the format. It is nil for RESP.
	Reader Reader
	// Format is the format that was specified or detected. It is never Auto.
	Format Format
	// Databases holds the databases that the input has referred to so far.
	Databases map[int]bool

	// Consumed counts the bytes read from the source, before decompression.
	Consumed atomic.Int64

	o            Options
	lines        lineReader // the decompressed input, as text unless the format is RDB
	decompressor io.Closer  // nil if the input is not compressed

	key           []byte
	noted         int  // the database that was added to Databases last, or -1
	started       bool // whether a record has been read
	namesDatabase bool // whether the previous record named its database
}

// Close releases the decompressor, if any. It does not close the source.
func (in *Input) Close() error {
	if in.decompressor == nil {
		return nil
	}
	return in.decompressor.Close()
}

// NewInput returns an Input that reads from src. Compression is recognized from the first bytes. If
// o.Format is Auto, the format is detected from the content and the name (see detect).
func NewInput(src io.Reader, o Options) (*Input, error) {
	o.MaxRecordBytes = cmp.Or(o.MaxRecordBytes, DefaultMaxRecordBytes)
	in := &Input{o: o, Databases: map[int]bool{}, noted: -1, lines: lineReader{name: o.Name, max: o.MaxRecordBytes}}
	if err := in.open(src); err != nil {
		_ = in.Close() // would only repeat the error
		return nil, fmt.Errorf("%s: %w", o.Name, err)
	}
	return in, nil
}

func (in *Input) open(src io.Reader) error {
	plain, err := in.decompress(newBuffer(CountingReader{src, &in.Consumed}))
	if err != nil {
		return err
	}
	head, _ := plain.Peek(headBytes) // the next read repeats any error
	isBinary := isSnapshot(head) || commandsHead.Match(head) || in.o.Format == RDB || in.o.Format == Valkey
	if !isBinary {
		plain = newBuffer(decode(plain, head, in.o.Encoding))
		head, _ = plain.Peek(headBytes)
	}
	in.lines.r = plain
	in.Format, err = detect(in.o, head)
	if err != nil {
		return err
	}
	switch in.Format {
	case JSON, JSONL:
		in.Reader = newJSONReader(plain, in.o)
	case RDB, Valkey:
		in.Reader = &RDBReader{in: plain, requireEOF: true}
	case Lines:
		in.Reader = &plainReader{lines: &in.lines, emptyValues: in.o.EmptyValues}
	case CSV, TSV:
		in.Reader, err = newTableReader(&in.lines, in.Format, in.o)
	}
	return err
}

// Text returns the rest of the input, decompressed and in UTF-8.
func (in *Input) Text() io.Reader { return in.lines.r }

// Check reads all records, and returns an error if a load would stop even though it skips invalid
// lines. This lets a caller reject a file before storing any of its records.
func Check(src io.Reader, o Options) error {
	in, err := NewInput(src, o)
	if err != nil {
		return err
	}
	defer in.Close()
	for r := new(Record); ; {
		switch err := in.Read(r); {
		case err == io.EOF:
			return nil
		case err != nil && err != errEmptyRecord && !errors.As(err, new(*LineError)):
			return fmt.Errorf("%s: %w", o.Name, err)
		}
	}
}

// Read implements Reader. It returns keys in their stored form, which includes the database.
func (in *Input) Read(r *Record) error {
	if err := in.Reader.Read(r); err != nil {
		return err
	}
	db := in.o.Database
	// In a dump, the records of database 0 are the ones that name no database.
	if in.started && r.hasDatabase != in.namesDatabase && db != 0 {
		return fmt.Errorf("line %d: only some records name a database, so -n would merge two databases", r.Line)
	}
	in.started = true
	in.namesDatabase = r.hasDatabase
	if r.hasDatabase {
		db, _ = database.Split(r.Key)
	} else if db != 0 || !database.Plain(r.Key) {
		in.key = database.AppendKey(in.key[:0], db, r.Key)
		r.Key = in.key
	}
	if in.o.OnlyDatabase && db != in.o.Database {
		return &LineError{File: in.o.Name, Line: r.Line, Offset: r.Offset, Key: bytes.Clone(r.Key),
			Err: fmt.Errorf("the record belongs to database %d, but -n selects %d", db, in.o.Database)}
	}
	if db != in.noted { // a map assignment per record would slow down the load
		in.Databases[db] = true
		in.noted = db
	}
	return nil
}

// decompress wraps r in a decompressor if it starts with a magic number of gzip or zstd. Otherwise
// it returns r.
func (in *Input) decompress(r *bufio.Reader) (*bufio.Reader, error) {
	head, _ := r.Peek(4)
	// A zstd file may begin with a skippable frame, as the files of pzstd do (RFC 8878, 3.1.2).
	isSkippable := len(head) == 4 && head[0]&0xF0 == 0x50 && string(head[1:]) == "\x2A\x4D\x18"
	switch {
	case bytes.HasPrefix(head, []byte{0x1F, 0x8B}):
		z, err := gzip.NewReader(r)
		if err != nil {
			return nil, err
		}
		in.decompressor = z
		return newBuffer(z), nil
	case isSkippable, string(head) == "\x28\xB5\x2F\xFD":
		z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(128<<20))
		if err != nil {
			return nil, err
		}
		in.decompressor = z.IOReadCloser()
		return newBuffer(z), nil
	}
	return r, nil
}

// newBuffer returns a buffered reader of r that repeats r's first error. A plain bufio.Reader reports
// an error only once, so after a Peek, a truncated file could appear to end normally.
func newBuffer(r io.Reader) *bufio.Reader {
	return bufio.NewReaderSize(&stickyReader{r: r}, bufferBytes)
}

type stickyReader struct {
	r   io.Reader
	err error
}

func (s *stickyReader) Read(p []byte) (n int, err error) {
	if s.err == nil {
		n, s.err = s.r.Read(p)
	}
	if s.err == io.ErrUnexpectedEOF {
		s.err = fmt.Errorf("the compressed file is incomplete: %w", s.err)
	}
	return n, s.err
}

// CountingReader is an io.Reader that adds the number of bytes read to Count.
type CountingReader struct {
	io.Reader
	Count *atomic.Int64
}

func (c CountingReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.Count.Add(int64(n))
	return n, err
}
