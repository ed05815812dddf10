//go:build simulated

package search

import "time"

// SimBuildTime is the minimum time that building a search index takes in a simulation. Without it,
// builds would be instantaneous, because computation does not advance the simulated clock, and no
// search would ever encounter an unfinished index.
var SimBuildTime time.Duration

// prolongScan is called when a build, which began at started, has finished scanning a table. It
// reports whether the scan should start over because the build has not yet lasted for SimBuildTime.
// If so, it first sleeps, which lets the simulated clock advance.
func prolongScan(started time.Time) bool {
	if time.Since(started) >= SimBuildTime {
		return false
	}
	time.Sleep(50 * time.Millisecond)
	return true
}
