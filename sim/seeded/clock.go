//go:build simulated

package seeded

import _ "unsafe" // for go:linkname

// IgnoreClockReads controls whether the calling goroutine's reads of the clock are ignored. A
// goroutine that reads the clock more than 1,000 times without blocking normally makes it advance.
// Optional work that needs the time, such as verbose logging, would therefore change the run. The
// setting is cleared when the goroutine blocks.
func IgnoreClockReads(ignore bool) { ignoreClockReads(ignore) }

//go:linkname ignoreClockReads runtime.seededIgnoreReads
func ignoreClockReads(ignore bool)
