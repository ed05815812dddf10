//go:build !long

package suite

// Long reports whether the tests were built with the "long" build tag. Without the tag, as in a
// plain `go test`, tests use fewer iterations and smaller data so that they finish quickly. Use
// [Size] to choose a value that depends on it.
const Long = false
