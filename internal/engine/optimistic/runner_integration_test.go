//go:build integration || long

package optimistic

import (
	"testing"
	"testing/synctest"
)

// The number of batches grows with the number of CPUs, but the memory that they keep must not.
func TestBatchPool_KeepsLittleMemoryInIdleBatches(t *testing.T) {
	inBothModes(t, func(t *testing.T, f *fixture) {
		pool := f.lanes.batches
		const fill = `for i = 1, 100 do redis.call('SET', '{k}' .. i, string.rep('x', 10000)) end`
		for range pool.size() {
			f.start(t, f.eval(fill, "k"))
			f.next()
			synctest.Wait()
		}
		if len(pool.idle) != 1 {
			t.Errorf("scripts that ran one after another used %d batches, want 1", len(pool.idle))
		}

		// Taking one batch after each script forces the next script to use a new one.
		var batches []*jobBatch
		for range pool.size() {
			f.start(t, f.eval(fill, "k"))
			f.next()
			synctest.Wait()
			batches = append(batches, pool.take())
		}
		resident := func() (bytes int64) {
			for _, b := range batches {
				bytes += b.tableSize.Resident()
			}
			return bytes
		}
		before := resident()
		for _, b := range batches {
			pool.put(b)
		}
		if after := resident(); before <= maxIdleBatchBytes || after > maxIdleBatchBytes {
			t.Errorf("the batches held %d bytes in use and %d when idle, want more than and at most %d",
				before, after, maxIdleBatchBytes)
		}
	})
}
