package node

import (
	"encoding/binary"
	"os"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/replica"
	"github.com/prakashpandey/vegadb/internal/history"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// What a restore to an earlier moment needs of a node: see package undo.

// describeBase is recorder.Options.Describe.
func (n *Node) describeBase(m snapshot.Meta) (history.Base, error) {
	g, err := n.groupOf(m)
	if err != nil {
		return history.Base{}, err
	}
	return n.baseOf(m, g), nil
}

// groupOf returns the state of the group in a snapshot.
func (n *Node) groupOf(m snapshot.Meta) (*replica.Group, error) {
	if m.Cluster != n.dir.Cluster {
		return nil, snapshot.ErrForeign
	}
	state := replica.State{Term: m.Term, Index: m.Index, Stamp: m.Stamp}
	return replica.RestoreGroup(n.opts.Commands, m.Group, state, m.State)
}

func (n *Node) baseOf(m snapshot.Meta, g *replica.Group) history.Base {
	// Not m.Stamp: that stands still while a batch is pending, but writes to other keys go on.
	b := history.Base{Time: g.Stamp(), Holder: n.Holder()}
	b.Cursor = history.Cursor{Partition: int(m.Group) - 1, Index: m.Index, Passed: history.BatchID(g.Passed())}
	b.Timeline = g.Lineage().At(m.Index)
	for _, split := range g.Splits() {
		b.Children = append(b.Children, split.Into)
	}
	return b
}

// Holder returns history.Base.Holder. The files of two nodes differ, even at the same index.
func (n *Node) Holder() uint32 { return binary.BigEndian.Uint32(n.dir.Node[:]) }

// HistoryInventory returns what this node has for a restore, or ErrNoHistory.
func (n *Node) HistoryInventory() (history.Inventory, error) {
	r := n.recorder.Load()
	if r == nil {
		return history.Inventory{}, ErrNoHistory
	}
	all := r.Inventory()
	all.ClusterID, all.Roots = n.dir.Cluster.String(), n.dir.Partitions
	return all, nil
}

// ReadBase returns up to most bytes of a base from an offset, and its size. The error is os.ErrNotExist if
// this node does not have it.
func (n *Node) ReadBase(b history.Base, offset int64, most int) (data []byte, size int64, err error) {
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
	n.recorder.Load().NoteRequest(history.Request{Time: n.Now(), Command: command, User: user, Client: client})
}

// historyStats returns nil if the node records none.
func (n *Node) historyStats() *stats.History {
	r := n.recorder.Load()
	if r == nil {
		return nil
	}
	st := r.Stats()
	var since int64
	newest := newestSpans(r.Spans())
	for _, p := range n.present() {
		if !n.Holds(p) {
			continue
		}
		if span := newest[p.Number]; span.Since == history.NoBase {
			st.WithoutBase++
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
func newestSpans(spans []history.Span) map[int]history.Span {
	newest := map[int]history.Span{}
	for _, span := range spans {
		if span.Last >= newest[span.Partition].Last {
			newest[span.Partition] = span
		}
	}
	return newest
}

// historyStatus returns nil if no node records.
func historyStatus(partitions int, spans []history.Span) *wire.HistoryStatus {
	if len(spans) == 0 {
		return nil
	}
	since, lacking := history.Reach(partitions, spans)
	s := &wire.HistoryStatus{SinceMs: since, Lacking: lacking}
	// A partition without any entry is being split off, or none of its nodes answers.
	newest := newestSpans(spans)
	if slices.ContainsFunc(lacking, func(partition int) bool { return newest[partition].Last > 0 }) {
		s.Problem = "the history has lost records, and has no snapshot since. " +
			"If this lasts, give the nodes larger or faster disks; their logs name the cause"
	}
	return s
}

const (
	// baseAfter is how long a replica may record without a base, before the node writes one. Then the node
	// waits for baseEvery, because the history may be too small to keep it.
	baseAfter = time.Minute
	baseEvery = 10 * time.Minute
)

// wantsBase reports whether the history needs snapshots now, because it has had a gap. Only the snapshotter's
// goroutine calls it.
func (s *snapshotter) wantsBase() bool {
	newest := newestSpans(s.files.recorder.Load().Spans())
	lacks := func(p *Partition) bool {
		span := newest[p.Number]
		return span.Since == history.NoBase && span.After < span.Last && p.mode.Load() != modeAbsent
	}
	now := s.files.opts.Clock()
	if s.hadBasesAt.IsZero() || !slices.ContainsFunc(s.files.partitions, lacks) {
		s.hadBasesAt = now
	}
	if now.Sub(s.hadBasesAt) < baseAfter || now.Sub(s.wroteBasesAt) < baseEvery {
		return false
	}
	s.wroteBasesAt = now
	return true
}
