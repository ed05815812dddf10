package recorder

import (
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/changelog"
)

// burst measures the largest transaction in the buffers, which does not count against Options.BufferBytes.
// Otherwise one large script would fill them, and the next write would leave a gap however fast the disk is.
type burst struct {
	largest atomic.Int64 // bytes

	mu    sync.Mutex
	batch batchName // guarded by mu; the latest one with a large record
	bytes int64     // guarded by mu; its large records in all partitions
}

// batchName is the same for all records of a transaction across partitions.
type batchName struct {
	id    changelog.BatchID
	first changelog.Member // on a single node, which has no ids
}

// chargeLarge is charge for a large record.
func (t *Track) chargeLarge(batch changelog.Batch, size int64) bool {
	b := &t.r.burst
	bytes := size
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(batch.Members) > 0 {
		name := batchName{batch.ID, batch.Members[0]}
		if name == b.batch {
			bytes += b.bytes
		}
		b.batch = name
		b.bytes = bytes
	}
	b.largest.Store(max(b.largest.Load(), bytes))
	return t.charge(size)
}

// releaseLarge forgets a transaction that the buffers no longer contain.
func (r *Recorder) releaseLarge() {
	b := &r.burst
	b.mu.Lock()
	defer b.mu.Unlock()
	b.largest.Store(min(b.largest.Load(), r.buffered.Load()))
}

// hasSpace reports whether the buffers may grow by some bytes.
func (r *Recorder) hasSpace(bytes int64) bool {
	excess := r.buffered.Load() - r.BufferBytes
	return excess < 0 || excess+bytes < r.burst.largest.Load()
}
