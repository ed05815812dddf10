//go:build !faketime

package search

import "time"

// prolongScan always returns false. It has an effect only in simulation builds (see
// scan_time_simulated.go).
func prolongScan(time.Time) bool { return false }
