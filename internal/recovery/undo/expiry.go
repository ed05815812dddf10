package undo

import (
	"cmp"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/command"
)

// A replay rebuilds an earlier state in memory by applying the ops (single writes) in the change
// log to a snapshot. This file reduces its memory usage, by skipping keys that will have expired by
// the time the state is used.
//
// An expiry is final if it passes before the state is used and no later op reads the key, as
// PERSIST or another EXPIRE would. The replay treats a final expiry as a deletion and skips the
// key's earlier writes, unless another key may have been derived from them. For example, after "SET
// a x" and "EXPIRE a 1", a state that is used an hour later does not need x. With "COPY a b"
// between the two, it does. Conditions such as NX can be ignored, because the log contains only the
// ops that took effect.
//
// Final expiries are found before the replay, by an analysis that reads the log backward
// (needs.go). It therefore meets each expiry after it has seen all the later reads, which it
// collects in the Bloom filter writer.read. A second filter, writer.sources, holds the keys that
// multi-key ops read.

const (
	// maxExpiryBytes limits the memory that one replay uses to track final expiries. Beyond this
	// limit, keys are loaded normally and freed when they expire.
	maxExpiryBytes = 16 << 20
	// expiryBytes is the approximate memory used per final expiry, excluding its key.
	expiryBytes = 80
)

// opPosition identifies an op in a partition's log. The zero value precedes all ops.
type opPosition struct {
	index  uint64 // index of the record
	number int    // 1-based position within the record
}

func (p opPosition) compare(other opPosition) int {
	return cmp.Or(cmp.Compare(p.index, other.index), cmp.Compare(p.number, other.number))
}

// finalExpiry identifies the op that set a key's final expiry.
type finalExpiry struct {
	opPosition
	// laterSwaps is the number of SWAPDB ops after the op. Since needs.swaps lists the swaps newest
	// first, it is also the index there of the last swap before the op.
	laterSwaps int
}

// expiresBeforeUse reports whether a key with this expiration time will be gone before the state is
// used.
func (w *writer) expiresBeforeUse(expireAt int64) bool {
	return command.Expired(expireAt, max(w.Time.UnixMilli(), w.only.ExpiredBy))
}

// recordRead records that an op reads key, and remembers the op if it is the key's final expiry.
// The analysis visits records in reverse order, but the ops within each record in forward order.
func (w *writer) recordRead(n *needs, r *changelog.Record, at opPosition, op *redo.Op, key []byte) {
	// This op reads the key after an expiry in the same record, so that expiry is not final.
	if n.expiries[string(key)].index == r.Index {
		delete(n.expiries, string(key))
	}
	if len(op.Accesses) > 1 {
		w.sources.add(nameHash(key))
	}
	isFinal := op.Name == "expire" && w.expiresBeforeUse(op.At) && !w.read.mayHave(key)
	// Ignore expiries in a record that contains a swap, because needs.swaps does not capture the
	// order of ops within a record.
	if isFinal && !r.AllKeys && n.isLive(key) && w.expiryBytes < maxExpiryBytes {
		n.expiries[string(key)] = finalExpiry{at, len(n.swaps)}
		w.expiryBytes += expiryBytes + len(key)
	}
	// Buffer the record's reads, so that they are not mistaken for reads that come after the
	// record's own expiries. Flushing the buffer early is safe: it only makes the replay load more
	// keys.
	const maxRecordReads = 256 << 10
	w.recordReads = append(w.recordReads, nameHash(key))
	if len(w.recordReads) == maxRecordReads {
		w.flushReads()
	}
}

// flushReads moves w.recordReads to w.read.
func (w *writer) flushReads() {
	for _, hash := range w.recordReads {
		w.read.add(hash)
	}
	w.recordReads = w.recordReads[:0]
}

// finalExpiryOf returns the position of the final expiry for the value that a key has at position
// at. It returns the zero position if there is no final expiry, or if the value may be needed
// regardless.
func (r *replay) finalExpiryOf(stored []byte, at opPosition) opPosition {
	e, ok := r.needs.expiries[string(stored)]
	if !ok || r.clockWentBack || r.sources.mayHave(stored) {
		return opPosition{}
	}
	if swaps := r.needs.swaps; e.laterSwaps < len(swaps) && at.index <= swaps[e.laterSwaps] {
		return opPosition{} // a swap may move the value first
	}
	return e.opPosition
}

// isDiscardedAfter reports whether a key's value at position at is irrelevant because of a later
// final expiry.
func (r *replay) isDiscardedAfter(stored []byte, at opPosition) bool {
	return r.finalExpiryOf(stored, at).compare(at) > 0
}
