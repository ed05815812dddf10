//go:build integration || long

package pipeline

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// TestPipeline_KeepsItsGuaranteesUnderFaults sends a random pipeline through a real Pipeline to a model
// of the cluster. The network between them loses, delays, duplicates and reorders attempts, and the
// nodes reject them. The model knows nothing about queues or bundles. It only deduplicates calls and
// checks their predecessors, as a partition does.
func TestPipeline_KeepsItsGuaranteesUnderFaults(t *testing.T) {
	property.Check(t, func(rt *rapid.T) {
		seed := rapid.Uint64().Draw(rt, "seed")
		for i := range uint64(10) {
			newSimulation(failer{t, rt}, seed+i).run()
		}
	})
}
