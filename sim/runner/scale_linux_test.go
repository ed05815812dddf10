//go:build scale && (simulator || long)

package runner

import "testing"

// `make sim-scale` runs this test.
// It needs about ten minutes and up to 14 GiB.
//
// Both runs have 100 nodes in one process: ten clusters of 10, and one cluster of 100. A single cluster of 10 would
// fit into the processor's caches, and look cheaper for a reason that real nodes do not have.
func TestScale_IdleCostAmong100NodesIsAtMostTwiceThatAmong10(t *testing.T) {
	small := pass(t, 1, "-scale -nodes 10 -clusters 10")
	large := pass(t, 1, "-scale -nodes 100")
	t.Logf("10 nodes:\n%v\n100 nodes:\n%v", &small, &large)
	a := small.Idle
	b := large.Idle
	if b.Messages == 0 || b.Messages > 2*a.Messages || b.Bytes > 2*a.Bytes || b.CPUMs > 2*a.CPUMs {
		t.Errorf("among 10 nodes, %v\namong 100 nodes, %v", a, b)
	}
}
