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
// No node waits for a partition without a majority, or for one that needs a missing node after a power cut,
// because it could not help there.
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
	var others []string // the voters of the groups in which this node has no vote: it could take their place
	if !slices.Contains(st.Meta.Voters, self.ID) {
		others = slices.Clone(st.Meta.Voters)
	}
	for _, p := range st.Partitions {
		isMissed := func(voter string) bool { return v.Down(voter) && v.needsLogOf(&p, voter) }
		if c := v.replicas(&p); c.live < c.majority || slices.ContainsFunc(p.Voters, isMissed) {
			continue
		}
		if v.isBehind(&p, self.ID, isNew) {
			behind = append(behind, p.Number)
		}
		if !slices.Contains(p.Voters, self.ID) {
			others = append(others, p.Voters...)
		}
	}
	if len(behind) > 0 {
		return "this node is catching up with " + partitionList(behind)
	}
	if n := v.predecessor(self, others, isNew); n != nil {
		return fmt.Sprintf("this node has not taken over from node %s, which is down: "+
			"see vega-client cluster status", n.Name)
	}
	if isNew && v.placementPending() {
		return "this node is waiting for its share of the replicas: see vega-client cluster status"
	}
	return ""
}

// isBehind reports whether a node must still catch up with a partition: it is waiting for its vote, or it has
// one and the leader does not know that its replica is current.
func (v *View) isBehind(p *wire.PartitionStatus, node string, isNew bool) bool {
	if !slices.Contains(p.Voters, node) {
		needed := isNew || len(p.Voters) < len(p.Target) // for example, its own replica was damaged
		return needed && slices.Contains(p.Target, node)
	}
	current := slices.ContainsFunc(p.Replicas, func(r wire.ReplicaStatus) bool {
		return r.Node == node && v.isCurrent(p, &r)
	})
	return !current || v.Down(p.Leader) || v.Damaged(p.Number, node)
}

// predecessor returns the first of some voters that is down and that self probably replaces, or nil.
func (v *View) predecessor(self *wire.NodeStatus, voters []string, isNew bool) *wire.NodeStatus {
	for _, id := range voters {
		n := v.Node(id)
		if n == nil || !v.Down(id) {
			continue
		}
		if neverSeen := n.LastSeenMsAgo < 0; n.PeerAddr == self.PeerAddr || (isNew && neverSeen) {
			return n
		}
	}
	return nil
}

// placementPending reports whether the cluster is about to move replicas or split partitions. Those
// steps mostly wait while a node is down, so they do not count then.
func (v *View) placementPending() bool {
	st := v.Status
	anyDown := slices.ContainsFunc(st.Nodes, func(n wire.NodeStatus) bool { return n.State == wire.NodeDown })
	splitting := slices.ContainsFunc(st.Partitions, func(p wire.PartitionStatus) bool { return p.Splitting > 0 })
	lacksMetaVoters := len(st.Meta.Voters) < min(v.Members(), safeVoters)
	stepsPlanned := len(st.Moves)+st.MovesWaiting+st.Splits.Waiting > 0
	return !anyDown && (splitting || lacksMetaVoters || stepsPlanned)
}

// AwaitedIndex returns a search index that a node is building and that a ready node has, or "". Until that build
// ends, a restart of the other node could fail searches. With mayBeUnknown, an index also counts if the node has not
// read its definition yet.
func (v *View) AwaitedIndex(n *wire.NodeStatus, mayBeUnknown bool) (index string) {
	if n == nil || v.Status.Replicas == 1 { // a single replica has no stand-in
		return ""
	}
	for _, other := range v.Status.Nodes {
		if other.Starting || other.Replicas == 0 {
			continue
		}
		for name, state := range other.Indexes {
			own, isKnown := n.Indexes[name]
			isComing := own == wire.IndexBuilding || (mayBeUnknown && !isKnown)
			if isComing && state == wire.IndexComplete {
				index = max(index, name) // the same one in each call
			}
		}
	}
	return index
}
