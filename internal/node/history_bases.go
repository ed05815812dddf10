package node

import (
	"cmp"
	"encoding/binary"
	"os"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// What a restore to an earlier moment needs of a node: see package undo.

// describeBase is recorder.Options.Describe.
func (n *Node) describeBase(m snapshot.Meta) (b changelog.BaseSnapshot, oldestCopy int64, err error) {
	g, err := n.groupOf(m)
	if err != nil {
		return b, 0, err
	}
	return n.baseOf(m, g), g.OldestCopy(), nil
}

// groupOf returns the state of the group in a snapshot.
func (n *Node) groupOf(m snapshot.Meta) (*statemachine.Group, error) {
	if m.Cluster != n.dir.Cluster {
		return nil, snapshot.ErrForeign
	}
	return partition.RestoreGroup(n.opts.Commands, m)
}

func (n *Node) baseOf(m snapshot.Meta, g *statemachine.Group) changelog.BaseSnapshot {
	// Not m.Timestamp: that stands still while a batch is pending, but writes to other keys go on.
	b := changelog.BaseSnapshot{Time: g.Stamp(), Holder: n.Holder()}
	b.Cursor = changelog.Cursor{Partition: int(m.Group) - 1, Index: m.Index, Passed: changelog.BatchID(g.Passed())}
	b.Timeline = g.Lineage().At(m.Index)
	for _, split := range g.Splits() {
		b.Children = append(b.Children, split.Into)
	}
	return b
}

// Holder returns changelog.BaseSnapshot.Holder. The files of two nodes differ, even at the same index.
func (n *Node) Holder() uint32 { return binary.BigEndian.Uint32(n.dir.Node[:]) }

// HistoryInventory returns what this node has for a restore, or ErrNoHistory.
func (n *Node) HistoryInventory() (changelog.Inventory, error) {
	r := n.recorder.Load()
	if r == nil {
		return changelog.Inventory{}, partition.ErrNoHistory
	}
	all := r.Inventory()
	all.ClusterID, all.Roots = n.dir.Cluster.String(), n.dir.Partitions
	all.VersionOffset = n.VersionOffset()
	return all, nil
}

// HoldHistory is recorder.Recorder.Hold. It does nothing if the node records no history.
func (n *Node) HoldHistory(h changelog.RetentionHold, begin bool) {
	if r := n.recorder.Load(); r != nil {
		r.Hold(h, begin)
	}
}

// ReadBase returns up to most bytes of a base from an offset, and its size. The error is os.ErrNotExist if
// this node does not have it.
func (n *Node) ReadBase(b changelog.BaseSnapshot, offset int64, most int) (data []byte, size int64, err error) {
	r := n.recorder.Load()
	if r == nil || b.Holder != n.Holder() {
		return nil, 0, os.ErrNotExist
	}
	data = make([]byte, most)
	read, size, err := r.ReadBase(b.Partition, b.Index, data, offset)
	return data[:read], size, err
}

// NoteFlush records the user and the client address of a flush or a swap. It does not block.
func (n *Node) NoteFlush(command, user, client string) {
	n.recorder.Load().NoteRequest(changelog.Request{Time: n.Now(), Command: command, User: user, Client: client})
}

// historyStats returns nil if the node records none.
func (n *Node) historyStats() *stats.ChangeLog {
	r := n.recorder.Load()
	if r == nil {
		return nil
	}
	st := r.Stats()
	var since int64
	newest := newestSpans(r.Spans())
	for _, p := range n.Present() {
		if !n.Holds(p) {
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

// newestSpans returns the last span of each partition.
func newestSpans(spans []changelog.Span) map[int]changelog.Span {
	newest := map[int]changelog.Span{}
	for _, span := range spans {
		if span.Last >= newest[span.Partition].Last {
			newest[span.Partition] = span
		}
	}
	return newest
}

// historyStatus returns nil if no node records.
func historyStatus(partitions int, spans []changelog.Span, holds []changelog.RetentionHold) *wire.ChangeLogStatus {
	if len(spans) == 0 {
		return nil
	}
	since, lacking := changelog.Reach(partitions, spans)
	s := &wire.ChangeLogStatus{SinceMs: since, Lacking: lacking}
	for _, h := range holds {
		s.HeldMs = min(cmp.Or(s.HeldMs, h.Time), h.Time)
		s.HeldUntilMs = max(s.HeldUntilMs, h.Until)
	}
	// A partition without any entry is being split off, or none of its nodes answers.
	newest := newestSpans(spans)
	if slices.ContainsFunc(lacking, func(partition int) bool { return newest[partition].Last > 0 }) {
		s.Problem = "the history has lost records, and has no snapshot since. " +
			"If this lasts, give the nodes larger or faster disks; their logs name the cause"
	}
	return s
}

// baseEvery is the least time between two rounds that follow a gap. A slow disk causes gaps, so such
// rounds also take at most a tenth of the time.
const baseEvery = 10 * time.Second

// stepBytes returns after how many bytes of log a round is due, if the log and the history share so much
// space, and a round writes a base of so many bytes. On a large disk, the truncator comes first.
func stepBytes(space, base int64) int64 {
	// Steps that are shorter than a base would fill the history with bases. But the log and the history
	// each need room for three steps, beside the next base.
	fitting := min(base, (space-base)/6)
	// The last term limits the writes of snapshots on a disk that is too small.
	return max(space/16, fitting, base/8)
}

// wantsBase reports whether the history needs snapshots now. Only the snapshotter's goroutine calls it.
func (s *snapshotter) wantsBase() bool {
	f, r := s.files, s.files.recorder.Load()
	if r == nil || s.nowMs() < s.truncator.schedule.notBefore {
		return false
	}
	now, log := f.opts.Clock(), f.log.Stats()
	grown := s.truncator.Grown(int64(log.RecordBytes))
	changed, lacks := false, false
	for number, span := range newestSpans(r.Spans()) {
		if number >= len(f.partitions) {
			continue // a stray file
		}
		if p := f.partitions[number]; p.Mode() != partition.ModeAbsent {
			changed = changed || span.Last > f.newest(p.Number)
			lacks = lacks || span.Since == changelog.NoBaseSnapshot && span.Last > 0
		}
	}
	if !changed || s.unchangedAt.IsZero() {
		s.unchangedAt = now
	}
	// Old records can be deleted only up to a base.
	step := stepBytes(r.Capacity()+log.DiskBytes, f.sizes.newest.Load())
	if now.Sub(s.unchangedAt) >= f.opts.History/2 || grown > step {
		return true
	}
	if !lacks || r.Capacity() == 0 || now.Sub(s.filledGapAt) < max(baseEvery, 10*s.roundTook) {
		return false
	}
	s.filledGapAt = now
	return true
}
