package loader

import (
	"cmp"
	"fmt"
	"io"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/tools/metadata"
)

// RDBReader reads a snapshot file of Redis or Valkey.
type RDBReader struct {
	// File has the parts of the snapshot that are not keys, as far as it was read. It is nil before the first Read.
	File *rdb.Reader

	in    io.Reader
	key   []byte
	value []byte
	whole bool // nothing may follow the snapshot
}

// NewRDBReader returns a reader of the snapshot in in.
func NewRDBReader(in io.Reader) *RDBReader { return &RDBReader{in: in} }

// Read implements Reader.
func (r *RDBReader) Read(out *Record) (err error) {
	if r.File == nil {
		r.File, err = rdb.NewReader(r.in)
		if err != nil {
			return err
		}
	}
	f := r.File
	if !f.Next() {
		if f.Err() != nil {
			return f.Err()
		}
		if r.whole {
			return cmp.Or(f.CheckEnd(), io.EOF)
		}
		return io.EOF
	}
	if f.Database >= database.Count {
		return fmt.Errorf("at byte %d: key %.64q is in database %d, and VegaDB has the databases 0 to %d",
			f.Offset, f.Key, f.Database, database.Count-1)
	}
	r.key = database.AppendKey(r.key[:0], f.Database, f.Key)
	*out = Record{Key: r.key, ExpireAt: f.ExpireAt, Offset: f.Offset}
	if f.IsString() {
		out.Value, err = f.Text()
		return err
	}
	r.value = rdb.Seal(append(r.value[:0], f.Raw...), uint16(f.Version))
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

// AddMetadata writes the metadata if the format can store it, and reports whether it can.
func (o *Output) AddMetadata(meta *metadata.Set) (stored bool, err error) {
	w, ok := o.Writer.(rdbWriter)
	if !ok {
		return false, nil
	}
	return true, meta.WriteRDB(w.w)
}

// OldestRedis returns the first version of Redis that loads the output, if it is a snapshot that
// Redis 7.0 and Valkey refuse. Otherwise it returns "".
func (o *Output) OldestRedis() string {
	w, ok := o.Writer.(rdbWriter)
	if !ok {
		return ""
	}
	return w.w.OldestRedis()
}

func (w rdbWriter) Flush() error { return w.w.Close() }
