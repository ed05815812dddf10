package backup

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// ErrInterrupted means that Scan has passed on only a part of the entries.
var ErrInterrupted = errors.New("a leader has changed during the transfer: begin again")

// Scan passes each entry that the cluster has at one moment to each, and stores nothing. The manifest
// has the log index of each partition at that moment, and the function libraries. Errors: those of
// each and of the cluster, ErrInterrupted, ErrSplit.
func Scan(ctx context.Context, db Cluster, o Options, each func(Entry) error) (*Manifest, error) {
	t := newTaker(db, nil, o)
	passed := false
	return t.withoutFolder(ctx, func(ctx context.Context, partition int) (*File, error) {
		f, err := t.scan(ctx, partition, func(e Entry) error {
			passed = true
			return each(e)
		})
		if passed && errors.Is(err, errGone) {
			return nil, ErrInterrupted
		}
		return f, err
	})
}

// scan reads the file of a partition where it is.
func (t *taker) scan(ctx context.Context, partition int, each func(Entry) error) (*File, error) {
	in := &remoteFile{ctx: ctx, reception: reception{t: t, partition: partition}}
	in.piece.Token = t.m.Token
	if err := in.fetch(0); err != nil {
		return nil, err
	}
	f := &File{Partition: partition, Name: fileName(partition), Index: in.piece.Index,
		Entries: in.piece.Entries, Bytes: int64(in.piece.Size)}
	if err := walk(ctx, in, t.m, f, each); err != nil {
		return nil, err
	}
	_, _ = in.ask(ctx, wire.BackupEnd) // optional: the node would close the backup after a timeout
	return f, nil
}

// remoteFile is the file of a partition on its leader. It keeps the last piece, which begins at off.
type remoteFile struct {
	reception
	ctx context.Context
}

var _ snapshot.File = (*remoteFile)(nil)

func (f *remoteFile) Name() string         { return fileName(f.partition) }
func (f *remoteFile) Size() (int64, error) { return int64(f.piece.Size), nil }
func (f *remoteFile) Close() error         { return nil }

func (f *remoteFile) ReadAt(p []byte, offset int64) (n int, err error) {
	for n < len(p) {
		at := offset + int64(n)
		if at >= int64(f.piece.Size) {
			return n, io.EOF
		}
		if at < f.off || at >= f.off+int64(len(f.piece.Data)) {
			if err := f.fetch(at); err != nil {
				return n, err
			}
		}
		n += copy(p[n:], f.piece.Data[at-f.off:])
	}
	return n, nil
}

func (f *remoteFile) fetch(offset int64) error {
	f.off, f.piece.Data = offset, nil
	piece, err := f.ask(f.ctx, 0)
	if err != nil {
		return err
	}
	if len(piece.Data) == 0 {
		return fmt.Errorf("the node stopped after %d of %d bytes", offset, piece.Size)
	}
	f.piece = piece
	return nil
}

// WriteRDB writes the cluster at one moment as a snapshot file of Redis. Without entries, the file has
// only the function libraries. After an error, out has nothing or a file without its end.
func WriteRDB(ctx context.Context, db Cluster, out io.Writer, entries bool) error {
	w := rdb.NewWriter(out)
	w.TrustKeys()
	t := newTaker(db, nil, Options{})
	t.m = &Manifest{}
	var err error
	if entries {
		t.m, err = Scan(ctx, db, t.o, func(e Entry) error {
			if !e.Typed {
				e.Value = rdb.Dump(&rdb.Value{Text: e.Value})
			}
			number, key := database.Split(e.Key)
			return w.Add(number, key, e.ExpireAt, e.Value)
		})
	} else {
		err = t.addFunctions(ctx)
	}
	if err == nil && t.m.Functions != nil {
		err = w.AddLibraries(t.m.Functions)
	}
	if err != nil {
		return err
	}
	return w.Close()
}
