package status

import (
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file implements the readiness check that an orchestrator, such as Kubernetes, uses to pace a
// rolling restart. It examines every partition, each of which is a Raft group, as well as the meta
// group.
//
// In a partition's status, Voters lists the nodes that vote now, and Target lists the nodes that
// should host a replica. A move transfers a replica to another node in order to bring the two into
// agreement.

// WhyNotReady explains why the node that produced the status is not ready yet, or returns "" if the
// node holds all the replicas that it should. An orchestrator stops the next node as soon as this
// one is ready, so readiness means that this node can cover for another one.
//
// joined indicates that the node has never been ready since it joined the cluster. Such a node
// waits until it has received its full share of replicas. A node that restarts with its data only
// has to catch up. If it also waited for moves, restarting all nodes during a long move would leave
// none of them ready.
//
// A node never waits for a partition that has no majority, or that needs a missing node after a
// power failure, because it cannot help such a partition.
func (v *View) WhyNotReady(joined bool) string {
	st := v.Status
	// Forming is nonzero while a new cluster is still waiting for its initial voters.
	if st.Forming > 0 {
		return wire.FormingText(st.Forming)
	}
	self := v.Node(st.Node)
	// A node that is unknown, draining or removed has no replicas to wait for.
	if self == nil || !MayHold(self) {
		return ""
	}
	isNew := joined || self.Replicas == 0

	var behind []int
	// candidates collects the voters of the groups in which this node does not vote. This node may
	// be replacing one of them.
	var candidates []string
	if !slices.Contains(st.Meta.Voters, self.ID) {
		candidates = slices.Clone(st.Meta.Voters)
	}
	for _, p := range st.Partitions {
		// A voter is awaited if the partition cannot elect a leader without seeing its log, because
		// the other replicas may have lost the latest writes in a power failure.
		isAwaited := func(voter string) bool { return v.Down(voter) && v.needsLogOf(&p, voter) }
		if c := v.replicas(&p); c.live < c.majority || slices.ContainsFunc(p.Voters, isAwaited) {
			continue
		}
		if v.isBehind(&p, self.ID, isNew) {
			behind = append(behind, p.Number)
		}
		if !slices.Contains(p.Voters, self.ID) {
			candidates = append(candidates, p.Voters...)
		}
	}
	if len(behind) > 0 {
		return "this node is catching up with " + partitionList(behind)
	}
	if n := v.predecessor(self, candidates, isNew); n != nil {
		return fmt.Sprintf("this node has not taken over from node %s, which is %s: "+
			"see vega-client cluster status", n.Name, n.State)
	}
	if isNew && v.placementPending() {
		return "this node is waiting for its share of the replicas: see vega-client cluster status"
	}
	return ""
}

// isBehind reports whether a node still has to catch up with a partition. That is the case if the
// node is waiting to become a voter, or if it is a voter but the leader has not confirmed that its
// replica is up to date.
func (v *View) isBehind(p *wire.PartitionStatus, node string, isNew bool) bool {
	if !slices.Contains(p.Voters, node) {
		needed := isNew || len(p.Voters) < len(p.Target) // for example, after its replica was corrupt
		return needed && slices.Contains(p.Target, node)
	}
	current := slices.ContainsFunc(p.Replicas, func(r wire.ReplicaStatus) bool {
		return r.Node == node && v.isCurrent(p, &r)
	})
	return !current || v.Down(p.Leader) || v.Corrupt(p.Number, node)
}

// predecessor returns the first of the given voters that is down and that self is probably
// replacing, or nil if there is none. It assumes a replacement if the two nodes have the same
// address, or if self is new and has never seen the other node.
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

// placementPending reports whether the cluster is about to move replicas or split partitions. It
// returns false while any node is down, because most of those steps are postponed until the node
// returns.
func (v *View) placementPending() bool {
	st := v.Status
	anyDown := slices.ContainsFunc(st.Nodes, func(n wire.NodeStatus) bool { return n.Absent() })
	splitting := slices.ContainsFunc(st.Partitions, func(p wire.PartitionStatus) bool { return p.Splitting > 0 })
	lacksMetaVoters := len(st.Meta.Voters) < min(v.Members(), safeVoters)
	stepsPlanned := len(st.Moves)+st.MovesWaiting+st.Splits.Waiting > 0
	awaitsRoom := st.Room.Repairs != nil
	return !anyDown && (splitting || lacksMetaVoters || stepsPlanned || awaitsRoom)
}

// AwaitedIndex returns the name of a search index that node n is still building and that a ready
// node has completed, or "" if there is none. Restarting that other node before the build finishes
// could cause searches to fail. If mayBeUnknown is set, an index also counts when n has not read
// its definition yet.
func (v *View) AwaitedIndex(n *wire.NodeStatus, mayBeUnknown bool) (index string) {
	if n == nil || v.Status.Replicas == 1 { // with one replica, no other node could take over
		return ""
	}
	for _, other := range v.Status.Nodes {
		if other.Starting || other.Replicas == 0 {
			continue
		}
		for name, state := range other.Indexes {
			ownState, isKnown := n.Indexes[name]
			isPending := ownState == wire.IndexBuilding || (mayBeUnknown && !isKnown)
			if isPending && state == wire.IndexComplete {
				index = max(index, name) // choose deterministically, despite map order
			}
		}
	}
	return index
}
