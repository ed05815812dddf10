//go:build race && (integration || long)

package server_test

const raceDetector = true
