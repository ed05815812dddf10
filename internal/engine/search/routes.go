package search

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// routes helps choose the node that searches each partition. A search runs as a series of attempts,
// called rounds, and any replica with a complete index can serve a partition. A node whose index is
// still being built or is out of memory declines the search. routes records these outcomes, so that
// later rounds can choose other nodes.
type routes struct {
	retries int // number of rounds that failed with errRetry
	// declined maps each node whose index is incomplete to the partitions that it can still search.
	declined map[ring.NodeID][]int
	// declineErr is the reason that the nodes declined. It is an OOM error only if they all ran out
	// of memory.
	declineErr error
	// lackedMemory is set once a round has failed because another node had no memory for it.
	lackedMemory bool
}

// assignment is the set of partitions that a round assigns to another node.
type assignment struct {
	node     ring.NodeID
	isLeader bool // whether node leads the first partition
	assigned []position
}

// recordDecline inspects the error that a node returned. If the node declined because its index is
// incomplete, recordDecline returns errDeclined, and later rounds use that node only for the
// partitions in searchable. Any other error is returned unchanged.
func (t *routes) recordDecline(node ring.NodeID, err error, searchable []int) error {
	if !isDeclined(err) {
		return err
	}
	if len(t.declined) == 0 || isUnfinished(err) {
		t.declineErr = err
	}
	if _, declinedBefore := t.declined[node]; declinedBefore {
		searchable = nil // otherwise the search could retry this node forever
	}
	if t.declined == nil {
		t.declined = map[ring.NodeID][]int{}
	}
	t.declined[node] = searchable
	return errDeclined
}

// hasDeclined reports whether a node is known to be unable to search a partition.
func (t *routes) hasDeclined(node ring.NodeID, number int) bool {
	searchable, isIncomplete := t.declined[node]
	return isIncomplete && !slices.Contains(searchable, number)
}

// self returns this node's ID, or the zero ID on a standalone node.
func (r *round) self() (node ring.NodeID) {
	if r.data.Clustered {
		node = r.data.Node.Transactions().Leaders.Self()
	}
	return node
}

// assignPartitions assigns each partition to a node and records a committed log index for it. It
// fails if all of a partition's nodes have declined.
func (r *round) assignPartitions(slots *ring.Table) error {
	r.partitions = slots.Len()
	self := r.self()
	for _, p := range r.data.Partitions[:r.partitions] {
		node, found := r.chooseNode(p, self)
		if !found {
			return r.routes.declineErr
		}
		at := position{p.Number, r.seen[p.Number].Load()}
		if node == self {
			at.index = max(at.index, p.Raft().Visible())
			r.assigned = append(r.assigned, at)
			continue
		}
		i := slices.IndexFunc(r.remote, func(s assignment) bool { return s.node == node })
		if i < 0 {
			i = len(r.remote)
			leader := r.data.Node.Transactions().Leader(p.Number)
			r.remote = append(r.remote, assignment{node: node, isLeader: node == leader})
		}
		r.remote[i].assigned = append(r.remote[i].assigned, at)
	}
	return nil
}

// chooseNode selects the node that will search p. It prefers this node, then the leader, and then
// rotates through the other voters. It returns the zero ID if it chooses the leader but the leader
// is unknown.
func (r *round) chooseNode(p *partition.Partition, self ring.NodeID) (node ring.NodeID, found bool) {
	hasDeclined := func(node ring.NodeID) bool { return r.routes.hasDeclined(node, p.Number) }
	if !r.data.Clustered {
		return self, !hasDeclined(self)
	}
	// A local follower is tried only until a round has failed, because it may be lagging or
	// isolated.
	isCurrent := p.Leads() || (r.routes.retries == 0 && r.data.Set.Reader.Follows(p))
	if isCurrent && !hasDeclined(self) {
		return self, true
	}
	cluster := r.data.Node.Transactions()
	if leader := cluster.Leader(p.Number); !hasDeclined(leader) {
		return leader, true
	}
	var voters []ring.NodeID
	if placements := cluster.Meta.View().Placements; p.Number < len(placements) {
		voters = slices.DeleteFunc(placements[p.Number].Voters(), func(node ring.NodeID) bool {
			return hasDeclined(node) || (node != self && !cluster.Network.Reaches(node))
		})
	}
	if len(voters) == 0 {
		return node, false
	}
	return voters[r.routes.retries%len(voters)], true
}
