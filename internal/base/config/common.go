package config

import "slices"

// Common returns the settings that should have the same values on all nodes of a cluster, by name:
// durability, the log, and limits. What belongs to one machine, such as addresses, directories and
// files, is not among them.
func Common(c *Server) map[string]string {
	common := map[string]string{}
	// These rows are bound to c. Setting.Get would build the rows again for each value, which is too slow for
	// every status report.
	for _, s := range slices.Concat(dataSettings(c), logSettings(c), limitSettings(c)) {
		if s.Name != "data-dir" && s.Name != "partitions" && s.Name != "compression-dictionary" {
			common[s.Name] = s.value.String()
		}
	}
	return common
}
