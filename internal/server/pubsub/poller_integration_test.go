//go:build integration || long

package pubsub

import (
	"testing"
	"testing/synctest"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// Clients of a router cache keys while these are being written. Reads, writes and polls overlap in
// random ways. Some rounds include a fault. After each round, the cluster is left alone, and all
// cached values must then be current. Rounds are short and faults are rare, because a later write,
// or the invalidation of all keys, would hide a lost invalidation.
func TestRelay_LosesNoInvalidationWhileItsFiltersChange(t *testing.T) {
	first := suite.Seed(t)
	for seed := first; seed < first+suite.Size[uint64](4, 100); seed++ {
		synctest.Test(t, func(t *testing.T) { runCachingClients(t, seed) })
	}
}
