// Package suite has what all tests share: a quick and a long form, a seed, and waiting for a condition.
//
// The tests run in three forms, each of which includes the one before:
//
//	go test ./...           no build tag   unit tests, the course, and a few smoke tests
//	make test-integration   integration    also the tests of whole servers and built programs
//	make check-all          long           more rounds, larger data, and the slowest tests
//
// So an integration test has the constraint `integration || long`. Put it only on test files, so that
// the first two forms share all compiled packages.
//
// A test that repeats something takes its count from [Size]:
//
//	for seed := range suite.Size(5, 60) { … }
//
// A test that cannot be made quick is in a file with the build tag long. Its feature also needs a
// quick test, at a lower level or with fewer nodes.
//
// A test that runs the simulator has the constraint `simulator || long`, because it first compiles
// the standard library and the server once more. Continuous integration runs these tests, too.
//
// A test that waits for an election or a timeout belongs on a simulated clock (package bubble). If it
// needs real sockets or processes, it calls t.Parallel, and its package's TestMain calls [Overlap].
package suite
