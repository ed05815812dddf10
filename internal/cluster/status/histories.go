package status

import "slices"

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
			"copy of acknowledged writes: keep its data directory, and see docs/operations.md#a-replica-has-halted",
			n.Name, groups)
	}
	slices.Sort(setBack)
	for _, id := range slices.Compact(setBack) {
		h.because(Degraded, "node %s was set back to an old copy of its data directory, and is refused: "+
			"follow docs/operations.md#a-node-was-set-back before you stop a node or delete data", v.Name(id))
	}
}
