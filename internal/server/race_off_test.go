//go:build !race && (integration || long)

package server_test

// raceDetector reports whether the tests were built with -race. Build tags select either this file
// or race_on_test.go, which sets it to true.
//
// The tests that require zero allocations per command enforce that only when raceDetector is false,
// because the race detector makes sync.Pool drop items at random.
const raceDetector = false
