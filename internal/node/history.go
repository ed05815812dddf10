package node

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/recorder"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// The history of committed changes. Package recorder keeps it, and this file connects that with the node.

// ErrNoHistory is the error of a node that records no history. Never change it.
var ErrNoHistory = wire.NewError(wire.Unsupported,
	"this node keeps no history: it needs a data directory, and a setting history other than 0")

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
		Removed: func(partition int) bool {
			return partition >= len(n.partitions) || n.partitions[partition].mode.Load() == modeAbsent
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
	for _, p := range n.partitions {
		p.recorder = r
	}
	return nil
}

// endHistoryRecovery starts the recorder's goroutines. First it drops the records of entries that a single node's
// log no longer has. The files of a Raft replica may be ahead of it, because they have only committed entries.
func (n *Node) endHistoryRecovery() (err error) {
	r := n.recorder.Load()
	if r == nil {
		return nil
	}
	for _, p := range n.present() {
		// Also an empty partition has a history. But a node that has joined begins without replicas.
		if n.dir.Joined.IsZero() {
			p.track()
		}
		if _, raft := n.recovered[groupID(p.Number)].Raft(); !raft && !n.dir.Clustered() {
			err = errors.Join(err, p.track().Rewind(p.group.State().Index))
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
func (f *snapshotFiles) makeRoomFor(p *Partition) {
	if r := f.recorder.Load(); r != nil && f.log != nil {
		r.Expect(min(p.Table.Stats().Bytes, f.imageBytes(int64(f.log.Stats().RecordBytes))))
	}
}

// TooOld reports whether clients must no longer get a change with this log time: see the setting
// history. Watches also work without a history, so they always get the last minute.
func (n *Node) TooOld(logTime int64) bool {
	return logTime < n.Now()-max(n.opts.History, time.Minute).Milliseconds()
}

// track returns the partition's history; nil: the node records none.
func (p *Partition) track() *recorder.Track {
	t := p.history.Load()
	if t == nil && p.recorder != nil {
		t = p.recorder.Track(p.Number)
		p.history.Store(t)
	}
	return t
}

// applyAndRecord is statemachine.Group.Apply. p.mu is held, or no other goroutine uses p.
func (p *Partition) applyAndRecord(index, term uint64, entry []byte, sink command.Sink) error {
	e := &recorder.Entry{Index: index, Term: term, Payload: entry, Joined: p.joined}
	p.joined = nil
	return p.track().Apply(p.group, p.Table, e, sink)
}

// advance is statemachine.Group.Advance. p.mu is held, or no other goroutine uses p.
func (p *Partition) advance(index, term uint64, conf *raftgroup.Configuration) {
	p.group.Advance(index, term, conf)
	p.track().Advance(p.group)
}

// join links the records of a single node's write to several partitions. These are locked and prepared.
func join(parts []Part) {
	if len(parts) < 2 {
		return
	}
	first := parts[0].Partition
	first.members = first.members[:0]
	for i := range parts {
		p := parts[i].Partition
		first.members = append(first.members, changelog.Member{Partition: p.Number, Index: p.rec.Index})
	}
	for i := range parts {
		parts[i].Partition.joined = first.members
	}
}

// History returns the history of this node's replica, also of one that was removed, and the place that the
// replica has reached. Records may not be safe in the log yet: see Latest. It waits for an entry that is being
// applied. The error is ErrNoHistory.
func (p *Partition) History() (t *recorder.Track, end changelog.End, err error) {
	if t = p.track(); t == nil {
		return nil, end, ErrNoHistory
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	end.Cursor = changelog.Cursor{
		Partition: p.Number, Index: p.group.State().Index, Passed: changelog.BatchID(p.group.Passed()),
	}
	end.Lineage = p.lineage()
	end.Timeline = end.Lineage.At(end.Index)
	for _, r := range p.group.SplitRecords() {
		end.Children = append(end.Children, changelog.Cursor{Partition: r.Split.Into, Index: r.Index})
	}
	t.Reach(end.Index)
	return t, end, nil
}

// Lineage returns the timelines of the log: see changelog.End.
func (p *Partition) Lineage() changelog.Lineage {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lineage()
}

// lineage returns the timelines of the log. On a restarted single node it includes the one that the next write
// will begin, because a position beyond the end of the log is from another one. p.mu is held.
func (p *Partition) lineage() changelog.Lineage {
	if p.mode.Load() != modeSolo || !p.solo.needsTimeline(p) {
		return p.group.Lineage()
	}
	return p.group.Lineage().With(changelog.Branch{Timeline: p.solo.timeline, From: p.group.Last() + 1})
}

// ReadHistory is recorder.Track.Read with what the replica knows without files. So there is no gap unless a change
// is missing. The page has a lineage, unless it ends after the replica's last entry.
func (p *Partition) ReadHistory(after uint64) (page changelog.Page, atEnd bool, err error) {
	track, _, err := p.History()
	if err != nil {
		return page, false, err
	}
	page, atEnd, err = track.Read(after)
	p.mu.Lock()
	defer p.mu.Unlock()
	g := p.group
	applied := g.State().Index
	if err != nil {
		if g.Changed() > after || applied <= after {
			return page, false, err
		}
		page.Last, atEnd = applied, true
	}
	if page.Last >= applied && len(page.Records) == 0 {
		page.Passed = changelog.BatchID(g.Passed())
	}
	for _, split := range g.SplitRecords() {
		if after < split.Index && split.Index <= page.Last &&
			(len(page.Records) == 0 || split.Index < page.Records[0].Index) { // its file is gone
			page.Last, atEnd = split.Index, false
			page.Records = []changelog.Record{split}
		}
	}
	if page.Last <= applied || page.Last == after {
		page.Lineage = p.lineage().Between(after, page.Last)
	}
	return page, atEnd, nil
}
