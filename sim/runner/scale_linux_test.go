//go:build scale && (simulator || long)

package runner

import "testing"

// This test checks that the cost of an idle node grows only slowly with the size of the cluster.
// Run it with `make sim-scale`. It takes about ten minutes and uses up to 14 GiB of memory.
//
// Both runs simulate 100 nodes in one process, first as ten clusters of 10 nodes and then as one
// cluster of 100. A single cluster of 10 nodes would fit in the CPU caches, which would make it
// look cheaper for a reason that does not apply to real nodes.
func TestScale_IdleCostAmong100NodesIsAtMostTwiceThatAmong10(t *testing.T) {
	// mustPass runs one seed with the given simulator flags and returns its statistics. Their Idle
	// field holds the messages, bytes and CPU time per node and per second while there are no
	// clients.
	small := mustPass(t, 1, "-scale -nodes 10 -clusters 10")
	large := mustPass(t, 1, "-scale -nodes 100")
	t.Logf("10 nodes:\n%v\n100 nodes:\n%v", &small, &large)
	a := small.Idle
	b := large.Idle
	if b.Messages == 0 || b.Messages > 2*a.Messages || b.Bytes > 2*a.Bytes || b.CPUMs > 2*a.CPUMs {
		t.Errorf("idle cost with 10 nodes: %v\n"+
			"idle cost with 100 nodes: %v\nwant at most twice the messages, bytes and CPU time", a, b)
	}
}
