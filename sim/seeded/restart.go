//go:build faketime

package seeded

import _ "unsafe" // for go:linkname

// Restart reseeds all random number generators and advances the clock to the next full second. The
// rest of the run is independent of anything that the program computed earlier, which allows two
// different programs to produce the same run. The caller must be the program's only goroutine.
func Restart(seed uint64) { restart(seed) }

//go:linkname restart runtime.seededRestart
func restart(seed uint64)
