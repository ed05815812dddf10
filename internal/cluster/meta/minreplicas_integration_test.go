//go:build integration || long

package meta

import (
	"fmt"
	"testing"
)

// This file continues minreplicas_test.go with tests that are too slow to run by default.

// Random failures and operator commands must never leave a partition with fewer voters than
// min-replicas, because it would then reject writes.
func TestMinReplicas_RandomChangesNeverBlockWrites(t *testing.T) {
	for seed := range *seeds / 3 {
		t := labeled{t, fmt.Sprintf("seed %d: ", seed)}
		draw := seeded(uint64(seed))
		s := grow(t, draw, 1+draw(4), 1+draw(6), 1+draw(5))
		s.rules.Auto = draw(2) == 0
		s.check = func() {
			for group, g := range s.groups[1:] {
				if voters := len(votersOf(g.config)); voters < s.MinReplicas() {
					t.Fatalf("partition %d has %d voters, and min-replicas is %d", group, voters, s.MinReplicas())
				}
			}
		}
		for range 60 {
			s.randomEvent()
			if draw(10) == 0 {
				s.do(t, &SetSetting{SettingMinReplicas, fmt.Sprint(1 + draw(4))})
			}
			s.run(draw(12))
		}
	}
}
