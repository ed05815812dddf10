package workload

import (
	"sync"
	"sync/atomic"
)

// records counts the records that exist: all records with 0 ≤ record < visible() have been inserted. All
// callers share it.
type records struct {
	next  atomic.Int64 // the next record to insert
	known atomic.Int64 // all lower records are finished

	mu       sync.Mutex
	finished map[int64]bool // guarded by mu: finished records ≥ known
}

func newRecords(loaded int64) *records {
	r := &records{finished: map[int64]bool{}}
	r.next.Store(loaded)
	r.known.Store(loaded)
	return r
}

// visible returns how many records may be read.
func (r *records) visible() int64 { return r.known.Load() }

// claim returns the number of a record to insert. The caller must finish it, even if the insert fails.
func (r *records) claim() int64 { return r.next.Add(1) - 1 }

func (r *records) finish(record int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finished[record] = true
	known := r.known.Load()
	for r.finished[known] {
		delete(r.finished, known)
		known++
	}
	r.known.Store(known)
}

// receipts stores, for each record, the highest version with which a write was acknowledged, or 0. It grows
// without moving its memory, so callers need no lock. It ignores records beyond its capacity; they are not
// checked.
type receipts struct {
	chunks [receiptChunks]atomic.Pointer[[receiptChunk]atomic.Uint64]
}

const (
	receiptChunk  = 1 << 16
	receiptChunks = 1 << 14 // enough for 2^30 records
)

func (r *receipts) at(record int64, create bool) *atomic.Uint64 {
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

// acknowledged stores that a write of record was acknowledged with version.
func (r *receipts) acknowledged(record int64, version uint64) {
	slot := r.at(record, true)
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

// least returns the minimum version for a read that starts now.
func (r *receipts) least(record int64) uint64 {
	if slot := r.at(record, false); slot != nil {
		return slot.Load()
	}
	return 0
}
