// Command run proves that the tests find the known bugs of package mutants. Start it in the module's root.
//
//	go run ./sim/mutants/run                       # all mutants; make mutants
//	go run ./sim/mutants/run -v early-ack          # one, with its patch and the message of its test
//	go run ./sim/mutants/run -seeds 50 early-ack   # also search for it in 50 simulated clusters
//	go run ./sim/mutants/run -update-docs          # search, and write the results into docs/reliability.md
//
// The compiler gets patched copies of the files (go build -overlay), so the source does not change.
// A failure proves something only if the bug has caused it. So each test, and each seed that fails, also runs
// without the patch. A patch that does not compile and a test that hangs do not count as caught.
//
// The exit code is 0 if each mutant is caught by its test, 1 if one is not, and 2 after a wrong argument.
package main
