package status

import (
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file reports the results of the cluster's consistency check. In that check, all replicas of
// a partition hash their data at the same Raft log index, so the hashes must be equal. A
// partition's Verification field lists the nodes whose hash disagreed with the majority (Differing)
// and those that did not report a hash (Unchecked).

// checkVerification marks the cluster as degraded if any replica has diverged. A replica that could
// not be compared is not known to be wrong, so it results only in an informational note.
func (h *Health) checkVerification(v *View) {
	var incomplete []int
	for _, p := range v.Status.Partitions {
		if text := v.ReplicaDifference(&p); text != "" {
			h.raise(health.ReplicasDiffer, "", "%s", text).Subject = partitionList([]int{p.Number})
		} else if len(p.Verification.Unchecked) > 0 && len(p.Replicas) > 1 {
			incomplete = append(incomplete, p.Number)
		}
	}
	if len(incomplete) > 0 {
		h.note("the last check could not compare all replicas of %s: try vega-client cluster verify",
			partitionList(incomplete))
	}
}

// ReplicaDifference describes which replicas of a partition have diverged and what to do about it.
// It returns "" if no replica is known to differ.
func (v *View) ReplicaDifference(p *wire.PartitionStatus) string {
	var names []string
	for _, node := range p.Verification.Differing {
		names = append(names, v.Name(node))
	}
	list := strings.Join(names, ", ")
	switch {
	case len(names) == 0:
		return ""
	// Any of the listed replicas could be the correct one, so don't recommend one for replacement.
	case p.Verification.NoMajority:
		return fmt.Sprintf("the replicas of partition %d differ, and no majority agrees (%s): "+
			"see vega-client cluster replace --help", p.Number, list)
	}
	return fmt.Sprintf("partition %d has different data on %s than on the majority of its replicas: "+
		"run vega-client cluster replace %d %s", p.Number, list, p.Number, names[0])
}
