//go:build race && (integration || long)

package server

const raceDetector = true
