package node

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// lostReplicas are the replicas of this node that it does not run: damaged ones, until their groups
// have replaced them (damaged_replicas.go), and removed ones, whose ids must never come back.
type lostReplicas struct {
	mu      sync.Mutex
	damaged map[uint32]*damagedReplica // by group; guarded by mu
	gone    map[uint32]uint64          // by group: highest id of a removed replica; guarded by mu

	dropped, replaced atomic.Uint64 // replicas that were removed since the start, and the damaged ones among them
}

func (l *lostReplicas) init() {
	l.damaged, l.gone = make(map[uint32]*damagedReplica), make(map[uint32]uint64)
}

// damagedIn returns the group's damaged replica on this node, or nil.
func (l *lostReplicas) damagedIn(group uint32) *damagedReplica {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.damaged[group]
}

// damagedGroups returns the groups with a damaged replica here, in ascending order.
func (l *lostReplicas) damagedGroups() (groups []uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.damaged))
}

// setDamaged records the damaged replica of a group; nil: there is none any more.
func (l *lostReplicas) setDamaged(group uint32, r *damagedReplica) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r == nil {
		delete(l.damaged, group)
		return
	}
	l.damaged[group] = r
}

// goneUpTo returns the highest id of a removed replica of the group; 0: none.
func (l *lostReplicas) goneUpTo(group uint32) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.gone[group]
}

// MayCreate implements split.Replicas.
func (l *lostReplicas) MayCreate(group uint32, id uint64) bool {
	return id > l.goneUpTo(group) && l.damagedIn(group) == nil
}

// setGone records that a replica was removed.
func (l *lostReplicas) setGone(group uint32, id uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gone[group] = max(l.gone[group], id)
}

// Records returns the log records about these replicas that must survive a truncation of the log. runs reports
// whether the node runs a replica of a group, which has records of its own.
func (l *lostReplicas) Records(runs func(group uint32) bool) (recs []wal.Record) {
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
func (l *lostReplicas) IsDamaged(group uint32) bool { return l.damagedIn(group) != nil }
