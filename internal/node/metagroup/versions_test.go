package metagroup

import (
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

func TestDefinitions_EachSettingThatRelease010LacksHasAVersion(t *testing.T) {
	// The settings of release 0.1.0. Never change this list.
	first := strings.Fields(`replicas move-rate max-moves replace-after auto-split split-bytes split-rate
		partitions-per-node leaders keyspace-events archive archive-keep`)
	for _, d := range Definitions() {
		if v := newerSettings[d.Key]; slices.Contains(first, d.Key) == (v > clusterversion.V1) {
			t.Errorf("the setting %s has version %d: list exactly the new settings in newerSettings", d.Key, v)
		}
	}
}

func TestPropose_RefusesANewerOpUntilTheVersionIsRaised(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, _ := start(t)
		_, err := r.Commit(t.Context(), &meta.FlushScripts{})
		if err == nil || !strings.Contains(err.Error(), "flush-scripts needs cluster version 2") {
			t.Errorf("at version 1, the op gets %v, want a refusal", err)
		}
		if _, err := r.Commit(t.Context(), &meta.SetSetting{Key: SettingAgreedVersion, Value: "2"}); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Commit(t.Context(), &meta.FlushScripts{}); err != nil || r.View().Scripts.Flushes != 1 {
			t.Errorf("at version 2, the op gets %v (flushes: %d), want it executed once", err, r.View().Scripts.Flushes)
		}
	})
}
