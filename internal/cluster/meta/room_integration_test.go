//go:build integration || long

package meta

import (
	"fmt"
	"testing"
)

// TestRoom_RandomChangesNeverOverfillANodeAndAlwaysSettle also checks that no repair is left undone if it
// fits somewhere, and that the advice about missing room leads to a complete placement.
func TestRoom_RandomChangesNeverOverfillANodeAndAlwaysSettle(t *testing.T) {
	for seed := range uint64(25) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { changeRandomly(t, seeded(seed)) })
	}
}
