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

// Log is the change log of a node. Set its exported fields before use. It records nothing before Open. Its
// methods are safe for concurrent use.
type Log struct {
	FS         vfs.FS
	Dir        *datadir.Dir // nil: the node has no disk
	Partitions *partition.Set
	Meta       *metagroup.Replica // has the settings of the archive
	Snapshots  *snapshots.Store

	// See recorder.Options. With a Keep of 0, nothing is recorded.
	Keep        time.Duration
	DiskPercent int
	FileBytes   int64
	BufferBytes int64

	VersionOffset func() wire.VersionOffset
	Logger        *slog.Logger

	wal      *wal.Log // set by EndRecovery
	recorder atomic.Pointer[recorder.Recorder]
}

// Open makes the partitions record their entries. If nothing is to be recorded, it deletes the files of an earlier
// run.
func (l *Log) Open() error {
	if l.Keep == 0 {
		return recorder.Discard(l.FS, l.Dir.ChangeLogDir())
	}
	all := l.Partitions.Partitions()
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
			return base, g.OldestCopy(), nil
		},
		Removed: func(number int) bool { return number >= len(all) || all[number].Mode() == partition.ModeAbsent },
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

// EndRecovery passes the recovered log. It drops the records of entries that the log of a standalone partition no
// longer has, for example after a repair. The records of a Raft replica may stay ahead of its log, because they are
// of committed entries. isRaft reports whether recovery has found a Raft replica of a group.
func (l *Log) EndRecovery(log *wal.Log, isRaft func(group uint32) bool) (err error) {
	l.wal = log
	r := l.Recorder()
	if r == nil {
		return nil
	}
	for _, p := range l.Partitions.Present() {
		// An empty partition has a change log too. But a node that has joined starts without replicas.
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

// Recorder returns nil before Open, and if the node records nothing.
func (l *Log) Recorder() *recorder.Recorder { return l.recorder.Load() }

// describe returns a snapshot as a base snapshot, and the replicated state in it.
func (l *Log) describe(m snapshot.Meta) (base changelog.BaseSnapshot, g *statemachine.Group, err error) {
	if m.Cluster != l.Dir.Cluster {
		return base, nil, snapshot.ErrForeign
	}
	if g, err = partition.RestoreGroup(l.Partitions.Commands, m); err != nil {
		return base, nil, err
	}
	// m.Timestamp would be wrong: it stops while a transaction is pending, but writes to other keys continue.
	base.Time = g.Timestamp()
	base.Holder = l.Holder()
	base.Cursor = changelog.Cursor{Partition: int(m.Group) - 1, Index: m.Index, Passed: changelog.BatchID(g.Passed())}
	base.Timeline = g.Lineage().At(m.Index)
	for _, split := range g.Splits() {
		base.Children = append(base.Children, split.Into)
	}
	return base, g, nil
}

// Holder identifies this node in a base snapshot. The files of two nodes differ, even at the same index.
func (l *Log) Holder() uint32 { return binary.BigEndian.Uint32(l.Dir.Node[:]) }

// Inventory returns the base snapshots and the ranges of records that this node has for a restore.
func (l *Log) Inventory() (changelog.Inventory, error) {
	r := l.Recorder()
	if r == nil {
		return changelog.Inventory{}, partition.ErrNoChangeLog
	}
	all := r.Inventory()
	all.ClusterID = l.Dir.Cluster.String()
	all.Roots = l.Dir.Partitions
	all.VersionOffset = l.VersionOffset()
	return all, nil
}

// ReadBaseSnapshot reads a base snapshot from an offset into buffer, and returns the bytes and its size. The error is
// os.ErrNotExist if this node does not have the file.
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

// TooOld reports whether clients must no longer get a change with this log time: see the setting history. Watches
// also work without a change log, so they always get the last minute.
func (l *Log) TooOld(logTime int64) bool {
	return logTime < l.Partitions.Now()-max(l.Keep, time.Minute).Milliseconds()
}

// Watched returns the changes of a watched key or prefix after a position in p, up to about most bytes. It returns
// false if this replica does not have all changes since then, or if they are too old. They may not be safe in the log
// yet: see Partition.Latest. An entry with command.AppendWatch starts a watch.
func (l *Log) Watched(
	p *partition.Partition, key string, prefix bool, from wire.WatchPosition, most int,
) (c statemachine.Changes, ok bool) {
	p.Locked(func(g *statemachine.Group) { c, ok = g.Changes(key, prefix, from, most) })
	if len(c.Bodies) > 0 && l.TooOld(c.Time) {
		return statemachine.Changes{}, false
	}
	return c, ok
}

// NoteFlush records the user and the client address of a flush or a swap, so that undo can show who asked for it.
// It does not block.
func (l *Log) NoteFlush(name, user, client string) {
	l.Recorder().NoteRequest(changelog.Request{Time: l.Partitions.Now(), Command: name, User: user, Client: client})
}

// Stats returns nil if the node records nothing.
func (l *Log) Stats() *stats.ChangeLog {
	r := l.Recorder()
	if r == nil {
		return nil
	}
	st := r.Stats()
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
