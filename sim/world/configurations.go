//go:build simulated

package world

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// configHistory tracks the sequence of configurations of one Raft group, so that each membership
// change can be checked against the earlier ones.
type configHistory struct {
	last  *raftgroup.Configuration
	nodes map[uint64]ring.NodeID // maps every replica ID that the group has ever used to its node
}

// checkReconfiguration is called whenever a replica applies a configuration. It validates each
// configuration the first time it is applied.
func (w *World) checkReconfiguration(group uint32, next *raftgroup.Configuration) {
	h := w.configHistories[group]
	if h == nil {
		h = &configHistory{nodes: map[uint64]ring.NodeID{}}
		w.configHistories[group] = h
	} else if next.Index <= h.last.Index {
		return
	} else if problem := h.violation(next); problem != "" {
		w.fail("group %d, index %d: %s: %v after %v", group, next.Index, problem, next.Replicas(), h.last.Replicas())
	}
	w.countEvent("configuration")
	h.last = next
	for _, r := range next.Replicas() {
		h.nodes[r.ID] = r.Node
	}
}

// violation describes the rule that a change to the next configuration would violate. It returns ""
// if the change is valid.
func (h *configHistory) violation(next *raftgroup.Configuration) string {
	if len(next.Voters) == 0 || !majoritiesOverlap(h.last, next) {
		return "the old and new majorities may not have a replica in common"
	}
	if len(except(next.Voters, slices.Concat(h.last.Voters, h.last.Learners, h.last.Outgoing))) > 0 {
		return "a replica became a voter without first being a learner"
	}
	for _, r := range next.Replicas() {
		if node, known := h.nodes[r.ID]; known && (node != r.Node || !h.last.Has(r.ID)) {
			return "a replica ID was reused"
		}
	}
	return ""
}

// majoritiesOverlap reports whether every majority of last intersects every majority of next. This
// holds if the group enters or leaves a joint configuration correctly, or if it adds or removes at
// most one voter.
func majoritiesOverlap(last, next *raftgroup.Configuration) bool {
	differences := func(ids []uint64) int { return len(except(ids, last.Voters)) + len(except(last.Voters, ids)) }
	switch {
	// A joint configuration requires majorities of both the old voters (Outgoing) and the new ones.
	// Leaving it must keep the new voters, and entering it must keep the current voters as
	// Outgoing.
	case last.Joint():
		return !next.Joint() && differences(next.Voters) == 0
	case next.Joint():
		return differences(next.Outgoing) == 0
	}
	return differences(next.Voters) <= 1
}

// except returns the elements of ids that are not in others.
func except(ids, others []uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool { return slices.Contains(others, id) })
}
