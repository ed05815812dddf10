package node

import (
	"cmp"
	"context"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// ImportSource is the first data of a new node: a snapshot file of Redis or Valkey, or else a backup.
type ImportSource struct {
	File snapshot.File // the node closes it

	Load      func(ctx context.Context, workers int, newSink func() snapshot.Sink, done func(bytes int64)) error
	Entries   uint64 // an estimate
	Bytes     int64
	Libraries [][]byte // source code
	// VersionOffset puts the versions of the new cluster above those of the old one.
	VersionOffset wire.VersionOffset
}

// readBackup stores the entries of a backup in the tables, whatever partitions the backup has.
func (i *importer) readBackup(ctx context.Context, from *ImportSource) (keys int, err error) {
	i.progress.total.Store(from.Bytes)
	i.presize(min(from.Entries, uint64(from.Bytes))) // the manifest is not verified yet
	i.libraries, i.versionOffset = from.Libraries, from.VersionOffset
	err = from.Load(ctx, i.workers, i.backupSink, func(bytes int64) { i.progress.done.Add(bytes) })
	for _, p := range i.partitions {
		keys += p.Table.Len()
	}
	return keys, err
}

// backupSink returns the sink for one file.
func (i *importer) backupSink() snapshot.Sink {
	sorted := make([][]store.Entry, len(i.partitions))
	var used []int
	return func(entries []store.Entry) (err error) {
		for _, e := range entries {
			if err := command.CheckKey(e.Key); err != nil {
				return fmt.Errorf("key %.64q: %w", e.Key, err)
			}
			p := int(i.slots.Of(e.Key))
			if len(sorted[p]) == 0 {
				used = append(used, p)
			}
			e.Version = importIndex
			sorted[p] = append(sorted[p], e)
		}
		for _, p := range used {
			err = cmp.Or(err, i.partitions[p].Table.LoadAll(sorted[p]))
			sorted[p] = sorted[p][:0]
		}
		used = used[:0]
		return cmp.Or(err, i.checkMemory())
	}
}

func (i *importer) checkMemory() error {
	if i.memory.Over() {
		return fmt.Errorf("the data needs more than memory-limit (%d bytes)", i.memory.Limit())
	}
	return nil
}
