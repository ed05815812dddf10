package peers

import (
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Leaders stores the last known leader of each group. Each node broadcasts the groups that it leads, and the
// highest term counts. A wrong entry only costs a redirect. Leaders is safe for concurrent use.
type Leaders struct {
	self    ring.NodeID
	mu      sync.RWMutex
	byGroup []leadership // index: group; guarded by mu
}

type leadership struct {
	term uint64
	node ring.NodeID // zero: none
}

// NewLeaders returns the table of the node self for the groups below a number. No leader is known.
func NewLeaders(self ring.NodeID, groups int) *Leaders {
	return &Leaders{self: self, byGroup: make([]leadership, groups)}
}

// Self returns the id of this node.
func (l *Leaders) Self() ring.NodeID { return l.self }

// Set records that node leads group in term, and reports whether that is new.
func (l *Leaders) Set(group uint32, term uint64, node ring.NodeID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if int(group) >= len(l.byGroup) {
		return false
	}
	at := &l.byGroup[group]
	if term < at.term || *at == (leadership{term, node}) {
		return false
	}
	*at = leadership{term, node}
	return true
}

// Clear records that there is no known leader after term, and reports whether that is new.
func (l *Leaders) Clear(group uint32, term uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := &l.byGroup[group]
	if term < at.term || at.node.IsZero() {
		return false
	}
	at.node = ring.NodeID{}
	return true
}

// Get returns the leader of a group, or zero, and its term. Group 0 is the meta group.
func (l *Leaders) Get(group uint32) (ring.NodeID, uint64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.byGroup[group].node, l.byGroup[group].term
}

// leadsPartition reports whether a node is known to lead a partition.
func (l *Leaders) leadsPartition(node ring.NodeID) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return slices.ContainsFunc(l.byGroup[1:], func(at leadership) bool { return at.node == node })
}

// IsSelf reports whether this node is known to lead group.
func (l *Leaders) IsSelf(group uint32) bool {
	leader, _ := l.Get(group)
	return leader == l.self
}

// NoOther reports whether no node except this one is known to lead group.
func (l *Leaders) NoOther(group uint32) bool {
	leader, _ := l.Get(group)
	return leader.IsZero() || leader == l.self
}
