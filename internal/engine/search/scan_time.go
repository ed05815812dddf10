//go:build !simulated

package search

import "time"

// prolongScan reports whether the table scan that builds a search index should start over even
// though it has finished. In a normal build, it never should. Simulation builds, in which a scan
// takes no simulated time, replace this function so that searches can encounter an unfinished index
// (see scan_time_simulated.go).
func prolongScan(time.Time) bool { return false }
