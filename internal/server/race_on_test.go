//go:build race && (integration || long)

package server_test

// raceDetector reports whether the tests were built with -race. Build tags select either this file
// or race_off_test.go, which sets it to false.
//
// The race detector makes sync.Pool drop items at random, so the tests that require zero
// allocations per command skip that check when raceDetector is true.
const raceDetector = true
