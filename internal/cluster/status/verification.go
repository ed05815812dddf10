package status

import (
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// checkVerification reports replicas whose data has diverged, and replicas that the last
// consistency check could not compare.
func (h *Health) checkVerification(v *View) {
	var incomplete []int
	for _, p := range v.Status.Partitions {
		if text := v.ReplicaDifference(&p); text != "" {
			h.addReason(Degraded, "%s", text)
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
	case p.Verification.NoMajority:
		return fmt.Sprintf("the replicas of partition %d differ, and no majority agrees (%s): "+
			"see vega-client cluster replace --help", p.Number, list)
	}
	return fmt.Sprintf("partition %d has different data on %s than on the majority of its replicas: "+
		"run vega-client cluster replace %d %s", p.Number, list, p.Number, names[0])
}
