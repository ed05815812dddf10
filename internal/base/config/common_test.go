package config

import "testing"

// Common returns the settings that should be the same on every node of a cluster, so it must omit
// those that legitimately differ, such as addresses and paths.
func TestCommon_ExcludesMachineSpecificSettings(t *testing.T) {
	c := Default()
	c.Fsync = FsyncEverySec
	common := Common(&c)
	if common["fsync"] != FsyncEverySec || common["max-value-bytes"] == "" {
		t.Errorf("Common() = %v, want fsync everysec and a value for max-value-bytes", common)
	}
	for _, name := range []string{"addr", "data-dir", "advertise-addr", "zone", "capacity", "tls-key", "users-file"} {
		if value, ok := common[name]; ok {
			t.Errorf("Common() includes %s = %s, want machine-specific settings to be excluded", name, value)
		}
	}
}
