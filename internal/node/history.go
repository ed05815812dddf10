package node

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/recorder"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// The history of committed changes. Package recorder keeps it, and this file connects that with the node.

// openHistory starts to record, before the log is replayed.
func (n *Node) openHistory() (err error) {
	if n.opts.History == 0 {
		return recorder.Discard(n.fs, n.dir.ChangeLogDir())
	}
	r, err := recorder.Open(recorder.Options{
		FS:          n.fs,
		Dir:         n.dir.ChangeLogDir(),
		Keep:        n.opts.History,
		DiskPercent: n.opts.HistoryDiskPercent,
		FileBytes:   n.opts.HistoryFileBytes,
		Reserved:    n.snapshots.reservedFromHistory,
		SnapshotDir: n.dir.SnapshotDir(),
		Describe:    n.describeBase,
		Removed: func(number int) bool {
			return number >= len(n.partitions) || n.partitions[number].Mode() == partition.ModeAbsent
		},
		Created: n.dir.Manifest.Created.UnixMilli(),
		Now:     n.Now,
		SyncLog: func(ctx context.Context) error { return n.log.Sync(ctx) },
		Logger:  n.logger,
	})
	if err != nil {
		return err
	}
	n.recorder.Store(r)
	n.SetRecorder(r)
	return nil
}

// endHistoryRecovery starts the recorder's goroutines. First it drops the records of entries that a single node's
// log no longer has. The files of a Raft replica may be ahead of it, because they have only committed entries.
func (n *Node) endHistoryRecovery() (err error) {
	r := n.recorder.Load()
	if r == nil {
		return nil
	}
	for _, p := range n.Present() {
		// Also an empty partition has a history. But a node that has joined begins without replicas.
		if n.dir.Joined.IsZero() {
			p.Track()
		}
		if _, raft := n.recovered[partition.GroupID(p.Number)].Raft(); !raft && !n.dir.Clustered() {
			err = errors.Join(err, p.Track().Rewind(p.Group().State().Index))
		}
	}
	r.EndRecovery()
	n.wg.Go(func() { r.Run(n.snapshots.ctx) })
	return err
}

// reservedFromHistory returns the bytes of the free space that the history must not count on.
func (s *snapshotter) reservedFromHistory() int64 {
	return s.reservedBytes(int64(s.files.log.Stats().RecordBytes))
}

// makeRoomFor lets the history give way to a snapshot of p. To keep that space free all the time would
// cost undo a step.
func (f *snapshotFiles) makeRoomFor(p *partition.Partition) {
	if r := f.recorder.Load(); r != nil && f.log != nil {
		r.Expect(min(p.Table.Stats().Bytes, f.imageBytes(int64(f.log.Stats().RecordBytes))))
	}
}

// TooOld reports whether clients must no longer get a change with this log time: see the setting
// history. Watches also work without a history, so they always get the last minute.
func (n *Node) TooOld(logTime int64) bool {
	return logTime < n.Now()-max(n.opts.History, time.Minute).Milliseconds()
}

// Changes are changes of a watched key or prefix.
type Changes = statemachine.Changes

// Changes returns the changes of a watched key or prefix after a place in p, up to about most
// bytes. It returns false if this replica does not have all changes since then. They may not be
// safe in the log yet: see Partition.Latest. An entry with command.AppendWatch begins a watch.
func (n *Node) Changes(p *partition.Partition, key string, prefix bool, from wire.WatchPosition, most int) (c Changes, ok bool) {
	p.Locked(func(g *statemachine.Group) { c, ok = g.Changes(key, prefix, from, most) })
	if len(c.Bodies) > 0 && n.TooOld(c.Time) {
		return Changes{}, false
	}
	return c, ok
}
