package direct

import (
	"math"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// largeTransaction is the number of commands from which a transaction takes noticeably longer to commit
// than a single command.
const largeTransaction = 256

// holdExpiry must be called after encode, and returns the time as of which the write executes. That is
// normally the time at which r arrived. A large transaction takes so long to encode and commit that it
// could then extend keys which readers have already seen expire. It therefore executes as of the
// current time, and holds the expiry of its keys in w.hold, like a job (see partition.ExpiryHold).
func (w *write) holdExpiry(r *request.Request) (now int64) {
	if len(r.Commands) < largeTransaction {
		return r.Now
	}
	if until := w.firstExpiry(r); until != math.MaxInt64 {
		partitions := make([]*partition.Partition, len(w.parts))
		for i := range w.parts {
			partitions[i] = w.parts[i].Partition
		}
		w.hold = w.data.Set.HoldExpiry(partitions, until-1, partition.HoldsReads)
	}
	// No reader has used a later time than this one without waiting for the hold.
	return w.data.Node.Now()
}

// firstExpiry returns the earliest time after r's arrival at which one of its keys may expire, or
// math.MaxInt64 if there is none.
func (w *write) firstExpiry(r *request.Request) (first int64) {
	first = math.MaxInt64
	if w.data.Memory.EarliestExpiry() == math.MaxInt64 {
		return first
	}
	var e store.Entry
	for key := range r.Keys() {
		p := w.data.Partition(key)
		if p.Stalled() { // a lookup would block the other connections of this goroutine
			return r.Now + 1
		}
		stripe, h := p.Table.LockKey(key)
		if stripe.Find(h, key, &e) && e.ExpireAt > r.Now {
			first = min(first, e.ExpireAt)
		}
		stripe.Unlock()
	}
	return first
}

// releaseHold ends the hold that holdExpiry has taken, if any.
func (w *write) releaseHold() {
	if w.hold != nil {
		w.hold.Release()
		w.hold = nil
	}
}
