//go:build faketime

package version

// Nodes send their build names to each other. In a simulation, the name must not include the
// executable's checksum, because the same seed would then run differently in each build and in a
// browser.
func init() { commit = "build" }
