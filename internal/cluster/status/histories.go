package status

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// checkHistories reports conflicts between the logs of different nodes: a node that was rolled back
// to an old copy of its data, or a replica that has halted because its log contradicts its
// leader's. These findings are listed first because the usual remedy for other problems, deleting a
// data directory, could lose acknowledged writes here.
func (h *Health) checkHistories(v *View) {
	var rolledBack []string
	for _, n := range v.Status.Nodes {
		rolledBack = append(rolledBack, n.RolledBack...)
		if len(n.Halted) == 0 {
			continue
		}
		groups := partitionList(n.Halted)
		// A negative partition number stands for the meta group.
		if n.Halted[0] < 0 {
			groups = "the meta group"
			if len(n.Halted) > 1 {
				groups += " and " + partitionList(n.Halted[1:])
			}
		}
		h.raise(health.ReplicaHalted, n.Name, "node %s has halted replicas that contradict their leaders (%s), "+
			"and may hold the only copy of acknowledged writes", n.Name, groups)
	}
	slices.Sort(rolledBack)
	for _, id := range slices.Compact(rolledBack) {
		h.raise(health.NodeRolledBack, v.Name(id),
			"node %s was set back to an old copy of its data directory, so the cluster rejects it", v.Name(id))
	}
}

// checkPowerLoss reports the nodes that partitions must hear from before they can elect a leader
// after a power failure. The other replicas may have lost the end of their logs, so such a node may
// have the only copy of the latest writes.
func (h *Health) checkPowerLoss(v *View) {
	for _, awaited := range v.Status.Nodes {
		var waiting []int
		for _, p := range v.Status.Partitions {
			if v.needsLogOf(&p, awaited.ID) {
				waiting = append(waiting, p.Number)
			}
		}
		if len(waiting) == 0 {
			continue
		}
		advice := "it is running, so check its disk and network if this persists"
		if !v.Runs(awaited.ID) {
			advice = "start it, or abandon these writes with vega-client cluster remove " + awaited.Name + " --force"
		}
		h.raise(health.PowerFailure, awaited.Name, "after a power failure, %s must wait for node %s, which may "+
			"have the latest writes: %s", partitionList(waiting), awaited.Name, advice)
	}
}

// needsLogOf reports whether a partition has no leader because it is waiting for the given node's
// log after a power failure.
func (v *View) needsLogOf(p *wire.PartitionStatus, node string) bool {
	waits := func(r wire.ReplicaStatus) bool {
		return !v.Down(r.Node) && slices.Contains(v.Node(r.Node).WaitsFor[node], p.Number)
	}
	return v.Down(p.Leader) && slices.ContainsFunc(p.Replicas, waits)
}
