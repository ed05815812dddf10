// Package runtime contains a file that package seeded adds to Go's runtime package when it builds a
// deterministic program. The file derives goroutine scheduling and random numbers from a seed, and
// simulates the clock. The edits in ../edits.go insert the calls to it.
//
// The directory name starts with an underscore so that the go command ignores it, because the file
// compiles only as part of the standard library.
package runtime
