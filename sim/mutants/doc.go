// Command mutants proves that the tests find known bugs (package mutant). For each bug it shows after how
// many simulated clusters it is found, and by which test.
//
//	go run -tags mutants ./sim/mutants                   # all of them; make mutants
//	go run -tags mutants ./sim/mutants -only early-ack
//	go run -tags mutants ./sim/mutants -update-docs      # and write their rows into docs/reliability.md
//
// With -only, -update-docs leaves the rows of the other mutants as they are.
//
// First it runs the same clusters and tests without a bug, because a test that fails then proves nothing.
// The exit code is 1 if this fails, or if a bug is not found.
package main
