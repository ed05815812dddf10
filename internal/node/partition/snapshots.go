package partition

import (
	"context"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file provides what snapshots and backups need from a partition: a consistent view of its
// state, and a way to replace that state with a snapshot from the leader.
//
// Splits complicate both. A split moves part of a partition's key range to a new partition. The
// moved keys remain in the parent's table until they have been copied, and the new partition can be
// recovered only from the parent's log until it has a snapshot of its own.

// NoSnapshot is passed to Capture for a view that will not be stored as one of this node's
// snapshots.
const NoSnapshot = math.MaxUint64

// Capture returns a copy-on-write view of the table and the matching snapshot metadata. The caller
// must close the view. newest is the index of the partition's newest snapshot, or NoSnapshot. The
// view is nil if the partition is still at that index, or is being replaced or split.
func (p *Partition) Capture(newest uint64) (snapshot.Meta, *store.TableView) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.position()
	// A stored snapshot would allow the log to be truncated while a partition that was split from p
	// still depends on it.
	logNeeded := newest != NoSnapshot && p.Splits.LogNeeded()
	if p.replacing || p.Splits.HasMovedKeys() || logNeeded || m.Index == newest {
		return m, nil
	}
	if newest != NoSnapshot {
		// Start a new file in the change log, the partition's history of changes, so that no file
		// contains records from both before and after the snapshot.
		p.Track().Cut()
	}
	// While a new replica is still at the index of the split that created it, its first Raft hard
	// state may not be in the log yet, so do not mark the snapshot as belonging to a Raft group.
	m.Raft = p.Mode() == ModeRaft && (m.Index != p.forkedAt || newest == NoSnapshot)
	m.State = p.group.AppendState(nil)
	m.KeepExpired = p.group.Watched() != nil
	return m, p.Table.NewView()
}

// position returns snapshot metadata that describes the last applied entry. p.mu must be held.
func (p *Partition) position() snapshot.Meta {
	state := p.group.State()
	return snapshot.Meta{Group: GroupID(p.Number), Term: state.Term, Index: state.Index, Timestamp: state.Timestamp}
}

// AcceptSnapshot reports whether a snapshot from the leader may replace the replica's log. That is
// not allowed while a partition that was split from p still depends on the log. index is the
// snapshot's index, or NoSnapshot if it is not known yet. AcceptSnapshot must be called on the Raft
// loop.
func (p *Partition) AcceptSnapshot(index uint64) bool {
	if p.Splits.LogNeeded() {
		return false
	}
	if index != NoSnapshot {
		p.receivedUpTo = max(p.receivedUpTo, index)
	}
	return true
}

// ReceivedUpTo returns the highest index for which AcceptSnapshot has returned true. It must be
// called on the Raft loop.
func (p *Partition) ReceivedUpTo() uint64 { return p.receivedUpTo }

// Replacing reports whether Replace is in progress, in which case the table is incomplete. It must
// be called from within Locked.
func (p *Partition) Replacing() bool { return p.replacing }

// Replace replaces the table and the state machine with the contents of a snapshot. It clears the
// table, calls load to fill it, and calls addSplit for each split that the snapshot includes. If
// Replace returns an error, the partition remains unusable.
func (p *Partition) Replace(m snapshot.Meta, load func() error, addSplit func(command.Split)) error {
	p.mu.Lock()
	p.replacing = true
	p.mu.Unlock()
	p.Table.Clear()
	p.Table.SetTime(m.Timestamp)
	if err := load(); err != nil {
		return err
	}
	g, err := RestoreGroup(p.set.Commands, m)
	if err != nil {
		return err
	}
	// Add the splits before publishing the state, so that requests for the moved slots find their
	// new partitions.
	for _, split := range g.Splits() {
		addSplit(split)
	}
	p.mu.Lock()
	p.group = g
	p.replacing = false
	p.prepared.update(g)
	logTime := g.LogTime()
	p.mu.Unlock()
	p.raft.EndApply(logTime)
	p.raft.SetApplied(m.Index, m.Term)
	return nil
}

// StateOf returns the position of the last entry that a snapshot includes.
func StateOf(m snapshot.Meta) statemachine.State {
	return statemachine.State{Index: m.Index, Term: m.Term, Timestamp: m.Timestamp}
}

// RestoreGroup decodes the replicated state in a snapshot. commands may be nil if no entries will
// be applied to the result.
func RestoreGroup(commands *command.Table, m snapshot.Meta) (*statemachine.Group, error) {
	return statemachine.RestoreGroup(commands, m.Group, StateOf(m), m.State)
}

// Clear empties the partition after its replica has been removed from this node.
func (p *Partition) Clear() {
	p.mu.Lock()
	p.Reset()
	p.mu.Unlock()
	// Seal the change log rather than discard it. The next replica will start at a later index, so
	// lagging readers may still need these records.
	p.track.Load().Seal(context.Background())
}

// OldestCopy returns the log time of the oldest stored reply or watched change. Either can contain
// a copy of a value that has since been removed from the table.
func (p *Partition) OldestCopy() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.group.OldestCopy()
}

// A BackupView is a copy-on-write view of the keys that a partition served at the time of a backup.
// Its Len method also counts the keys that Next skips. Whoever receives the view must close it.
type BackupView struct {
	*store.TableView
	Partition int
	Meta      snapshot.Meta      // the group, term, index and timestamp are set
	Timeline  changelog.Timeline // the timeline at Meta.Index
	moved     func(key []byte) bool
}

// Next is like store.TableView.Next, but skips staging keys, which are temporary, and keys that a
// split has moved to another partition.
func (v *BackupView) Next(dst []store.Entry) []store.Entry {
	for {
		dst = v.TableView.Next(dst)
		if len(dst) == 0 {
			return dst
		}
		dst = slices.DeleteFunc(dst, func(e store.Entry) bool { return v.moved(e.Key) || database.IsStaging(e.Key) })
		if len(dst) > 0 {
			return dst
		}
	}
}

// backupView returns a view of the partition's current state. p.mu must be held, and the table must
// not be in the middle of a replacement.
func (p *Partition) backupView() *BackupView {
	return &BackupView{
		TableView: p.Table.NewView(),
		Partition: p.Number,
		Meta:      p.position(),
		Timeline:  p.group.Timelines().Newest(),
		moved:     p.group.Moved(),
	}
}

// BackupViews returns views of all partitions of a standalone node (one that does not use Raft) as
// of a single point in time, by briefly locking them all. Raft groups must instead agree on that
// point with a barrier, an empty transaction across the partitions (see Config.AtBarrier).
func (s *Set) BackupViews() (views []*BackupView) {
	all := s.Present()
	for _, p := range all {
		p.mu.Lock()
	}
	for _, p := range all {
		views = append(views, p.backupView())
		p.mu.Unlock()
	}
	return views
}
