package importer

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Source is the initial data for a new node. If File is set, it is a Redis or Valkey RDB file.
// Otherwise the remaining fields describe a backup.
type Source struct {
	File snapshot.File // closed by the import

	// Load reads the backup's files on up to workers goroutines. It passes the entries of each file
	// to a callback obtained from newSink, and reports the bytes that it has read to done.
	Load      func(ctx context.Context, workers int, newSink func() snapshot.Sink, done func(bytes int64)) error
	Entries   uint64 // estimated number of entries
	Bytes     int64
	Libraries [][]byte // source code of the function libraries
	Versions  wire.VersionMark

	// Users and Settings are for the new cluster's first state; Run does not use them. If Users is
	// empty, the node's own users apply. Settings omits the settings that keep their defaults, and is
	// nil if the source has none.
	Users    string
	Settings map[string]string
}

// entrySizes adds up the sizes of a backup's entries. A backup is restored completely or not at all,
// so once the data exceeds the limit, the remaining entries are only measured.
type entrySizes struct{ stored, skipped atomic.Int64 }

// readBackup loads the entries of a backup into the tables and returns the number of keys. The
// backup may be partitioned differently from the tables.
func (i *importRun) readBackup(ctx context.Context, src *Source) (keys int, err error) {
	i.Progress(0, src.Bytes)
	// Create the tables with space for the expected number of keys. That number comes from the
	// backup's manifest, which has not been verified yet, so cap it at the size in bytes to avoid a
	// huge allocation.
	i.presize(min(src.Entries, uint64(src.Bytes)))
	var done atomic.Int64
	var sizes entrySizes
	newSink := func() snapshot.Sink { return i.backupSink(&sizes) }
	err = src.Load(ctx, i.Workers, newSink, func(bytes int64) { i.Progress(done.Add(bytes), src.Bytes) })
	for _, t := range i.tables {
		keys += t.Len()
	}
	if err == nil && (i.Memory.Over() || sizes.skipped.Load() > 0) {
		// Assume that the skipped entries need as much memory per byte as the stored ones.
		perByte := float64(i.Memory.Data()) / float64(max(sizes.stored.Load(), 1))
		i.needs.discarded = int64(perByte * float64(sizes.skipped.Load()))
		err = i.shortageError()
	}
	return keys, err
}

// backupSink returns the callback that receives the entries of one backup file. It groups each
// block of entries by destination partition and loads them into the tables.
func (i *importRun) backupSink(sizes *entrySizes) snapshot.Sink {
	byPartition := make([][]store.Entry, len(i.tables))
	var nonEmpty []int
	return func(entries []store.Entry) (err error) {
		var size int64
		for e := range entries {
			size += int64(len(entries[e].Key) + len(entries[e].Value) + command.ElementOverhead)
		}
		if sizes.skipped.Load() > 0 || (i.Memory.Over() && sizes.stored.Load() > 0) {
			sizes.skipped.Add(size)
			return nil
		}
		sizes.stored.Add(size)
		for _, e := range entries {
			if err := cmp.Or(command.CheckKey(e.Key), database.CheckNumber(database.Of(e.Key), i.Databases)); err != nil {
				return fmt.Errorf("key %.64q: %w", e.Key, err)
			}
			p := int(i.Slots.Of(e.Key))
			if len(byPartition[p]) == 0 {
				nonEmpty = append(nonEmpty, p)
			}
			// The old versions refer to another cluster's log. All imported keys start at the same
			// log index.
			e.Version = Index
			byPartition[p] = append(byPartition[p], e)
		}
		for _, p := range nonEmpty {
			err = cmp.Or(err, i.tables[p].LoadAll(byPartition[p]))
			byPartition[p] = byPartition[p][:0]
		}
		nonEmpty = nonEmpty[:0]
		return cmp.Or(err, i.checkCapacity())
	}
}
