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

// Output is a dump that is being written. A dump file is created under a temporary name and renamed
// only when it is complete, so that an interrupted dump cannot be mistaken for a finished one.
type Output struct {
	Writer
	// Table is the Writer if the format is CSV or TSV, and nil otherwise.
	Table *TableWriter

	compress io.Closer // nil if the output is not compressed
	file     *os.File  // nil if the caller owns the destination
	name     string
}

// Create starts a dump to a file. The dump is compressed if name ends in .gz or .zst.
func Create(name string, f Format, table TableOptions) (*Output, error) {
	file, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+".*.tmp")
	if err != nil {
		return nil, fmt.Errorf("create a temporary file next to %s: %w", name, err)
	}
	o, err := NewOutput(file, name, f, table)
	if err != nil {
		return nil, errors.Join(err, file.Close(), os.Remove(file.Name()))
	}
	o.file = file
	o.name = name
	if o.Table != nil {
		o.Table.markUnicode = true
	}
	return o, nil
}

// NewOutput returns an Output that writes to w. The name selects compression by its extension, and
// the directory of temporary files. The caller must call Commit or Abort.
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
	spoolDir := filepath.Dir(name)
	if name == "-" {
		spoolDir = os.TempDir()
	}
	o.Table, err = newTableWriter(w, f, table, spoolDir)
	o.Writer = o.Table
	return o, err
}

// Commit flushes the output. If it was opened by Create, Commit also syncs the file and renames it
// to its final name.
func (o *Output) Commit() error {
	err := errors.Join(o.Flush(), o.removeSpool())
	if err == nil && o.compress != nil {
		err = o.compress.Close()
	}
	if o.file == nil {
		return err
	}
	if err == nil {
		err = errors.Join(o.file.Chmod(0o600), o.file.Sync())
	}
	if err != nil {
		return errors.Join(err, o.removeFile())
	}
	temporary := o.file.Name()
	if err := errors.Join(o.file.Close(), os.Rename(temporary, o.name)); err != nil {
		return errors.Join(err, os.Remove(temporary))
	}
	return nil
}

// Abort discards the output.
func (o *Output) Abort() error { return errors.Join(o.removeSpool(), o.removeFile()) }

func (o *Output) removeSpool() error {
	if o.Table == nil {
		return nil
	}
	return errors.Join(o.Table.spool.Close(), os.Remove(o.Table.spool.Name()))
}

func (o *Output) removeFile() error {
	if o.file == nil {
		return nil
	}
	return errors.Join(o.file.Close(), os.Remove(o.file.Name()))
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
