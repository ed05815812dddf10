//go:build integration || long

package dataset

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Otherwise, a large transaction could never commit on a busy node.
func TestAbsences_GrowOnlyForABurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAbsences(t)
		a.bufferLimit = func() int64 { return 1 << 30 }
		a.watchOthers("earlier", 100_000)
		time.Sleep(2 * absenceBurst)
		var checks []request.Check
		for i := range 300_000 {
			checks = append(checks, a.watch(fmt.Sprint("watched", i)))
		}
		for i := range 50_000 {
			a.Revoke(&store.Change{Key: fmt.Append(nil, "written", i)})
		}
		for _, check := range checks {
			if !a.Holds(check) {
				t.Fatalf("the token for %s does not hold, although the key was not written", check.Key)
			}
		}
		for round := range 6 {
			time.Sleep(2 * absenceBurst)
			a.watchOthers(fmt.Sprint("later", round, ":"), 30_000)
		}
		if n := len(a.shards[0].recent) + len(a.shards[0].older); n > 3*absencesPerGeneration {
			t.Errorf("a shard holds %d tokens long after the burst, want about %d", n, 2*absencesPerGeneration)
		}
	})
}
