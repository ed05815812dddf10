package loader

import (
	"cmp"
	"fmt"
	"io"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/recovery/metadata"
)

// RDBReader reads records from a Redis or Valkey snapshot file.
type RDBReader struct {
	// Databases is the number of databases on the target server. A key in a higher database is an
	// error. If it is zero, rejecting such keys is left to the server.
	Databases int

	// File gives access to the snapshot's contents other than keys, as far as they have been read.
	// It is nil until the first call to Read.
	File *rdb.Reader

	in         io.Reader
	key        []byte
	value      []byte
	requireEOF bool // report an error if data follows the snapshot
}

// NewRDBReader returns an RDBReader that reads a snapshot from in.
func NewRDBReader(in io.Reader) *RDBReader { return &RDBReader{in: in} }

// Read implements Reader.
func (r *RDBReader) Read(out *Record) (err error) {
	if r.File == nil {
		r.File, err = rdb.NewReader(r.in, rdb.Options{})
		if err != nil {
			return err
		}
	}
	f := r.File
	if !f.Next() {
		if f.Err() != nil {
			return f.Err()
		}
		if r.requireEOF {
			return cmp.Or(f.CheckEnd(), io.EOF)
		}
		return io.EOF
	}
	e := f.Entry()
	if err := database.CheckNumber(e.Database, cmp.Or(r.Databases, database.Max)); err != nil {
		return fmt.Errorf("at byte %d: key %.64q: %w", e.Offset, e.Key, err)
	}
	r.key = database.AppendKey(r.key[:0], e.Database, e.Key)
	*out = Record{Key: r.key, ExpireAt: e.ExpireAt, Offset: e.Offset, hasDatabase: true}
	if f.IsString() {
		out.Value, err = f.Text()
		return err
	}
	// Any other type is passed on without being decoded. Appending the RDB version and a checksum
	// turns its raw bytes into a DUMP payload.
	r.value = rdb.Seal(append(r.value[:0], e.Raw...), uint16(f.Header().FormatVersion))
	out.Value = r.value
	out.Typed = true
	return nil
}

// rdbWriter writes a snapshot file for Redis or Valkey.
type rdbWriter struct{ w *rdb.Writer }

func (w rdbWriter) Write(r *Record) error {
	payload := r.Value
	if !r.Typed {
		payload = rdb.Dump(&rdb.Value{Text: r.Value})
	}
	db, key := database.Split(r.Key)
	return w.w.Add(db, key, r.ExpireAt, payload)
}

// AddMetadata writes meta to the output if the format supports metadata, and reports whether it
// does.
func (o *Output) AddMetadata(meta *metadata.Set) (stored bool, err error) {
	w, ok := o.Writer.(rdbWriter)
	if !ok {
		return false, nil
	}
	return true, meta.WriteRDB(w.w)
}

// Snapshot returns the writer of the output if it is a snapshot file, and nil otherwise.
func (o *Output) Snapshot() *rdb.Writer {
	w, _ := o.Writer.(rdbWriter)
	return w.w
}

// Flush finishes the snapshot. No records may be written afterward.
func (w rdbWriter) Flush() error { return w.w.Close() }
