package node

import (
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/node/datadir"
)

// At a start, the node replays the log of each group on top of its snapshot, and checks that both
// together are complete. Several goroutines do that, each for some of the groups (replayer.go).
// Afterwards it compares the groups with each other (recovery_check.go).
//
// The data of a removed replica is never mixed with that of a later replica of the same group:
// Reset is called before the first record of the later replica.

// finishRecovery returns an error that names all groups that lack entries. If the meta
// group is complete, finishRecovery calls quarantine for each incomplete partition. quarantine
// reports whether the partition has peers that can replace this node's replica; if not, refusal may
// contain the reason. A replica in quarantine is not part of the error. quarantine may be nil.
func finishRecovery(
	groups []*datadir.GroupRecovery, quarantine func(i int, err error) (quarantined bool, refusal string),
) error {
	errs := make([]error, len(groups))
	for i, g := range groups {
		errs[i] = g.Finish()
		if errs[i] == nil || i == 0 || errs[0] != nil || quarantine == nil {
			continue
		}
		switch quarantined, refusal := quarantine(i, errs[i]); {
		case quarantined:
			errs[i] = nil
		case refusal != "":
			errs[i] = fmt.Errorf("%w; %s", errs[i], refusal)
		}
	}
	return errors.Join(errs...)
}
