//go:build integration || long

package store

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// TestCollections_BehaveLikeSlices applies random operations to collections of each kind and to a
// slice-based model, and compares the results. It interleaves them with deletions, copies,
// compaction, clearing the table, and views that are loaded into other tables and compared as well.
func TestCollections_BehaveLikeSlices(t *testing.T) {
	smallNodes(t)
	for seed := range suite.Size[uint64](8, 60) {
		m := newCollectionModel(t, seed)
		for range 6000 {
			m.step()
		}
		m.end()
	}
}
