//go:build !linux || faketime

package scheduler

// yieldThread does nothing outside Linux and in simulations.
func yieldThread() {}
