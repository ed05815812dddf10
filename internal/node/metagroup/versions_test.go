package metagroup

import (
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
)

// TestDefinitions_EachSettingAddedAfterRelease060HasAVersion guards rolling upgrades. An older node
// would ignore a setting that it does not know, so every new setting must be listed in
// newerSettings with the cluster version that introduced it.
func TestDefinitions_EachSettingAddedAfterRelease060HasAVersion(t *testing.T) {
	// These are the settings that release 0.6.0 supports.
	original := strings.Fields(`replicas move-rate max-moves replace-after auto-split split-bytes
		partitions-per-node leaders keyspace-events archive archive-keep verify-interval min-replicas idle-time
		split-busy databases`)
	for _, d := range Definitions() {
		// Each setting must be either original or listed with a newer version, but not both.
		if v := newerSettings[d.Key]; slices.Contains(original, d.Key) == (v > clusterversion.Oldest) {
			t.Errorf("setting %s has version %d in newerSettings, which must list exactly the settings "+
				"added after release 0.6.0", d.Key, v)
		}
	}
}
