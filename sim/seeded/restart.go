//go:build faketime

package seeded

import _ "unsafe" // for go:linkname

// Restart restarts all random numbers from a seed, and sets the clock to the next full second.
// The rest of the run does not depend on what the program has computed before. So two different
// programs can make the same run. No other goroutine may exist.
func Restart(seed uint64) { restart(seed) }

//go:linkname restart runtime.seededRestart
func restart(seed uint64)
