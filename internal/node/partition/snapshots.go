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

// This file has what snapshots and backups need of a partition: a consistent view of its state, and the
// replacement of that state by a snapshot from the leader.

// NoSnapshot is the argument of Capture for a view that does not become one of this node's snapshots.
const NoSnapshot = math.MaxUint64

// Capture returns a copy-on-write view of the table, which the caller closes, and the state that belongs to it.
// known is the index of the partition's newest snapshot, or NoSnapshot. The view is nil if the partition is still
// at that index, or while it is being replaced or split.
func (p *Partition) Capture(known uint64) (snapshot.Meta, *store.TableView) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.position()
	logNeeded := known != NoSnapshot && p.Splits.LogNeeded()
	if p.replacing || p.Splits.HasMovedKeys() || logNeeded || m.Index == known {
		return m, nil
	}
	if known != NoSnapshot {
		p.Track().Cut()
	}
	// At the index of its split, the first hard state of a new replica may not be in the log yet.
	m.Raft = p.Mode() == ModeRaft && (m.Index != p.forkedAt || known == NoSnapshot)
	m.State = p.group.AppendState(nil)
	m.KeepExpired = p.group.Watched() != nil
	return m, p.Table.NewView()
}

// position returns the last applied entry, in the form that a snapshot has. p.mu is held.
func (p *Partition) position() snapshot.Meta {
	state := p.group.State()
	return snapshot.Meta{Group: GroupID(p.Number), Term: state.Term, Index: state.Index, Timestamp: state.Timestamp}
}

// AcceptSnapshot reports whether a snapshot from the leader may replace the replica's log. It may not while a
// partition that was split off depends on that log. index is that of the snapshot, or NoSnapshot if it is not
// known yet. Call it on the Raft loop.
func (p *Partition) AcceptSnapshot(index uint64) bool {
	if p.Splits.LogNeeded() {
		return false
	}
	if index != NoSnapshot {
		p.receivedUpTo = max(p.receivedUpTo, index)
	}
	return true
}

// ReceivedUpTo returns the highest index for which AcceptSnapshot has returned true. Call it on the Raft loop.
func (p *Partition) ReceivedUpTo() uint64 { return p.receivedUpTo }

// Replacing reports whether Replace is at work, so that the table is incomplete. Call it inside Locked.
func (p *Partition) Replacing() bool { return p.replacing }

// Replace replaces the table and the state with those of a snapshot. load fills the emptied table. addSplit gets
// each split that the snapshot has applied. After an error the partition stays unusable.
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
	for _, split := range g.Splits() { // first, so that requests for the moved slots find their new partition
		addSplit(split)
	}
	p.mu.Lock()
	p.group = g
	p.replacing = false
	p.batch.update(g)
	logTime := g.LogTime()
	p.mu.Unlock()
	p.raft.EndApply(logTime)
	p.raft.SetApplied(m.Index)
	return nil
}

// StateOf returns the last entry that a snapshot includes.
func StateOf(m snapshot.Meta) statemachine.State {
	return statemachine.State{Index: m.Index, Term: m.Term, Timestamp: m.Timestamp}
}

// RestoreGroup decodes the replicated state in a snapshot. commands may be nil if no entry will be applied.
func RestoreGroup(commands *command.Table, m snapshot.Meta) (*statemachine.Group, error) {
	return statemachine.RestoreGroup(commands, m.Group, StateOf(m), m.State)
}

// Clear empties the partition after its replica was removed from this node.
func (p *Partition) Clear() {
	p.mu.Lock()
	p.Reset()
	p.mu.Unlock()
	// The next replica starts at a later index, so readers that lag may still need this change log.
	p.track.Load().Seal(context.Background())
}

// OldestCopy returns the log time of the oldest stored reply or watched change. Both can contain a value that
// the table no longer has.
func (p *Partition) OldestCopy() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.group.OldestCopy()
}

// BackupView is a copy-on-write view of the keys that a partition serves, at the moment of a backup. Its Len also
// counts the keys that Next omits. The receiver closes it.
type BackupView struct {
	*store.TableView
	Partition int
	Meta      snapshot.Meta      // has the group, term, index and timestamp
	Timeline  changelog.Timeline // of Meta.Index
	moved     func(key []byte) bool
}

// Next is store.TableView.Next without staging keys, and without the keys that a split has moved away.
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

// backupView must not be called while the table is being replaced. p.mu is held.
func (p *Partition) backupView() *BackupView {
	return &BackupView{
		TableView: p.Table.NewView(),
		Partition: p.Number,
		Meta:      p.position(),
		Timeline:  p.group.Lineage().Newest(),
		moved:     p.group.Moved(),
	}
}

// BackupViews returns views of all partitions of a standalone node at one moment. It locks them together for an
// instant. Raft groups need a barrier instead.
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
