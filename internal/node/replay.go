package node

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/node/datadir"
)

// At a start, the node replays the log of each group on top of its snapshot, and checks that both
// together are complete. Several goroutines do that, each for some of the groups (replayer.go).
// Afterwards it compares the groups with each other (recovery_check.go).
//
// The data of a removed replica is never mixed with that of a later replica of the same group:
// Reset is called before the first record of the later replica.

// finishRecovery returns an error that names all groups that lack entries. If the meta group is complete,
// quarantine gets the error of each incomplete partition, and its result replaces that error.
func finishRecovery(groups []*datadir.GroupRecovery, quarantine func(group int, why error) error) error {
	errs := make([]error, len(groups))
	for i, g := range groups {
		errs[i] = g.Finish()
		if metaComplete := errs[0] == nil; metaComplete && errs[i] != nil {
			errs[i] = quarantine(i, errs[i])
		}
	}
	return errors.Join(errs...)
}
