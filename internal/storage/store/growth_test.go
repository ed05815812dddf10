//go:build integration || long

package store

import (
	"strconv"
	"testing"
)

// A table grows by splitting full segments (pages of hash buckets), and a request has to wait for
// any splits caused by the requests ahead of it. Splits must therefore be spread out rather than
// occur in bursts (see shouldSplit). This test measures the largest number of splits within a
// window of consecutive inserts.
func TestGrowth_SplitsAreSpreadOverTheGrowthOfATable(t *testing.T) {
	const keys, window = 400_000, 4000
	table := New(Options{})
	defer table.Close()
	segments := func() (n int) {
		for i := range table.stripes {
			// atDepth counts a stripe's segments by depth. Each split adds one segment to the
			// total.
			for _, count := range table.stripes[i].shard.atDepth {
				n += int(count)
			}
		}
		return n
	}
	maxSplits := 0
	before := 0
	for i := range keys {
		key := strconv.AppendInt(nil, int64(i), 10)
		h := table.Hash(key)
		s := table.Stripe(h)
		s.Lock()
		s.Put(h, key, key, Meta{Version: 1})
		s.Unlock()
		if i%window == 0 {
			maxSplits, before = max(maxSplits, segments()-before), segments()
		}
	}
	t.Logf("at most %d splits in %d inserts, %d entries per segment at the end", maxSplits, window, keys/segments())
	if maxSplits > 45 { // typically about 30, or 60 if segments split only when full
		t.Errorf("%d splits within %d inserts, want at most 45; splits are occurring in bursts", maxSplits, window)
	}
}
