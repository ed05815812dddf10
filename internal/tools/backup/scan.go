package backup

import (
	"context"
	"errors"
	"io"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/tools/metadata"
)

// ErrInterrupted means that Scan has passed on only a part of the entries.
var ErrInterrupted = errors.New("a leader has changed during the transfer: begin again")

// Scan passes each entry that the cluster has at one moment to each, and stores nothing. The manifest
// has the position of that moment, and the function libraries. Errors: those of
// each and of the cluster, ErrInterrupted.
func Scan(ctx context.Context, db Cluster, o Options, each func(Entry) error) (*Manifest, error) {
	t := newTaker(db, nil, o)
	passed := false
	return t.scanAll(ctx, &passed, func(ctx context.Context, in snapshot.File, f *File) error {
		return walk(ctx, in, t.m, f, func(e Entry) error {
			passed = true
			return each(e)
		})
	})
}

// ScanParts is like Scan, but passes on entries in the form that store.Table.Load takes. It never holds a whole large
// collection in memory.
func ScanParts(ctx context.Context, db Cluster, sink snapshot.Sink) error {
	t := newTaker(db, nil, Options{})
	passed := false
	_, err := t.scanAll(ctx, &passed, func(ctx context.Context, in snapshot.File, f *File) error {
		return loadFile(ctx, in, t.m, f, func(entries []store.Entry) error {
			passed = true
			return sink(entries)
		})
	})
	return err
}

// readFile reads the file f of a backup, which is open as in, and closes it.
type readFile func(ctx context.Context, in snapshot.File, f *File) error

// scanAll reads the files of all partitions. It can start over until read has set *passed.
func (t *taker) scanAll(ctx context.Context, passed *bool, read readFile) (*Manifest, error) {
	return t.withoutFolder(ctx, func(ctx context.Context, partition int) (*File, error) {
		f, err := t.scan(ctx, partition, read)
		if *passed && errors.Is(err, errGone) {
			return nil, ErrInterrupted
		}
		return f, err
	})
}

// scan reads the file of a partition where it is.
func (t *taker) scan(ctx context.Context, partition int, read readFile) (*File, error) {
	r := t.newReception(partition)
	in, err := OpenPieces(fileName(partition), func(offset int64) ([]byte, int64, error) {
		r.off = offset
		piece, err := r.ask(ctx, 0)
		if err == nil {
			r.piece = piece
		}
		return piece.Data, int64(piece.Size), err
	})
	if err != nil {
		return nil, err
	}
	f := r.announced()
	if err := read(ctx, in, f); err != nil {
		return nil, err
	}
	_, _ = r.ask(ctx, wire.BackupEnd) // optional: the node would close the backup after a timeout
	return f, nil
}

// WriteRDB writes the cluster at one moment as a snapshot file of Redis. Without entries, the file has
// only the function libraries. After an error, out has nothing or a file without its end.
func WriteRDB(ctx context.Context, db Cluster, out io.Writer, entries bool) error {
	w := rdb.NewWriter(out)
	t := newTaker(db, nil, Options{})
	var meta metadata.Set
	var err error
	if entries {
		passed := false
		t.m, err = t.scanAll(ctx, &passed, func(ctx context.Context, in snapshot.File, f *File) error {
			return convert(ctx, in, w, &meta, func(s *snapshot.Meta) error {
				passed = passed || s.Entries > 0
				return checkMeta(in.Name(), s, t.m, f)
			})
		})
	} else {
		err = t.addFunctions(ctx)
	}
	if err == nil {
		meta.Libraries = t.m.LibrarySources()
		err = meta.WriteRDB(w)
	}
	if err != nil {
		return err
	}
	return w.Close()
}
