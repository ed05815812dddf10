package dataset

import (
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
)

// AddSeed gives a random seed to the last op of an entry if its command makes random choices, so that all
// replicas make the same ones. The op begins at entry[start], and the entry must already have its version.
func AddSeed(entry []byte, start int, spec *command.Spec) []byte {
	if !spec.UsesRandom || command.VersionOf(entry) < clusterversion.V4 {
		return entry
	}
	return command.AppendSeed(entry, start, rand.Uint64()|1)
}
