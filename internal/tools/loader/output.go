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

	compress io.Closer // nil if the output is not compressed
	file     *os.File  // nil if the caller owns the destination
	name     string
}

// Create starts a dump to a file. The dump is compressed if name ends in .gz or .zst.
func Create(name string, f Format) (*Output, error) {
	file, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+".*.tmp")
	if err != nil {
		return nil, fmt.Errorf("create a temporary file next to %s: %w", name, err)
	}
	o, err := NewOutput(file, name, f)
	if err != nil {
		return nil, errors.Join(err, file.Close(), os.Remove(file.Name()))
	}
	o.file = file
	o.name = name
	return o, nil
}

// NewOutput returns an Output that writes to w. The name is used only to select compression by its
// extension.
func NewOutput(w io.Writer, name string, f Format) (*Output, error) {
	o := &Output{}
	switch {
	case strings.HasSuffix(name, ".gz"):
		z := gzip.NewWriter(w)
		w = z
		o.compress = z
	case strings.HasSuffix(name, ".zst"):
		z, err := zstd.NewWriter(w, zstd.WithEncoderConcurrency(1))
		if err != nil {
			return nil, err
		}
		w = z
		o.compress = z
	}
	var err error
	o.Writer, err = NewWriter(w, f)
	return o, err
}

// Commit flushes the output. If it was opened by Create, Commit also syncs the file and renames it
// to its final name.
func (o *Output) Commit() error {
	err := o.Flush()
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
		return errors.Join(err, o.Abort())
	}
	temporary := o.file.Name()
	if err := errors.Join(o.file.Close(), os.Rename(temporary, o.name)); err != nil {
		return errors.Join(err, os.Remove(temporary))
	}
	return nil
}

// Abort discards the output.
func (o *Output) Abort() error {
	if o.file == nil {
		return nil
	}
	return errors.Join(o.file.Close(), os.Remove(o.file.Name()))
}

// NewWriter returns a writer for format f, which must not be Auto or Lines.
func NewWriter(w io.Writer, f Format) (Writer, error) {
	switch f {
	case JSONL:
		return newJSONLWriter(w), nil
	case RDB:
		return rdbWriter{rdb.NewWriter(w)}, nil
	case Valkey:
		return rdbWriter{rdb.NewValkeyWriter(w)}, nil
	}
	return nil, fmt.Errorf("cannot write the format %q: use jsonl or rdb", f)
}
