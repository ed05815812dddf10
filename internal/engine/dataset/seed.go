package dataset

import (
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
)

// AddSeed attaches a random seed to the last op of an entry if the op's command makes random
// choices, so that all replicas make the same choices. The op begins at entry[start]. The entry's
// cluster version must already be set.
func AddSeed(entry []byte, start int, spec *command.Spec) []byte {
	if !spec.UsesRandom || command.VersionOf(entry) < clusterversion.V4 {
		return entry
	}
	return command.AppendSeed(entry, start, rand.Uint64()|1)
}
