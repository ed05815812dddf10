//go:build !faketime

package search

import "time"

// prolongScan has an effect only in simulations.
func prolongScan(time.Time) bool { return false }
