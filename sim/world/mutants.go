package world

import (
	"cmp"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
)

// MutantFlags returns the flags of the runs that find a mutant fastest, without -mutant itself. It
// returns nil for a mutant that no run is known to find.
func MutantFlags(b mutant.Bug) []string {
	flags := cmp.Or(clusterMutants[b], workloadMutants[b])
	if flags == "" {
		return nil
	}
	return strings.Fields("-features none " + flags)
}
