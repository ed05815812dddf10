//go:build !race && (integration || long)

package server_test

// raceDetector reports whether the tests were built with -race.
const raceDetector = false
