package loader

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// Output is a dump that is being written.
type Output struct {
	Writer
	// Table is the Writer if the format is CSV or TSV, and nil otherwise.
	Table *TableWriter

	compress io.Closer // nil if the output is not compressed
}

// NewOutput returns an Output that writes to w. The dump is compressed if name ends in .gz or .zst.
// The caller must call Commit or Abort.
func NewOutput(w io.Writer, name string, f Format, table TableOptions) (*Output, error) {
	o := &Output{}
	switch strings.ToLower(filepath.Ext(name)) {
	case ".gz":
		z := gzip.NewWriter(w)
		w = z
		o.compress = z
	case ".zst":
		z, err := zstd.NewWriter(w, zstd.WithEncoderConcurrency(1))
		if err != nil {
			return nil, err
		}
		w = z
		o.compress = z
	}
	var err error
	if !f.IsTable() {
		o.Writer, err = NewWriter(w, f)
		return o, err
	}
	o.Table, err = newTableWriter(w, f, table)
	o.Writer = o.Table
	return o, err
}

// Commit writes the rest of the dump.
func (o *Output) Commit() error {
	err := errors.Join(o.Flush(), o.Abort())
	if err == nil && o.compress != nil {
		err = o.compress.Close()
	}
	return err
}

// Abort removes the temporary file of a table.
func (o *Output) Abort() error {
	if o.Table == nil {
		return nil
	}
	return errors.Join(o.Table.spool.Close(), os.Remove(o.Table.spool.Name()))
}

// NewWriter returns a writer for format f, which must be a JSON or snapshot format.
func NewWriter(w io.Writer, f Format) (Writer, error) {
	switch f {
	case JSONL, JSON:
		return newJSONWriter(w, f == JSON), nil
	case RDB:
		return rdbWriter{rdb.NewWriter(w)}, nil
	case Valkey:
		return rdbWriter{rdb.NewValkeyWriter(w)}, nil
	}
	return nil, fmt.Errorf("cannot write the format %q", f)
}
