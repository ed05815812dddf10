// Package limits tests the limits in docs/limits.md. For each one, a request at the limit succeeds,
// and a larger request is rejected with an error that names the limit. Both must stay within a cap
// on CPU time and on allocated memory.
//
// A row that is added to that page fails the tests until it has a case here, or is listed in
// coverage_test.go with the test that covers it.
//
// The rows that need more than a fraction of a second run only with -expensive, as in
// `make test-limits`.
package limits
