//go:build faketime

package world

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// configHistory is the history of a group's configurations.
type configHistory struct {
	last  *raftgroup.Configuration
	nodes map[uint64]ring.NodeID // of every replica that the group has had
}

// reconfigures checks a configuration when the first replica applies it.
func (w *World) reconfigures(group uint32, next *raftgroup.Configuration) {
	l := w.configHistories[group]
	if l == nil {
		l = &configHistory{nodes: map[uint64]ring.NodeID{}}
		w.configHistories[group] = l
	} else if next.Index <= l.last.Index {
		return
	} else if wrong := l.violation(next); wrong != "" {
		w.fail("group %d, index %d: %s: %v after %v", group, next.Index, wrong, next.Replicas(), l.last.Replicas())
	}
	w.countEvent("configuration")
	l.last = next
	for _, r := range next.Replicas() {
		l.nodes[r.ID] = r.Node
	}
}

// violation returns the rule that the next configuration breaks, or "".
func (l *configHistory) violation(next *raftgroup.Configuration) string {
	if len(next.Voters) == 0 || !majoritiesOverlap(l.last, next) {
		return "two majorities need not have a replica in common"
	}
	if len(except(next.Voters, slices.Concat(l.last.Voters, l.last.Learners, l.last.Outgoing))) > 0 {
		return "a new voter was no learner"
	}
	for _, r := range next.Replicas() {
		if node, known := l.nodes[r.ID]; known && (node != r.Node || !l.last.Has(r.ID)) {
			return "the id of a replica is used again"
		}
	}
	return ""
}

func majoritiesOverlap(last, next *raftgroup.Configuration) bool {
	differences := func(ids []uint64) int { return len(except(ids, last.Voters)) + len(except(last.Voters, ids)) }
	switch {
	case last.Joint():
		return !next.Joint() && differences(next.Voters) == 0
	case next.Joint():
		return differences(next.Outgoing) == 0
	}
	return differences(next.Voters) <= 1
}

// except returns the ids that are not among others.
func except(ids, others []uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool { return slices.Contains(others, id) })
}
