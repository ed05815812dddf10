package datadir

import (
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// GroupRecovery replays the log of one group on top of its snapshot. A start and a check use it alike. The caller
// sets Apply and Reset.
type GroupRecovery struct {
	*raftgroup.Recovery
	// MustReach is the highest index that the group is known to have reached.
	MustReach uint64
	// Apply applies an entry of any type.
	Apply func(e raftgroup.Entry) error
	// Damage decides what to do if the log cannot continue the snapshot. nil: no snapshot of the group is damaged.
	Damage *raftgroup.Damage
	// Reset empties the replica, because its data belonged to a replica that was removed.
	Reset func()
}

// RecoverGroup starts the recovery of a group from its loaded snapshot. The log may have been
// truncated up to lowWatermark. alone means that no other node has ever relied on this replica.
func RecoverGroup(l *snapshot.Loaded, lowWatermark uint64, alone bool) *GroupRecovery {
	reach := max(l.MustReach, lowWatermark, l.Meta.Index)
	g := &GroupRecovery{MustReach: reach, Recovery: raftgroup.NewRecovery(l.Group, raftgroup.BaseSnapshot{
		Index: l.Meta.Index, Term: l.Meta.Term, Source: l.Path, Raft: l.Meta.Raft, Alone: alone, MustReach: reach,
	})}
	if l.Bad > l.Meta.Index && l.Group > 0 {
		g.Damage = raftgroup.NewDamage(l.Group, l.Bad, reach)
	}
	return g
}

// Add adds the next record of the group, and applies the entries that are now known to be committed.
func (g *GroupRecovery) Add(rec *wal.Record) error { return g.AddWith(rec, nil) }

// AddWith is Add for an entry of a single node that needs data from outside the log. It calls fetch
// if it is about to apply the entry. An error of fetch is a gap in the group's entries.
func (g *GroupRecovery) AddWith(rec *wal.Record, fetch func() error) error {
	if g.Damage != nil {
		g.Damage.Add(rec)
	}
	if g.Invalidates(rec) {
		g.Reset()
	}
	now, err := g.Recovery.Add(rec)
	if err != nil {
		return err
	}
	if now && fetch != nil {
		if err := fetch(); err != nil {
			g.SetMissingFile(err)
			return nil
		}
	}
	if now {
		return g.Apply(raftgroup.Entry{Type: rec.Type, Index: rec.Index, Term: rec.Term, Payload: rec.Payload})
	}
	for e := g.Next(); e != nil; e = g.Next() {
		if err := g.Apply(*e); err != nil {
			return err
		}
	}
	return nil
}
