//go:build long

package suite

// Long reports whether the tests were built with the "long" build tag, as `make check-all` does.
// Long runs use more iterations and larger data, and include the slowest tests. Use [Size] to
// choose a value that depends on it.
const Long = true
