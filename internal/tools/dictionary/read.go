package dictionary

import (
	"context"
	"errors"
	"strings"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file fills a Sample from the supported sources: a running cluster, a backup, or a single
// snapshot file.

// ErrCorrupt is returned, possibly wrapped, when a backup or snapshot file is corrupt.
var ErrCorrupt = snapshot.ErrCorrupt

// ReadCluster adds all entries from a running node or cluster. The client must have permission to
// take a backup.
func (s *Sample) ReadCluster(ctx context.Context, db *client.Client) error {
	err := backup.ScanParts(ctx, db, s.sink(ctx))
	if errors.Is(err, client.ErrUnsupported) && strings.Contains(err.Error(), wire.InMemoryNodeText) {
		// The user is allowed to take a backup, but an in-memory node has no disk on which to stage
		// one this large. Scan the keys instead.
		s.reset()
		return s.scanKeys(ctx, db)
	}
	return err
}

// scanKeys adds all entries by scanning the keyspace, using a scratch table to convert collections
// to their stored form. Unlike the other methods, it holds each collection in memory in its
// entirety.
func (s *Sample) scanKeys(ctx context.Context, db *client.Client) error {
	const batchBytes = 4 << 20
	table := store.New(store.Options{Stripes: 1})
	defer table.Close()
	// flush moves the scratch table's entries into the sample and empties the table.
	flush := func() (err error) {
		view := table.NewView()
		sink := s.sink(ctx)
		for batch := view.Next(make([]store.Entry, 0, 64)); len(batch) > 0 && err == nil; batch = view.Next(batch) {
			for i := range batch {
				batch[i].Load()
			}
			err = sink(batch)
		}
		view.Close()
		table.Clear()
		table.FreeGarbage()
		return err
	}
	importer := command.NewImporter(types.Table(), clusterversion.Newest)
	var restorer rdb.Restorer
	for e, err := range loader.Entries(ctx, db, client.WithAllDatabases()) {
		value := &rdb.Value{Type: rdb.String, Text: e.Value}
		if err == nil && e.Typed {
			value, err = restorer.Restore(e.Value)
		}
		if err == nil {
			key := []byte(e.Key)
			// A key without an expiration has the zero time, whose negative UnixMilli must become 0.
			meta := store.Meta{Version: e.Version, ExpireAt: max(e.ExpiresAt.UnixMilli(), 0)}
			err = importer.Store(table, table.Hash(key), key, value, meta, 0)
		}
		if errors.Is(err, command.ErrDuplicateKey) { // a scan may return a key more than once
			continue
		}
		if err == nil && table.Bytes() > batchBytes {
			err = flush()
		}
		if err != nil {
			return err
		}
	}
	return flush()
}

// ReadBackup adds all entries from a backup.
func (s *Sample) ReadBackup(ctx context.Context, b *backup.Backup) error {
	// Load with a single worker, because a Sample is not safe for concurrent use. The last argument
	// ignores progress reports.
	return b.Load(ctx, 1, func() snapshot.Sink { return s.sink(ctx) }, func(int64) {})
}

// ReadSnapshot adds all entries from the snapshot file at path, regardless of the file's name.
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

// sink returns a callback that adds snapshot entries to s until ctx is canceled.
func (s *Sample) sink(ctx context.Context) snapshot.Sink {
	return snapshot.Each(func(e *store.Entry) error {
		s.add(e)
		s.bytesRead.Add(int64(len(e.Key) + len(e.Value)))
		return ctx.Err()
	})
}
