package config

import "slices"

// Common returns the settings that should have the same values on all nodes of a cluster, by name:
// durability, the log, and limits. What belongs to one machine, such as addresses, directories and
// files, is not among them.
func Common(c *Server) map[string]string {
	common := map[string]string{}
	for _, s := range Settings() {
		if slices.Contains([]string{groupData, groupLog, groupLimits}, s.Group) &&
			!slices.Contains([]string{"data-dir", "partitions"}, s.Name) {
			common[s.Name] = s.Get(c)
		}
	}
	return common
}
