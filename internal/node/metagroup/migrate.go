package metagroup

import (
	"strconv"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
)

// This file converts the cluster settings that earlier releases have stored.

// settingSplitRate is the predecessor of SettingSplitBusy. Its value 0 disables splits for load, and
// any other value has no effect. Nodes can store it below splitRateEnds.
const (
	settingSplitRate = "split-rate"
	splitRateEnds    = clusterversion.V6
)

func hasZeroSplitRate(view *meta.State) bool {
	rate, err := strconv.Atoi(view.Setting(settingSplitRate))
	return err == nil && rate == 0
}

// MigrateSettings returns the next command that converts an obsolete setting, or nil if there is
// none. The settings have the same effect before and after each command, so a new leader can resume
// at any point.
func MigrateSettings(view *meta.State) meta.Op {
	switch {
	case view.Setting(settingSplitRate) == "" || AgreedVersion(view) < splitRateEnds:
		return nil
	case hasZeroSplitRate(view) && view.Setting(SettingSplitBusy) != "0":
		return &meta.SetSetting{Key: SettingSplitBusy, Value: "0"}
	}
	return &meta.SetSetting{Key: settingSplitRate}
}
