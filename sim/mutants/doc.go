// Package mutants loads the known bugs, called mutants, that the project uses to verify its own
// tests. This technique is known as mutation testing.
//
// Each mutant is a file in the patches directory. The file consists of a header, followed by a
// unified diff that introduces the bug:
//
//	A partition executes a write to a slot that it no longer owns.
//
//	Test: go test -run TestSplit_GroupRejectsMovedSlots ./internal/cluster/statemachine
//	Simulator: -partitions 1 -nodes 3 -faults stalls -features neighbours,splits
//
//	--- a/internal/cluster/statemachine/apply.go
//	+++ b/internal/cluster/statemachine/apply.go
//	@@ ...
//
// The Test line names a test that must fail when the patch is applied. For an integration test, add
// -tags integration before -run. The optional Simulator line lists the simulator flags that find
// the bug most quickly. The command in the run directory verifies both lines without modifying the
// source tree. To study a bug in an editor or a debugger, apply its patch with git apply, and
// revert it afterward with git apply -R.
//
// To add or update a mutant, introduce the bug in the source, paste the output of git diff -U2
// below the header, and revert your change. This package locates each hunk by its text and ignores
// its line numbers, so a patch becomes stale only when the lines that it contains change. Running
// go test ./sim/mutants detects stale patches within a second.
package mutants
