package recorder

import (
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/changelog"
)

// burst tracks the size of the largest transaction in the change log's write buffers. That
// transaction is exempt from the buffers' memory limit, Options.BufferBytes. Records that do not
// fit in the buffers are dropped, so without this exemption a single large script could fill the
// buffers, and the next write would leave a gap in the change log no matter how fast the disk is.
type burst struct {
	largest atomic.Int64 // in bytes

	mu    sync.Mutex
	txn   transactionKey // guarded by mu; the latest transaction with a large record
	bytes int64          // guarded by mu; total size of its large records in all partitions
}

// transactionKey identifies a cross-partition transaction. It is the same for all of the
// transaction's records.
type transactionKey struct {
	id    changelog.BatchID
	first changelog.Member // used on a standalone node, where transactions have no IDs
}

// chargeLarge reserves size bytes of buffer space for a large record, and reports whether the
// record fits. It first raises the exemption to the size of the record. If the record is part of a
// cross-partition transaction, which batch then identifies, the exemption is instead raised to the
// total size of that transaction's large records.
func (t *Track) chargeLarge(batch changelog.Batch, size int64) bool {
	b := &t.r.burst
	bytes := size
	b.mu.Lock()
	defer b.mu.Unlock()
	// Only a cross-partition transaction has members. Its consecutive large records are added up.
	if len(batch.Members) > 0 {
		key := transactionKey{batch.ID, batch.Members[0]}
		if key == b.txn {
			bytes += b.bytes
		}
		b.txn = key
		b.bytes = bytes
	}
	b.largest.Store(max(b.largest.Load(), bytes))
	return t.charge(size)
}

// releaseLarge shrinks the exemption after a large record has left the buffers.
func (r *Recorder) releaseLarge() {
	b := &r.burst
	b.mu.Lock()
	defer b.mu.Unlock()
	b.largest.Store(min(b.largest.Load(), r.buffered.Load()))
}

// hasSpace reports whether the buffers may grow by the given number of bytes. They may if they are
// still below the limit, or if the excess would remain within the exemption.
//
// For example, with a 128 MiB limit, a 200 MiB record fits in empty buffers and sets the exemption
// to 200 MiB. The excess is then 72 MiB, which leaves the usual 128 MiB for further writes. A
// second 200 MiB record does not fit until the first has been written.
func (r *Recorder) hasSpace(bytes int64) bool {
	excess := r.buffered.Load() - r.BufferBytes
	return excess < 0 || excess+bytes < r.burst.largest.Load()
}
