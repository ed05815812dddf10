//go:build !linux || simulated

package scheduler

// yieldThread does nothing in this build, so Yield gives way only to other goroutines. On Linux it
// also offers the CPU to other threads, except in simulations, which use the simulated build tag to
// run on a fake clock.
func yieldThread() {}
