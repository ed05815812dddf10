package dataset

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/request"
)

// CheckPatterns returns an error if a command could find keys by its patterns that are outside the
// partition of its first key. A pattern for one partition has a hash tag before the first star:
// SORT {shop}ids BY {shop}price_*. The rule holds only in a cluster.
func CheckPatterns(slots *ring.Table, cmd *request.Command) error {
	if slots.Len() == 1 {
		return nil
	}
	for _, pattern := range cmd.Spec.PatternsOf(cmd.Args) {
		keys := cmd.KeyList()
		before, _, _ := bytes.Cut(pattern, []byte("*"))
		if !ring.HasTag(before) || slots.Of(before) != slots.Of(keys.At(0)) {
			return request.ErrOnePartition
		}
	}
	return nil
}
