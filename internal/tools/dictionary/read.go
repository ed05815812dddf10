package dictionary

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
)

// ErrCorrupt is matched by the error for a corrupt backup or snapshot file.
var ErrCorrupt = snapshot.ErrCorrupt

// ReadCluster adds all entries of a running node or cluster. It needs the permissions for a backup.
func (s *Sample) ReadCluster(ctx context.Context, db backup.Cluster) error {
	return backup.ScanParts(ctx, db, s.sink(ctx))
}

// ReadBackup adds all entries of a backup.
func (s *Sample) ReadBackup(ctx context.Context, b *backup.Backup) error {
	return b.Load(ctx, 1, func() snapshot.Sink { return s.sink(ctx) }, func(int64) {})
}

// ReadSnapshot adds all entries of a snapshot file, which may have any name.
func (s *Sample) ReadSnapshot(ctx context.Context, fs vfs.FS, path string) error {
	file, err := fs.Open(path)
	if err != nil {
		return err
	}
	_, err = snapshot.LoadFile(file, func(snapshot.Meta) (snapshot.Sink, error) { return s.sink(ctx), nil })
	return err
}

// BytesRead returns the size of the keys and values read so far. It may be called from any goroutine.
func (s *Sample) BytesRead() int64 { return s.bytesRead.Load() }

func (s *Sample) sink(ctx context.Context) snapshot.Sink {
	return snapshot.Each(func(e *store.Entry) error {
		s.add(e)
		s.bytesRead.Add(int64(len(e.Key) + len(e.Value)))
		return ctx.Err()
	})
}
