package changes

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/recorder"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Log is a node's change log: the recent history of the changes to each partition, which serves the
// change feed, undo and restores. The history consists of base snapshots and the change records
// that follow them. Package recorder writes the files, and Log connects it to the rest of the node.
//
// Set the exported fields before use. A Log records nothing until Open is called. Its methods are
// safe for concurrent use.
type Log struct {
	FS         vfs.FS
	Dir        *datadir.Dir // nil if the node has no disk
	Partitions *partition.Set
	Meta       *metagroup.Replica // source of the archive settings
	Snapshots  *snapshots.Store

	// These fields are passed to recorder.Options. If Keep is 0, nothing is recorded.
	Keep        time.Duration
	DiskPercent int
	FileBytes   int64
	BufferBytes int64

	VersionOffset func() wire.VersionOffset
	Logger        *slog.Logger

	wal      *wal.Log // set by EndRecovery
	recorder atomic.Pointer[recorder.Recorder]
}

// Open opens the recorder and attaches it to the partitions, which then record the entries that
// they apply. If Keep is 0, it instead deletes any change log files from an earlier run.
func (l *Log) Open() error {
	if l.Keep == 0 {
		return recorder.Discard(l.FS, l.Dir.ChangeLogDir())
	}
	partitions := l.Partitions.Partitions()
	r, err := recorder.Open(recorder.Options{
		FS:          l.FS,
		Dir:         l.Dir.ChangeLogDir(),
		Keep:        l.Keep,
		DiskPercent: l.DiskPercent,
		FileBytes:   l.FileBytes,
		BufferBytes: l.BufferBytes,
		Reserved:    l.Snapshots.ReservedBytes,
		SnapshotDir: l.Dir.SnapshotDir(),
		Describe: func(m snapshot.Meta) (changelog.BaseSnapshot, int64, error) {
			base, g, err := l.describe(m)
			if err != nil {
				return base, 0, err
			}
			// Besides its keys, a snapshot stores replies for retried requests and recent changes
			// for watches. Either can contain a copy of a value that has since been deleted.
			// OldestCopy is the log time (the timestamp of the log entry) of the oldest such copy.
			return base, g.OldestCopy(), nil
		},
		Removed: func(number int) bool {
			return number >= len(partitions) || partitions[number].Mode() == partition.ModeAbsent
		},
		Created: l.Dir.Manifest.Created.UnixMilli(),
		Now:     l.Partitions.Now,
		Ago:     l.Partitions.Clock.Ago,
		SyncLog: func(ctx context.Context) error { return l.wal.Sync(ctx) },
		Logger:  l.Logger,
	})
	if err != nil {
		return err
	}
	l.recorder.Store(r)
	l.Partitions.Recorder = r
	return nil
}

// EndRecovery must be called with the write-ahead log once it has been replayed. isRaft reports
// whether recovery found a Raft replica of a group.
//
// For a standalone partition, which runs without Raft, EndRecovery discards the change records of
// entries that are no longer in the write-ahead log, for example after a repair. The records of a
// Raft replica may stay ahead of its log, because they describe committed entries.
func (l *Log) EndRecovery(log *wal.Log, isRaft func(group uint32) bool) (err error) {
	l.wal = log
	r := l.Recorder()
	if r == nil {
		return nil
	}
	for _, p := range l.Partitions.Present() {
		// Track starts a partition's change log, which even an empty partition needs. Skip this on
		// a node that joined a cluster, because such a node starts without replicas.
		if l.Dir.Joined.IsZero() {
			p.Track()
		}
		if !isRaft(partition.GroupID(p.Number)) && !l.Dir.HadPeers() {
			err = errors.Join(err, p.Track().Rewind(p.State().Index))
		}
	}
	r.EndRecovery()
	return err
}

// Recorder returns the recorder. It returns nil before Open, or if the change log is disabled.
func (l *Log) Recorder() *recorder.Recorder { return l.recorder.Load() }

