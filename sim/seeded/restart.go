//go:build simulated

package seeded

import _ "unsafe" // for go:linkname

// Restart reseeds all random number generators, including the one that schedules goroutines, and
// advances the simulated clock to the next full second. The rest of the run is independent of
// anything that the program computed earlier, which allows two different programs to produce the
// same run. For example, a simulation in a browser can reproduce a run from the command line. The
// caller must be the program's only goroutine.
//
// Restart is implemented in the patched Go runtime (_runtime/seeded.go), so it is available only in
// programs compiled by Build or BuildWasm.
func Restart(seed uint64) { restart(seed) }

//go:linkname restart runtime.seededRestart
func restart(seed uint64)
