// Command run verifies that the tests detect the known bugs in package mutants. Run it from the
// module root.
//
//	go run ./sim/mutants/run                       # check all mutants (same as make mutants)
//	go run ./sim/mutants/run -v early-ack          # check one, and print its patch and test output
//	go run ./sim/mutants/run -seeds 50 early-ack   # also search for it in 50 simulated clusters
//	go run ./sim/mutants/run -update-docs          # search, and update sim/mutants/RESULTS.md
//
// The command passes patched copies of the files to the compiler with go build -overlay, so it
// never modifies the source tree.
//
// A failure is meaningful only if the bug caused it, so each test and each failing seed is also run
// without the patch. A mutant does not count as caught if its patch does not compile or if its test
// hangs.
//
// The exit code is 0 if every mutant is caught by its test, 1 if any mutant is missed, and 2 if the
// arguments are invalid.
package main
