//go:build integration || long

package engine_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
)

// The count includes the background work that builds the indexes, for which the pauses leave time.
func TestIndexDefinitions_ManyChangesAllocateLinearly(t *testing.T) {
	for _, format := range []string{"FT.CREATE i%d PREFIX 1 doc: SCHEMA t TEXT", "FT.ALTER first SCHEMA ADD f%d TAG"} {
		allocations := func(changes int) uint64 {
			var before, after runtime.MemStats
			bubble.Test(t, func(t *testing.T) {
				c := harness.New(t, harness.Options{}).Connect()
				c.Want("+OK", "FT.CREATE first SCHEMA t TEXT")
				time.Sleep(time.Second)
				runtime.ReadMemStats(&before)
				for i := 1; i < changes; i++ {
					c.Want("+OK", fmt.Sprintf(format, i))
					time.Sleep(time.Millisecond)
				}
				runtime.ReadMemStats(&after)
			})
			return after.Mallocs - before.Mallocs
		}
		few := allocations(100)
		many := allocations(1000)
		if many > 15*few {
			t.Errorf("%q makes %d allocations in 100 runs and %d in 1,000, want linear growth", format, few, many)
		}
	}
}
