package testports

import "testing"

// Ports that Take has returned must stay reserved even while nothing listens on them, so that a
// test can stop a server and restart it on the same ports. Take reserves them in blocks of
// blockSize (10) by binding a UDP socket to each block's first port. claim(block, 1) tries to
// reserve one block in the same way, as a competing test process would, and must fail.
func TestTake_KeepsPortsWithoutAListenerUntilTheTestEnds(t *testing.T) {
	var first int
	t.Run("owner", func(t *testing.T) {
		// Fifteen ports span two blocks of ten, so both blocks must be claimed.
		first = Take(t, 15)
		for _, block := range []int{first, first + blockSize} {
			release, ok := claim(block, 1)
			release()
			if ok {
				t.Errorf("claim(%d) succeeded, want it to fail because Take holds the block", block)
			}
		}
	})
	if first < rangeStart || first+15 > rangeEnd {
		t.Errorf("Take(15) = %d, want all ports within [%d, %d)", first, rangeStart, rangeEnd)
	}
}
