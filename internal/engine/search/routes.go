package search

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// routes is what the earlier rounds of a search have learned about the nodes.
type routes struct {
	retries int // rounds that have ended with errRetry
	// declined has the nodes whose index is not complete, each with the partitions that it can still search.
	declined map[ring.NodeID][]int
	refusal  error // why; out of memory only if that holds for all of them
}

// share is the part of a round for another node.
type share struct {
	node     ring.NodeID
	isLeader bool // of the first partition
	noted    []position
}

// check returns the result of a node. If its index is not complete, later rounds ask it only for the partitions
// in searchable.
func (t *routes) check(node ring.NodeID, err error, searchable []int) error {
	if !isDeclined(err) {
		return err
	}
	if len(t.declined) == 0 || isUnfinished(err) {
		t.refusal = err
	}
	if _, isRepeated := t.declined[node]; isRepeated {
		searchable = nil // or the search could ask the same node forever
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

// self returns this node, or zero if it is standalone.
func (r *round) self() (node ring.NodeID) {
	if r.data.Clustered {
		node = r.data.Node.Transactions().Leaders.Self()
	}
	return node
}

// notePositions assigns each partition to a node. It fails if all nodes of a partition have declined.
func (r *round) notePositions(slots *ring.Table) error {
	r.partitions = slots.Len()
	self := r.self()
	for _, p := range r.data.Partitions[:r.partitions] {
		node, found := r.chooseNode(p, self)
		if !found {
			return r.routes.refusal
		}
		at := position{p.Number, r.seen[p.Number].Load()}
		if node == self {
			at.index = max(at.index, p.Raft().Visible())
			r.noted = append(r.noted, at)
			continue
		}
		i := slices.IndexFunc(r.remote, func(s share) bool { return s.node == node })
		if i < 0 {
			i = len(r.remote)
			leader := r.data.Node.Transactions().Leader(p.Number)
			r.remote = append(r.remote, share{node: node, isLeader: node == leader})
		}
		r.remote[i].noted = append(r.remote[i].noted, at)
	}
	return nil
}

// chooseNode prefers this node, then the leader, and then the other voters in turn. The leader may be unknown (zero).
func (r *round) chooseNode(p *partition.Partition, self ring.NodeID) (node ring.NodeID, found bool) {
	hasDeclined := func(node ring.NodeID) bool { return r.routes.hasDeclined(node, p.Number) }
	if !r.data.Clustered {
		return self, !hasDeclined(self)
	}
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
