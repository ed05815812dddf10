//go:build faketime

package version

// Nodes send the name of their build to each other. In a simulation it must not have the checksum of the
// program, or a seed would run differently in each build, and in a browser.
func init() { commit = "build" }
