//go:build !long

package suite

// Long reports whether the tests were built with the "long" build tag.
const Long = false
