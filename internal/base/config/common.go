package config

import "slices"

// Common returns the settings that should be the same on every node of a cluster, as a map from
// name to value. These are the data and durability settings, the log settings and the limits.
// Machine-specific settings, such as addresses and paths, are excluded.
func Common(c *Server) map[string]string {
	common := map[string]string{}
	// Read the values directly from rows bound to c. Setting.Get would rebuild the rows for each
	// value, which is too slow to do for every status report.
	for _, s := range slices.Concat(dataSettings(c), logSettings(c), limitSettings(c)) {
		if s.Name != "data-dir" && s.Name != "partitions" && s.Name != "compression-dictionary" {
			common[s.Name] = s.value.String()
		}
	}
	return common
}
