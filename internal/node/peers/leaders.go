package peers

import (
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Leaders records the last known leader of each Raft group. Every node broadcasts the groups that
// it leads, and the claim with the highest term wins. The entries are only routing hints: a wrong
// entry causes nothing worse than a redirect. Leaders is safe for concurrent use.
type Leaders struct {
	self    ring.NodeID
	mu      sync.RWMutex
	byGroup []leadership // indexed by group; guarded by mu
}

// leadership is the leader of one group and the Raft term in which it was recorded.
type leadership struct {
	term uint64
	node ring.NodeID // zero if no leader is known
}

// NewLeaders returns an empty leader table for the node self, covering group IDs from 0 to
// groups-1.
func NewLeaders(self ring.NodeID, groups int) *Leaders {
	return &Leaders{self: self, byGroup: make([]leadership, groups)}
}

// Self returns this node's ID.
func (l *Leaders) Self() ring.NodeID { return l.self }

// Set records that node leads group in term, and reports whether the table changed. It ignores
// unknown groups and terms older than the recorded one.
func (l *Leaders) Set(group uint32, term uint64, node ring.NodeID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if int(group) >= len(l.byGroup) {
		return false
	}
	entry := &l.byGroup[group]
	if term < entry.term || *entry == (leadership{term, node}) {
		return false
	}
	*entry = leadership{term, node}
	return true
}

// Clear records that group has no known leader as of term, unless a later term is already recorded.
// It reports whether the table changed.
func (l *Leaders) Clear(group uint32, term uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	entry := &l.byGroup[group]
	if term < entry.term || entry.node.IsZero() {
		return false
	}
	entry.node = ring.NodeID{}
	return true
}

// Get returns a group's leader and term. The node ID is zero if no leader is known. Group 0 is the
// meta group.
func (l *Leaders) Get(group uint32) (ring.NodeID, uint64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.byGroup[group].node, l.byGroup[group].term
}

// leadsPartition reports whether node is known to lead at least one partition.
func (l *Leaders) leadsPartition(node ring.NodeID) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	// Skip group 0, which is the meta group rather than a partition.
	return slices.ContainsFunc(l.byGroup[1:], func(entry leadership) bool { return entry.node == node })
}

// IsSelf reports whether this node is known to lead group.
func (l *Leaders) IsSelf(group uint32) bool {
	leader, _ := l.Get(group)
	return leader == l.self
}

// NoOther reports whether the leader of group is either unknown or this node.
func (l *Leaders) NoOther(group uint32) bool {
	leader, _ := l.Get(group)
	return leader.IsZero() || leader == l.self
}
