package store

import (
	"strconv"
	"testing"
)

// A request waits for all splits of the requests before it, so their number in a row of inserts decides the latency of a growing node.
func TestGrowth_SplitsAreSpreadOverTheGrowthOfATable(t *testing.T) {
	const keys, window = 400_000, 4000
	table := New(Options{})
	defer table.Close()
	segments := func() (n int) {
		for i := range table.stripes {
			for _, count := range table.stripes[i].shard.atDepth {
				n += int(count)
			}
		}
		return n
	}
	most := 0
	before := 0
	for i := range keys {
		key := strconv.AppendInt(nil, int64(i), 10)
		h := table.Hash(key)
		s := table.Stripe(h)
		s.Lock()
		s.Put(h, key, key, Meta{Version: 1})
		s.Unlock()
		if i%window == 0 {
			most, before = max(most, segments()-before), segments()
		}
	}
	t.Logf("at most %d splits in %d inserts, %d entries per segment at the end", most, window, keys/segments())
	if most > 45 { // about 30; 60 if segments split only when they are full
		t.Errorf("%d splits in %d inserts: they come in waves", most, window)
	}
}
