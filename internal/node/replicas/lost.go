package replicas

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Lost tracks the Raft replicas on this node that are no longer running. A corrupt replica is
// quarantined: its files are left untouched until its group has replaced it (see remover.go). A
// removed replica is remembered by its ID, which must never be reused, because a new replica with
// that ID would have forgotten the old one's votes. A group assigns replica IDs in increasing
// order, so it is enough to remember the highest removed ID.
//
// Lost is safe for concurrent use.
type Lost struct {
	mu      sync.Mutex
	corrupt map[uint32]*corruptReplica // by group; guarded by mu
	gone    map[uint32]uint64          // highest removed replica ID, by group; guarded by mu

	// Dropped counts the replicas removed since startup. Replaced counts those among them that were
	// corrupt.
	Dropped, Replaced atomic.Uint64
}

// NewLost returns an empty Lost.
func NewLost() *Lost {
	return &Lost{corrupt: make(map[uint32]*corruptReplica), gone: make(map[uint32]uint64)}
}

// Corrupt returns the last hard state (the persisted replica ID, term, vote and commit index) of
// the group's corrupt replica. If there is no such replica, the Replica field of the result is 0.
func (l *Lost) Corrupt(group uint32) (hard raftgroup.HardState) {
	if corrupt := l.corruptIn(group); corrupt != nil {
		hard = corrupt.hard
	}
	return hard
}

// corruptIn returns the group's corrupt replica on this node, or nil if there is none.
func (l *Lost) corruptIn(group uint32) *corruptReplica {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.corrupt[group]
}

// CorruptGroups returns, in ascending order, the groups that have a corrupt replica on this node.
func (l *Lost) CorruptGroups() []uint32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.corrupt))
}

// setCorrupt records r as the group's corrupt replica. A nil r clears the record.
func (l *Lost) setCorrupt(group uint32, r *corruptReplica) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r == nil {
		delete(l.corrupt, group)
		return
	}
	l.corrupt[group] = r
}

// GoneUpTo returns the highest ID among the group's removed replicas, or 0 if none was removed.
func (l *Lost) GoneUpTo(group uint32) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.gone[group]
}

// MayCreate implements split.Replicas. It reports whether a replica with the given ID may be
// created on this node. The ID must be higher than all removed IDs, and the group must not have a
// corrupt replica here.
func (l *Lost) MayCreate(group uint32, id uint64) bool {
	return id > l.GoneUpTo(group) && l.corruptIn(group) == nil
}

// SetGone records that the group's replica with the given ID was removed.
func (l *Lost) SetGone(group uint32, id uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gone[group] = max(l.gone[group], id)
}

// Records returns the write-ahead log records that must be appended again before the log is
// truncated, so that a restart still finds them: a state record with the hard state of each corrupt
// replica, and a "gone" record with the ID of each removed one.
//
// A state record for a newer replica supersedes the group's gone record. isRunning reports whether
// the node is running a replica of a group. A running replica writes its own state records, so no
// gone record is needed for its group.
func (l *Lost) Records(isRunning func(group uint32) bool) (recs []wal.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for group, corrupt := range l.corrupt {
		// Replica IDs only increase, so this corrupt replica has not been removed yet.
		if l.gone[group] < corrupt.hard.Replica {
			recs = append(recs, raftgroup.StateRecord(group, corrupt.hard))
		}
	}
	for group, id := range l.gone {
		if corrupt := l.corrupt[group]; corrupt != nil && id < corrupt.hard.Replica {
			continue // superseded by the newer replica's state record
		}
		if id > 0 && !isRunning(group) {
			recs = append(recs, raftgroup.GoneRecord(group, id))
		}
	}
	return recs
}

// IsCorrupt reports whether the group's replica is quarantined because it is corrupt.
func (l *Lost) IsCorrupt(group uint32) bool { return l.corruptIn(group) != nil }
