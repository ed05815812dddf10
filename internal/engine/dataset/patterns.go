package dataset

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/request"
)

// CheckPatterns returns an error if a command's key patterns could match keys outside the partition
// of its first key. A partition is a range of hash slots, and slots is the table that maps keys to
// partitions. In a cluster, a partition can read only its own keys when it executes a command.
//
// Key patterns are the BY and GET arguments of SORT, in which the asterisk is replaced with each
// element to form a key. Those keys are unknown in advance, so their partition is certain only if a
// complete hash tag comes before the asterisk:
//
//	SORT {shop}ids BY {shop}price_*   accepted: every key hashes like "shop"
//	SORT {shop}ids BY price_*         rejected: the slot depends on the element
func CheckPatterns(slots *ring.Table, cmd *request.Command) error {
	// With a single partition, no key can be anywhere else.
	if slots.Len() == 1 {
		return nil
	}
	for _, pattern := range cmd.Spec.PatternsOf(cmd.Args) {
		keys := cmd.KeyList()
		prefix, _, _ := bytes.Cut(pattern, []byte("*"))
		if !ring.HasTag(prefix) || slots.Of(prefix) != slots.Of(keys.At(0)) {
			return request.ErrOnePartition
		}
	}
	return nil
}
