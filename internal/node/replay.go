package node

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/node/datadir"
)

// At startup, the node replays each group's log records on top of the group's snapshot, and
// verifies that together they have no gaps. The groups are divided among several goroutines
// (replayer.go). Afterward, the node checks that the groups are consistent with each other
// (recovery_check.go).
//
// The data of a removed replica is never mixed with the data of a later replica of the same group,
// because Reset is called before the later replica's first record is applied.

// finishRecovery finishes the recovery of each Raft group, and returns an error that lists all the
// groups with missing entries. groups[0] is the meta group, and the rest are the partitions.
//
// If the meta group is complete, the error for each incomplete partition is passed to quarantine
// and replaced by its result. quarantine returns nil if it has set the replica aside for other
// nodes to replace, which lets the node start without it.
func finishRecovery(groups []*datadir.GroupRecovery, quarantine func(group int, cause error) error) error {
	errs := make([]error, len(groups))
	for i, g := range groups {
		errs[i] = g.Finish()
		// Group 0 is the meta group. It is never quarantined, because its own error makes
		// metaComplete false.
		if metaComplete := errs[0] == nil; metaComplete && errs[i] != nil {
			errs[i] = quarantine(i, errs[i])
		}
	}
	return errors.Join(errs...)
}
