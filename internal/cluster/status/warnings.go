package status

import (
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Warnings returns the consequences that an administrator should be told about before request r is
// executed, one sentence per warning.
//
// It covers the requests that move replicas between nodes: draining a node (moving all of its
// replicas elsewhere), removing a node, and rebalancing. A forced removal (r.Force) does not wait
// for the node's replicas to move, so it can cost a partition its Raft majority. For example,
// removing one of three nodes, with three replicas configured, yields "without it the cluster has 2
// nodes: each partition will have 2 replicas instead of 3".
func (v *View) Warnings(r *wire.AdminRequest) (warnings []string) {
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	nodeLeaves := r.Op == wire.AdminDrain || r.Op == wire.AdminRemove
	isImmediate := r.Op == wire.AdminRemove && r.Force
	if isImmediate {
		if lost := v.lostWith(r.Node); len(lost) > 0 {
			warn("%s without a majority when %s is gone: %s",
				CountOf(len(lost), "partition"), v.Name(r.Node), Ranges(lost))
		}
	}
	if n := v.Node(r.Node); nodeLeaves && n != nil {
		// Members counts the nodes that are eligible to hold replicas. It already excludes n if n
		// is draining or removed, which is when MayHold returns false.
		remaining := v.Members()
		if MayHold(n) {
			remaining--
		}
		if remaining < v.Status.Replicas && remaining > 0 {
			warn("the cluster will be left with %s: each partition will have %s instead of %d",
				CountOf(remaining, "node"), CountOf(remaining, "replica"), v.Status.Replicas)
		}
	}
	// An administrator can pause placement, which suspends all replica moves. This does not delay a
	// forced removal.
	movesReplicas := nodeLeaves || r.Op == wire.AdminRebalance
	if v.Status.Paused && movesReplicas && !isImmediate {
		warn("placement is paused: nothing will move until you run vega-client cluster resume")
	}
	return warnings
}

// lostWith returns the partitions that would be left without a majority of live replicas if the
// node were removed.
func (v *View) lostWith(node string) []int {
	var lost []int
	for _, p := range v.Status.Partitions {
		// c.live is the number of intact voters on running nodes, and c.majority is the quorum
		// size.
		c := v.replicas(&p)
		// A node that is down has already been excluded from the live count.
		if slices.Contains(votersOf(&p), node) && !v.Down(node) {
			c.live--
		}
		if c.live < c.majority && HasReplica(&p, node) {
			lost = append(lost, p.Number)
		}
	}
	return lost
}
