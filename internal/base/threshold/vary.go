//go:build !simulated

package threshold

// Vary returns n, except in a simulation.
func Vary(n int) int { return n }
