package workload

import (
	"sync"
	"sync/atomic"
)

// records allocates record numbers for inserts and tracks which records may be read. Inserts can
// finish out of order, so a record becomes visible only when the inserts of all lower records have
// finished too. It is safe for concurrent use.
type records struct {
	next       atomic.Int64 // the next record to insert
	numVisible atomic.Int64 // all inserts below this number have finished

	mu       sync.Mutex
	finished map[int64]bool // finished inserts beyond numVisible; guarded by mu
}

func newRecords(loaded int64) *records {
	r := &records{finished: map[int64]bool{}}
	r.next.Store(loaded)
	r.numVisible.Store(loaded)
	return r
}

// visible returns the number of records that may be read.
func (r *records) visible() int64 { return r.numVisible.Load() }

// claim allocates the number of the next record to insert. The caller must pass it to finish, even
// if the insert fails.
func (r *records) claim() int64 { return r.next.Add(1) - 1 }

// finish marks the insert of record as complete, and makes as many records visible as possible.
func (r *records) finish(record int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finished[record] = true
	known := r.numVisible.Load()
	for r.finished[known] {
		delete(r.finished, known)
		known++
	}
	r.numVisible.Store(known)
}

// receipts tracks the highest acknowledged version of each record, which is zero if no write has
// been acknowledged. It is allocated in chunks that never move, so callers can use it without
// locking. Records beyond its capacity are ignored, and are therefore not verified.
type receipts struct {
	chunks [receiptChunks]atomic.Pointer[[receiptChunk]atomic.Uint64]
}

const (
	receiptChunk  = 1 << 16
	receiptChunks = 1 << 14 // enough for 2^30 records
)

// slot returns the counter for record. It returns nil if the record is beyond the capacity, or if
// its chunk does not exist and create is false.
func (r *receipts) slot(record int64, create bool) *atomic.Uint64 {
	c := record / receiptChunk
	if c >= receiptChunks {
		return nil
	}
	chunk := r.chunks[c].Load()
	if chunk == nil {
		if !create {
			return nil
		}
		r.chunks[c].CompareAndSwap(nil, new([receiptChunk]atomic.Uint64))
		chunk = r.chunks[c].Load()
	}
	return &chunk[record%receiptChunk]
}

// acknowledge records that the server acknowledged a write to record with the given version.
func (r *receipts) acknowledge(record int64, version uint64) {
	slot := r.slot(record, true)
	if slot == nil {
		return
	}
	for {
		old := slot.Load()
		if old >= version || slot.CompareAndSwap(old, version) {
			return
		}
	}
}

// minVersion returns the lowest version that a read of record may return if it starts now.
func (r *receipts) minVersion(record int64) uint64 {
	if slot := r.slot(record, false); slot != nil {
		return slot.Load()
	}
	return 0
}
