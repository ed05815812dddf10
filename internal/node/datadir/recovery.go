package datadir

import (
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// GroupRecovery replays the log records of one group (a partition or the meta group) on top of its
// snapshot. Both node startup and Check use it, so they reach the same conclusions. The caller must
// set Apply and Reset, pass each of the group's records to Add in order, and then call Finish.
//
// A snapshot and a log can each be valid and still be missing writes. For example, if the snapshot
// at index 200 is corrupt, recovery falls back to the one at 100, and is complete only if the log
// supplies every entry from 101 to at least 200. MustReach holds that bound.
type GroupRecovery struct {
	*raftgroup.Recovery
	// MustReach is the highest index that the group is known to have reached.
	MustReach uint64
	// Apply is called to apply each committed entry, whatever its type.
	Apply func(e raftgroup.Entry) error
	// Corruption determines what can be done if the log does not continue from the loaded snapshot.
	// It is nil unless a newer snapshot of the partition is corrupt.
	Corruption *raftgroup.CorruptionCheck
	// Reset is called to discard the data loaded so far, when it turns out to belong to a replica
	// that was removed.
	Reset func()
}

// RecoverGroup starts the recovery of a group from its loaded snapshot l. The group is known to
// have reached the index reached (see Dir.Reached).
// alone indicates that no other node has ever relied on this replica.
func RecoverGroup(l *snapshot.Loaded, reached uint64, alone bool) *GroupRecovery {
	mustReach := max(l.MustReach, reached, l.Meta.Index)
	g := &GroupRecovery{MustReach: mustReach, Recovery: raftgroup.NewRecovery(l.Group, raftgroup.BaseSnapshot{
		Index: l.Meta.Index, Term: l.Meta.Term, Source: l.Path, Raft: l.Meta.Raft, Alone: alone, MustReach: mustReach,
	})}
	// l.Bad is the index of the newest corrupt snapshot. Group 0, the meta group, is not checked.
	if l.Bad > l.Meta.Index && l.Group > 0 {
		g.Corruption = raftgroup.NewCorruptionCheck(l.Group, l.Bad, mustReach)
	}
	return g
}

// Add processes the group's next log record, and applies any entries that are now known to be
// committed.
func (g *GroupRecovery) Add(rec *wal.Record) error { return g.AddWith(rec, nil) }

// AddWith is like Add, but for a single node's entry that needs data from outside the log, such as
// a large collection that is stored in a separate file. It calls fetch just before it applies the
// entry. If fetch fails, the entry is treated as a gap in the group's log.
func (g *GroupRecovery) AddWith(rec *wal.Record, fetch func() error) error {
	if g.Corruption != nil {
		g.Corruption.Add(rec)
	}
	// The record marks the removal of the replica, which makes everything applied so far obsolete.
	if g.Invalidates(rec) {
		g.Reset()
	}
	// A single node's entry is committed as soon as it is in the log, and can be applied now. Raft
	// entries are buffered until a later record shows that they are committed, and Next then
	// returns them.
	applyNow, err := g.Recovery.Add(rec)
	if err != nil {
		return err
	}
	if applyNow && fetch != nil {
		if err := fetch(); err != nil {
			g.SetMissingFile(err)
			return nil
		}
	}
	if applyNow {
		return g.Apply(raftgroup.Entry{Type: rec.Type, Index: rec.Index, Term: rec.Term, Payload: rec.Payload})
	}
	for e := g.Next(); e != nil; e = g.Next() {
		if err := g.Apply(*e); err != nil {
			return err
		}
	}
	return nil
}
