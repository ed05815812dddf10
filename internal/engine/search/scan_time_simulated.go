//go:build faketime

package search

import "time"

// SimBuildTime is the minimum duration of an index build in a simulation. Without it, builds would
// be instantaneous, because computation does not advance the simulated clock.
var SimBuildTime time.Duration

// prolongScan reports whether a scan should be restarted because its build has not yet lasted for
// SimBuildTime.
func prolongScan(started time.Time) bool {
	if time.Since(started) >= SimBuildTime {
		return false
	}
	time.Sleep(50 * time.Millisecond)
	return true
}
