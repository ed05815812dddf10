package status

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// judgeHistories reports the nodes that were set back, and the replicas that have halted. These reasons come first,
// because the usual remedy for the others is to delete a data directory.
func (h *Health) judgeHistories(v *View) {
	var setBack []string
	for _, n := range v.Status.Nodes {
		setBack = append(setBack, n.SetBack...)
		if len(n.Halted) == 0 {
			continue
		}
		groups := partitionList(n.Halted)
		if n.Halted[0] < 0 {
			groups = "the meta group"
			if len(n.Halted) > 1 {
				groups += " and " + partitionList(n.Halted[1:])
			}
		}
		h.because(Degraded, "node %s has halted replicas that contradict their leaders (%s), and may have the only "+
			"copy of acknowledged writes: keep its data directory, and see docs/recovery.md#a-replica-has-halted",
			n.Name, groups)
	}
	slices.Sort(setBack)
	for _, id := range slices.Compact(setBack) {
		h.because(Degraded, "node %s was set back to an old copy of its data directory, and is refused: "+
			"follow docs/recovery.md#a-node-was-set-back before you stop a node or delete data", v.Name(id))
	}
}

// judgePowerCuts names the nodes without which partitions cannot elect a leader after a power cut.
func (h *Health) judgePowerCuts(v *View) {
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
		advice := "it runs, so check its disk and its links if this lasts"
		if v.Down(awaited.ID) {
			advice = "start it, or give up these writes with vega-client cluster remove " + awaited.Name + " --force"
		}
		h.because(Unavailable, "after a power cut, %s must wait for node %s, which may have the newest writes: "+
			"%s (docs/recovery.md#after-a-power-cut)", partitionList(waiting), awaited.Name, advice)
	}
}

// needsLogOf reports whether a partition has no leader, and needs the log of a node after a power cut.
func (v *View) needsLogOf(p *wire.PartitionStatus, node string) bool {
	waits := func(r wire.ReplicaStatus) bool {
		return !v.Down(r.Node) && slices.Contains(v.Node(r.Node).WaitsFor[node], p.Number)
	}
	return v.Down(p.Leader) && slices.ContainsFunc(p.Replicas, waits)
}
