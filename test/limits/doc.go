// Package limits tests the limits in docs/limits.md. For each one, a request at the limit succeeds,
// and a larger request is rejected with an error that names the limit. Both must stay within a cap
// on CPU time and on allocated memory.
//
// The rows that need more than a fraction of a second run only with -expensive, as in
// `make test-limits`.
package limits
