package testports

import "testing"

func TestTake_KeepsPortsWithoutAListenerUntilTheTestEnds(t *testing.T) {
	var first int
	t.Run("owner", func(t *testing.T) {
		first = Take(t, 15)
		for _, block := range []int{first, first + blockSize} {
			release, ok := claim(block, 1)
			release()
			if ok {
				t.Errorf("port %d was claimed twice", block)
			}
		}
	})
	if first < lowest || first+15 > end {
		t.Errorf("the first port is %d", first)
	}
}
