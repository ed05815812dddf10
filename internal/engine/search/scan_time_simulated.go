//go:build faketime

package search

import "time"

// SimBuildTime is how long a build takes in a simulation, where computing takes no time.
var SimBuildTime time.Duration

// prolongScan reports whether a scan must start again, because its build has not taken long enough.
func prolongScan(started time.Time) bool {
	if time.Since(started) >= SimBuildTime {
		return false
	}
	time.Sleep(50 * time.Millisecond)
	return true
}
