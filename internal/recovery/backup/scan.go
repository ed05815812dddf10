package backup

import (
	"context"
	"errors"

	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/metadata"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// ErrInterrupted is returned if Scan lost its snapshots after it had already delivered some
// entries.
var ErrInterrupted = errors.New("a leader changed during the transfer: try again")

// Scan calls fn for every entry in a consistent snapshot of the cluster, without storing a backup.
// Each partition's leader holds a snapshot of the same point in time, and Scan streams them one
// after another. The returned manifest contains the function libraries, and the position in the
// change feed (the stream of the cluster's writes) at which the writes after the snapshot begin.
//
// Scan returns any error from fn or from the cluster. If a leader changes after entries have been
// delivered, it returns ErrInterrupted.
func Scan(ctx context.Context, db Cluster, o Options, fn func(Entry) error) (*Manifest, error) {
	t := newTaker(db, nil, o)
	// The server's time is read before the snapshot, so a key that was alive in it is never skipped.
	offer, _ := nodeclient.Of(db).Offer()
	delivered := false
	return t.scanAll(ctx, &delivered, func(ctx context.Context, in snapshot.File, f *File) error {
		return walk(ctx, in, t.m, f, func(e Entry) error {
			if o.SkipExpired && e.ExpireAt != 0 && e.ExpireAt <= int64(offer.ClockMs) {
				return nil
			}
			delivered = true
			e.Version = t.m.VersionOffset.Version(e.Version) // as clients see it
			return fn(e)
		})
	})
}

// ScanParts is like Scan, but delivers entries in the form that store.Table.Load expects. Large
// collections arrive in parts and are never held in memory as a whole.
func ScanParts(ctx context.Context, db Cluster, sink snapshot.Sink) error {
	t := newTaker(db, nil, Options{})
	delivered := false
	_, err := t.scanAll(ctx, &delivered, func(ctx context.Context, in snapshot.File, f *File) error {
		return loadFile(ctx, in, t.m, f, func(entries []store.Entry) error {
			delivered = true
			return sink(entries)
		})
	})
	return err
}

// A readFile function consumes the open file in, which f describes, and closes it.
type readFile func(ctx context.Context, in snapshot.File, f *File) error

// scanAll calls read for the file of every partition. If a leader loses its snapshot, scanAll
// starts over with new snapshots. That would deliver entries twice once read has set *delivered, so
// it then returns ErrInterrupted instead.
func (t *taker) scanAll(ctx context.Context, delivered *bool, read readFile) (*Manifest, error) {
	return t.withoutFolder(ctx, func(ctx context.Context, partition int) (*File, error) {
		f, err := t.scan(ctx, partition, read)
		if *delivered && errors.Is(err, errSnapshotGone) {
			return nil, ErrInterrupted
		}
		return f, err
	})
}

// scan calls read with a file that fetches the partition's snapshot from its leader on demand.
func (t *taker) scan(ctx context.Context, partition int, read readFile) (*File, error) {
	r := t.newDownload(partition)
	in, err := OpenPieces(fileName(partition), func(offset int64) ([]byte, int64, error) {
		r.off = offset
		piece, err := r.request(ctx, 0)
		if err == nil {
			r.piece = piece
		}
		return piece.Data, int64(piece.Size), err
	})
	if err != nil {
		return nil, err
	}
	// The first piece has arrived, so the leader has announced the file's size, log index and entry
	// count. read checks the file's header against them.
	f := r.announced()
	if err := read(ctx, in, f); err != nil {
		return nil, err
	}
	_, _ = r.request(ctx, wire.BackupEnd) // best effort; the snapshot would expire anyway
	return f, nil
}

// WriteRDB writes a consistent snapshot of the cluster to w in Redis's RDB format. If entries is
// false, the file contains only the function libraries. After an error, the output is either empty
// or missing its end marker.
func WriteRDB(ctx context.Context, db Cluster, w *rdb.Writer, entries bool) error {
	t := newTaker(db, nil, Options{})
	var meta metadata.Set
	var err error
	if entries {
		delivered := false
		t.m, err = t.scanAll(ctx, &delivered, func(ctx context.Context, in snapshot.File, f *File) error {
			return convert(ctx, in, w, &meta, func(s *snapshot.Meta) error {
				delivered = delivered || s.Entries > 0
				return checkMeta(in.Name(), s, t.m, f)
			})
		})
		if err == nil {
			meta.Versions = t.m.Versions()
		}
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
