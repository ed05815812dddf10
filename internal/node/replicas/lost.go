package replicas

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Lost are the replicas of this node that it does not run: damaged ones, until their groups
// have replaced them (remover.go), and removed ones, whose ids must never come back. It is safe
// for concurrent use.
type Lost struct {
	mu      sync.Mutex
	damaged map[uint32]*damagedReplica // by group; guarded by mu
	gone    map[uint32]uint64          // by group: highest id of a removed replica; guarded by mu

	Dropped, Replaced atomic.Uint64 // replicas that were removed since the start, and the damaged ones among them
}

// NewLost returns an empty list.
func NewLost() *Lost {
	return &Lost{damaged: make(map[uint32]*damagedReplica), gone: make(map[uint32]uint64)}
}

// Damaged returns the last hard state of the group's damaged replica. Its Replica is 0 if there is none.
func (l *Lost) Damaged(group uint32) (hard raftgroup.HardState) {
	if damaged := l.damagedIn(group); damaged != nil {
		hard = damaged.hard
	}
	return hard
}

// damagedIn returns the group's damaged replica on this node, or nil.
func (l *Lost) damagedIn(group uint32) *damagedReplica {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.damaged[group]
}

// DamagedGroups returns the groups with a damaged replica here, in ascending order.
func (l *Lost) DamagedGroups() []uint32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.damaged))
}

// setDamaged records the damaged replica of a group; nil: there is none any more.
func (l *Lost) setDamaged(group uint32, r *damagedReplica) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r == nil {
		delete(l.damaged, group)
		return
	}
	l.damaged[group] = r
}

// GoneUpTo returns the highest id of a removed replica of the group; 0: none.
func (l *Lost) GoneUpTo(group uint32) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.gone[group]
}

// MayCreate implements split.Replicas.
func (l *Lost) MayCreate(group uint32, id uint64) bool {
	return id > l.GoneUpTo(group) && l.damagedIn(group) == nil
}

// SetGone records that a replica was removed.
func (l *Lost) SetGone(group uint32, id uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gone[group] = max(l.gone[group], id)
}

// Records returns the log records about these replicas that must survive a truncation of the log. runs reports
// whether the node runs a replica of a group, which writes its own records.
func (l *Lost) Records(runs func(group uint32) bool) (recs []wal.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for group, damaged := range l.damaged {
		if l.gone[group] < damaged.hard.Replica {
			recs = append(recs, raftgroup.StateRecord(group, damaged.hard))
		}
	}
	for group, id := range l.gone {
		if damaged := l.damaged[group]; damaged != nil && id < damaged.hard.Replica {
			continue // treat it like a normal replica
		}
		if id > 0 && !runs(group) {
			recs = append(recs, raftgroup.GoneRecord(group, id))
		}
	}
	return recs
}

// IsDamaged reports whether a group's replica is in quarantine.
func (l *Lost) IsDamaged(group uint32) bool { return l.damagedIn(group) != nil }
