package undo

import (
	"cmp"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/command"
)

// An expiry is final if it passes before the state is used, and no later op reads its key, as PERSIST or another EXPIRE
// would. The replay treats a final expiry as a deletion, and skips the earlier writes of the key, unless another key
// may have been derived from them. Conditions such as NX do not matter, because the log has only the ops that took
// effect.

const (
	// maxExpiryBytes limits the memory for the final expiries of one replay. Further keys are loaded, and freed when
	// they expire.
	maxExpiryBytes = 16 << 20
	// expiryBytes is about what a final expiry needs, besides its key.
	expiryBytes = 80
)

// opPosition identifies an op in the log of a partition. The zero value is before all ops.
type opPosition struct {
	index  uint64 // of the record
	number int    // within the record, from 1
}

func (p opPosition) compare(other opPosition) int {
	return cmp.Or(cmp.Compare(p.index, other.index), cmp.Compare(p.number, other.number))
}

// finalExpiry is the op that has set the final expiry of a key.
type finalExpiry struct {
	opPosition
	laterSwaps int // so the last swap before the op has this position in needs.swaps
}

// expiresUnused reports whether a key with this expiry is gone before anybody uses the state.
func (w *writer) expiresUnused(expireAt int64) bool {
	return command.Expired(expireAt, max(w.Time.UnixMilli(), w.only.ExpiredBy))
}

// noteRead records that an op reads a key. The analysis visits the records backward, but their ops forward.
func (w *writer) noteRead(n *needs, r *changelog.Record, at opPosition, op *redo.Op, key []byte) {
	if n.expiries[string(key)].index == r.Index {
		delete(n.expiries, string(key))
	}
	if len(op.Accesses) > 1 {
		w.sources.add(nameHash(key))
	}
	isFinal := op.Name == "expire" && w.expiresUnused(op.At) && !w.read.mayHave(key)
	// A record with a swap has no final expiries, because needs.swaps does not order the ops within a record.
	if isFinal && !r.AllKeys && n.isLive(key) && w.expiryBytes < maxExpiryBytes {
		n.expiries[string(key)] = finalExpiry{at, len(n.swaps)}
		w.expiryBytes += expiryBytes + len(key)
	}
	// The reads of a record must not count as later than its own expiries. If they do, the replay only loads more.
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

// finalExpiryOf returns the op with the final expiry of the value that a key has at a position. The result is zero if
// there is none, or if the value may be needed anyway.
func (r *replay) finalExpiryOf(stored []byte, at opPosition) opPosition {
	e, ok := r.needs.expiries[string(stored)]
	if !ok || r.clockWentBack || r.sources.mayHave(stored) {
		return opPosition{}
	}
	if swaps := r.needs.swaps; e.laterSwaps < len(swaps) && at.index <= swaps[e.laterSwaps] {
		return opPosition{} // the value may move to another database first
	}
	return e.opPosition
}

// isDiscardedAfter reports whether a final expiry after a position makes the value of a key there useless.
func (r *replay) isDiscardedAfter(stored []byte, at opPosition) bool {
	return r.finalExpiryOf(stored, at).compare(at) > 0
}
