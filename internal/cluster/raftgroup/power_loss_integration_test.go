//go:build integration || long

package raftgroup_test

import "testing"

// This file continues power_loss_test.go with tests that are too slow to run by default.

func TestPowerLoss_OnOneNodeLosesNoWritesInRandomHistories(t *testing.T) {
	for i := range uint64(*seeds) {
		h := newHistory(t, *firstSeed+i)
		h.w.weakFsync = true
		// Only the first node loses unsynced records. A sole voter is exempt, because no other
		// replica would have its writes.
		if s, _ := h.w.at(1).status(); len(s.Conf.Voters) > 1 {
			h.w.lossy = h.w.nodes[:1]
		}
		h.run()
	}
}
