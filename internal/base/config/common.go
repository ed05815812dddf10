package config

import "slices"

// Common returns the settings that should be the same on every node of a cluster, as a map from
// name to value. Each node includes them in its status report, so that cluster status can point out
// nodes that disagree. These are the data and durability settings, the log settings and the limits.
// Machine-specific settings, such as addresses and paths, are excluded.
func Common(c *Server) map[string]string {
	common := map[string]string{}
	// Each of these functions returns a group of setting definitions whose value fields point into
	// c. Read those fields directly, because Setting.Get would rebuild the whole group for each
	// value, which is too slow to do for every status report.
	for _, s := range slices.Concat(dataSettings(c), logSettings(c), limitSettings(c)) {
		if s.Name != "data-dir" && s.Name != "partitions" && s.Name != "compression-dictionary" {
			common[s.Name] = s.value.String()
		}
	}
	return common
}
