//go:build simulated

package version

// The simulated tag is set for deterministic simulations, in which a given seed must always produce
// the same run. Nodes send their build names to each other, and if the commit is unknown, that name
// includes a checksum of the executable. The same seed would then run differently in each build and
// in a browser. Setting a fixed placeholder commit keeps the checksum out of the name.
func init() { commit = "build" }
