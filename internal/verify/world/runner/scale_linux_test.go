//go:build scale && (simulator || long)

package runner

import "testing"

// `make sim-scale` runs this test.
// It needs about ten minutes and up to 14 GiB.
func TestScale_IdleCostAmong100NodesIsAtMostTwiceThatAmong10(t *testing.T) {
	small, large := pass(t, 1, "-scale -nodes 10"), pass(t, 1, "-scale -nodes 100")
	t.Logf("10 nodes:\n%v\n100 nodes:\n%v", &small, &large)
	a, b := small.Idle, large.Idle
	if b.Messages == 0 || b.Messages > 2*a.Messages || b.Bytes > 2*a.Bytes || b.CPUMs > 2*a.CPUMs {
		t.Errorf("among 10 nodes, %v\namong 100 nodes, %v", a, b)
	}
}