// describe converts a snapshot's header to a base snapshot description. It also returns the
// replicated state that it decoded from the header.
func (l *Log) describe(m snapshot.Meta) (base changelog.BaseSnapshot, g *statemachine.Group, err error) {
	if m.Cluster != l.Dir.Cluster {
		return base, nil, snapshot.ErrForeign
	}
	if g, err = partition.RestoreGroup(l.Partitions.Commands, m); err != nil {
		return base, nil, err
	}
	// Do not use m.Timestamp. It stops advancing while a transaction is prepared, although writes
	// to other keys continue.
	base.Time = g.Timestamp()
	base.Holder = l.Holder()
	// Partition p is group p+1. Passed is a transaction ID that separates the transactions in the
	// snapshot from all later ones.
	base.Cursor = changelog.Cursor{Partition: int(m.Group) - 1, Index: m.Index, Passed: changelog.BatchID(g.Passed())}
	base.Timeline = g.Timelines().At(m.Index)
	for _, split := range g.Splits() {
		base.Children = append(base.Children, split.Into)
	}
	return base, g, nil
}

// Holder returns the number that identifies this node in a base snapshot description. It is needed
// because the snapshot files of two nodes differ even at the same index.
func (l *Log) Holder() uint32 { return binary.BigEndian.Uint32(l.Dir.Node[:]) }

// Inventory returns the base snapshots and record ranges that this node can supply for a restore.
func (l *Log) Inventory() (changelog.Inventory, error) {
	r := l.Recorder()
	if r == nil {
		return changelog.Inventory{}, partition.ErrNoChangeLog
	}
	inv := r.Inventory()
	inv.ClusterID = l.Dir.Cluster.String()
	// Roots is the number of partitions before any split.
	inv.Roots = l.Dir.Partitions
	inv.VersionOffset = l.VersionOffset()
	return inv, nil
}

// ReadBaseSnapshot reads part of a base snapshot into buffer, starting at offset. It returns the
// bytes read and the total size of the file, or os.ErrNotExist if this node does not have the file.
func (l *Log) ReadBaseSnapshot(
	b changelog.BaseSnapshot, offset int64, buffer []byte,
) (data []byte, size int64, err error) {
	r := l.Recorder()
	if r == nil || b.Holder != l.Holder() {
		return nil, 0, os.ErrNotExist
	}
	read, size, err := r.ReadBaseSnapshot(b.Partition, b.Index, buffer, offset)
	return buffer[:read], size, err
}

// TooOld reports whether a change with the given log time is older than the "history" setting
// allows, and must therefore not be sent to clients. The last minute is always allowed, because
// watches must also work without a change log.
func (l *Log) TooOld(logTime int64) bool {
	return logTime < l.Partitions.Now()-max(l.Keep, time.Minute).Milliseconds()
}

// Watched serves a watch, a client's subscription to the changes of a key or prefix. It returns the
// changes in p after the position from, up to about maxBytes. It returns false if this replica does
// not have all changes since that position, or if they are too old. The changes may not be durable
// yet (see Partition.Latest). A watch is started by a log entry built with command.AppendWatch.
func (l *Log) Watched(
	p *partition.Partition, key string, prefix bool, from wire.WatchPosition, maxBytes int,
) (c statemachine.Changes, ok bool) {
	p.Locked(func(g *statemachine.Group) { c, ok = g.Changes(key, prefix, from, maxBytes) })
	if len(c.Bodies) > 0 && l.TooOld(c.Time) {
		return statemachine.Changes{}, false
	}
	return c, ok
}

// RecordFlush records the user and client address that requested a database flush or swap, so that
// undo can show who issued it. It does not block.
func (l *Log) RecordFlush(name, user, client string) {
	l.Recorder().RecordRequest(changelog.Request{Time: l.Partitions.Now(), Command: name, User: user, Client: client})
}

// Stats returns the change log's statistics, or nil if the change log is disabled.
func (l *Log) Stats() *stats.ChangeLog {
	r := l.Recorder()
	if r == nil {
		return nil
	}
	st := r.Stats()
	// The history is complete only from the latest time at which any local replica's history
	// starts.
	var since int64
	newest := changelog.NewestSpans(r.Spans())
	for _, p := range l.Partitions.Present() {
		if !l.Partitions.Reader.HasReplica(p) {
			continue
		}
		if span := newest[p.Number]; span.Since == changelog.NoBaseSnapshot {
			st.WithoutBaseSnapshot++
		} else {
			since = max(since, span.Since)
		}
	}
	if since != 0 {
		st.Since = time.UnixMilli(since)
	}
	return st
}
