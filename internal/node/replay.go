package node

import (
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// At a start, the node replays the log of each group on top of its snapshot, and checks that both
// together are complete. Several goroutines do that, each for some of the groups (replayer.go).
// Afterwards it compares the groups with each other (recovery_check.go).
//
// The data of a removed replica is never mixed with that of a later replica of the same group:
// Reset is called before the first record of the later replica.

// recoveringGroup is a group during its recovery.
type recoveringGroup struct {
	*raftgroup.Recovery
	// Apply applies an entry of any type.
	Apply func(e raftgroup.Entry) error
	// Damage decides what to do if the log cannot continue the snapshot. nil: no snapshot of the group is damaged.
	Damage *raftgroup.Damage
	// Reset empties the replica, because its data belonged to a replica that was removed.
	Reset func()
}

// newRecoveringGroup starts the recovery of a group from its loaded snapshot. The log may have been
// truncated up to lowWatermark. alone means that no other node has ever relied on this replica.
func newRecoveringGroup(l *snapshot.Loaded, lowWatermark uint64, alone bool) *recoveringGroup {
	reach := max(l.MustReach, lowWatermark, l.Meta.Index)
	g := &recoveringGroup{Recovery: raftgroup.NewRecovery(l.Group, raftgroup.BaseSnapshot{
		Index: l.Meta.Index, Term: l.Meta.Term, Source: l.Path, Raft: l.Meta.Raft, Alone: alone, MustReach: reach,
	})}
	if l.Bad > l.Meta.Index && l.Group > 0 {
		g.Damage = raftgroup.NewDamage(l.Group, l.Bad, reach)
	}
	return g
}

// Add adds the next record of the group, and applies the entries that are now known to be committed.
func (g *recoveringGroup) Add(rec *wal.Record) error { return g.AddWith(rec, nil) }

// AddWith is Add for an entry of a single node that needs data from outside the log. It calls fetch
// if it is about to apply the entry. An error of fetch is a gap in the group's entries.
func (g *recoveringGroup) AddWith(rec *wal.Record, fetch func() error) error {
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

// finishRecovery returns an error that names all groups that lack entries. If the meta
// group is complete, finishRecovery calls quarantine for each incomplete partition. quarantine
// reports whether the partition has peers that can replace this node's replica; if not, refusal may
// contain the reason. A replica in quarantine is not part of the error. quarantine may be nil.
func finishRecovery(
	groups []*recoveringGroup, quarantine func(i int, err error) (quarantined bool, refusal string),
) error {
	errs := make([]error, len(groups))
	for i, g := range groups {
		errs[i] = g.Finish()
		if errs[i] == nil || i == 0 || errs[0] != nil || quarantine == nil {
			continue
		}
		switch quarantined, refusal := quarantine(i, errs[i]); {
		case quarantined:
			errs[i] = nil
		case refusal != "":
			errs[i] = fmt.Errorf("%w; %s", errs[i], refusal)
		}
	}
	return errors.Join(errs...)
}
