package status

import (
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// WhyNotReady returns what the node that has made the status still lacks after its start, or "" if
// it has the replicas that it should have. An orchestrator stops the next node as soon as this one
// is ready, so this node must be able to stand in for it.
//
// joined means that the node has not been ready since it joined. Such a node waits for its
// whole share. A node that has returned with its data only catches up: if it waited for moves too,
// a restart of all nodes during a long move would leave none of them ready.
//
// No node waits for a partition without a majority, because it could not help there.
func (v *View) WhyNotReady(joined bool) string {
	st := v.Status
	if st.Forming > 0 {
		return wire.FormingText(st.Forming)
	}
	self := v.Node(st.Node)
	if self == nil || !MayHold(self) {
		return ""
	}
	isNew := joined || self.Replicas == 0
	var behind []int
	others := slices.Clone(st.Meta.Voters) // the voters whose place this node could take
	if slices.Contains(others, self.ID) {
		others = nil
	}
	for i := range st.Partitions {
		p := &st.Partitions[i]
		if c := v.replicas(p); c.live < c.majority {
			continue
		}
		votes := slices.Contains(p.Voters, self.ID)
		needed := isNew || len(p.Voters) < len(p.Target) // for example, its own replica was damaged
		awaitsVote := !votes && needed && slices.Contains(p.Target, self.ID)
		if awaitsVote || (votes && !v.hasCaughtUp(p, self.ID)) {
			behind = append(behind, p.Number)
		}
		if !votes {
			others = append(others, p.Voters...)
		}
	}
	if len(behind) > 0 {
		return "this node is catching up with " + partitionList(behind)
	}
	for _, id := range others {
		n := v.Node(id)
		if n == nil || !v.Down(id) {
			continue
		}
		neverSeen := n.LastSeenMsAgo < 0
		if n.PeerAddr == self.PeerAddr || (isNew && neverSeen) {
			return fmt.Sprintf("this node has not taken over from node %s, which is down: "+
				"see vega-client cluster status", n.Name)
		}
	}
	if isNew && v.placementPending() {
		return "this node is waiting for its share of the replicas: see vega-client cluster status"
	}
	return ""
}

// hasCaughtUp reports whether the leader of a partition knows that a node's replica is current.
func (v *View) hasCaughtUp(p *wire.PartitionStatus, node string) bool {
	if v.Down(p.Leader) || v.Damaged(p.Number, node) {
		return false
	}
	return slices.ContainsFunc(p.Replicas, func(r wire.ReplicaStatus) bool {
		return r.Node == node && isCurrent(p, &r)
	})
}

// placementPending reports whether the cluster is about to move replicas or split partitions. Those
// steps mostly wait while a node is down, so they do not count then.
func (v *View) placementPending() bool {
	st := v.Status
	anyDown := slices.ContainsFunc(st.Nodes, func(n wire.NodeStatus) bool { return n.State == wire.NodeDown })
	splitting := slices.ContainsFunc(st.Partitions, func(p wire.PartitionStatus) bool { return p.Splitting > 0 })
	lacksMetaVoters := len(st.Meta.Voters) < min(v.Members(), safeVoters)
	return !anyDown && (splitting || lacksMetaVoters || len(st.Moves)+st.MovesWaiting+st.Splits.Waiting > 0)
}
