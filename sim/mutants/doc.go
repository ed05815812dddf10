// Package mutants reads the known bugs with which the project tests its tests (mutation testing).
//
// Each mutant is one file in the folder patches: a header, and a unified diff that makes the mistake.
//
//	A partition executes a write of a slot that it has given away.
//
//	Test: go test -run TestSplit_GroupRefusesTheSlotsThatItHasGivenAway ./internal/cluster/statemachine
//	Simulator: -partitions 1 -nodes 3 -faults stalls -features neighbours,splits
//
//	--- a/internal/cluster/statemachine/apply.go
//	+++ b/internal/cluster/statemachine/apply.go
//	@@ ...
//
// For an integration test, write -tags integration before -run.
//
// The test must fail with the patch. The line Simulator is optional: it has the flags of the simulated
// clusters that find the bug soonest. The command in the folder run checks both, without changing the source.
// To study a bug in an editor or a debugger, use git apply, and afterwards git apply -R.
//
// To add or fix a mutant, make the mistake in the source, put the output of git diff -U2 below the header,
// and undo the mistake. This package finds a hunk by its text and ignores its line numbers, so a patch becomes
// stale only when its own lines change. go test ./sim/mutants reports that within a second.
package mutants
