package dataset

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/request"
)

// CheckPatterns returns an error if a command's key patterns could match keys outside the partition
// of its first key. To stay within one partition, a pattern must contain a hash tag before its
// first asterisk, as in SORT {shop}ids BY {shop}price_*. This restriction applies only in a
// cluster.
func CheckPatterns(slots *ring.Table, cmd *request.Command) error {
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
