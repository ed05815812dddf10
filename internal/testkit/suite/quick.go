//go:build !long

package suite

// Long reports whether the tests were built with the tag long.
const Long = false
