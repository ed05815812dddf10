// Package suite provides helpers shared by all tests: choosing between quick and long runs, seeding
// random choices, and waiting for a condition.
//
// The tests are organized in three tiers, each of which includes the previous one:
//
//	go test ./...           no build tag   quick unit tests, the course, and a few smoke tests
//	make test-integration   integration    adds slow unit tests, whole servers and built binaries
//	make check-all          long           adds more iterations, larger data, and the slowest tests
//
// An integration test therefore uses the build constraint `integration || long`. Put the constraint
// only on test files, so that the first two tiers can share all compiled packages. A unit test
// belongs in the second tier if it needs more than about a second of CPU time.
//
// A test that runs many iterations should choose their number with [Size]:
//
//	for seed := range suite.Size(5, 60) { … }
//
// A test that is too slow even for the second tier belongs in a file with the long build tag. The
// feature that it covers still needs a quick test, at a lower level or with fewer nodes.
//
// A test that runs the simulator uses the constraint `simulator || long`, because it must first
// recompile the standard library and the server. "make check" runs these tests.
//
// A test that waits for an election or a timeout should use a simulated clock (see package bubble).
// If it needs real sockets or processes instead, it should call t.Parallel, and its package's
// TestMain should call [SetParallelism].
package suite
