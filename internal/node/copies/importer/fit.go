package importer

import (
	"bytes"
	"errors"
	"fmt"
	"math/bits"
	"sync"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file keeps the import of an RDB file within the node's memory.
//
// Every key is stored first, and the evictor then selects keys to delete, as in a running cache. A
// key that comes late in the file can therefore displace earlier ones.
//
// If no evictable key remains, the import is bound to fail. It still reads the rest of the file,
// emptying the tables whenever they are full, so that its error can name limits that suffice for
// the whole file.

// needs records what the file requires beyond the node's limits.
type needs struct {
	discarded int64 // size of the data that was removed although it is not evictable
	buffer    int64 // size of the largest value that had to be in memory twice

	mu         sync.Mutex // guards the following fields, which workers update
	longest    int64      // length of the longest string or element, if it exceeds MaxValueBytes
	longestKey []byte
}

// largeValue describes the latest value that was too large for a batch.
type largeValue struct {
	key     []byte
	bytes   int64 // memory used by the parts that have been stored
	leftOut bool  // its remaining parts must be skipped, or they would create an incomplete value
	skipped bool  // a part did not fit, so the import will fail
}

// ageOf converts the usage that the file records for a key into an age for LRU or LFU
// eviction. It returns -1 if the file records none.
func ageOf(e *rdb.Entry) int {
	// Redis's counter reaches this value after about a thousand uses. It starts at 5, so a key that
	// was used once is as old as a new key under our own LFU policy.
	const frequent = 17
	switch {
	case e.Idle >= 0:
		return bits.Len(uint(e.Idle))
	case e.Frequency >= 0:
		return max(frequent-e.Frequency, 0)
	}
	return -1
}

// storeLarge stores the current value or part of r without copying it into a batch. It leaves out
// an evictable value for which most other keys would have to be evicted.
func (w *worker) storeLarge(t *store.Table, key []byte, r *rdb.Reader) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	e := r.Entry()
	if e.Part <= 1 {
		w.large = largeValue{key: append(w.large.key[:0], key...)}
	}
	if command.Expired(e.ExpireAt, w.Now) {
		return nil
	}
	size := int64(len(e.Raw)) + r.Expansion()
	limit := w.Memory.Limit()
	// A running cache accepts values of up to three quarters of its limit. The final size of a
	// collection is unknown, so give up on it sooner.
	isHuge := size > limit/4*3 || w.large.bytes > limit/4
	crowdsOut := limit > 0 && isHuge && w.Memory.Data()+size > limit
	evictable := w.Evictor.Covers(&store.Entry{ExpireAt: e.ExpireAt})
	// The value is in memory twice, in encoded and decoded form.
	if evictable && !w.large.leftOut {
		fits := !crowdsOut && w.reserve(2*size) // may evict the value's earlier parts
		if !fits && !w.large.leftOut {
			w.leaveOut(t, key)
		}
	}
	if w.large.leftOut {
		return nil
	}
	w.needs.buffer = max(w.needs.buffer, size)
	// The parts that follow a skipped one would fail the decoder's checks.
	if w.large.skipped || !w.reserveOrDiscard(2*size) {
		w.large.skipped = true
		w.needs.discarded += size
		return w.checkLength(key, min(size, command.MaxValueBytes))
	}
	before := w.Memory.Data()
	k := batchKey{expireAt: e.ExpireAt, offset: e.Offset, part: e.Part, age: ageOf(e)}
	err := w.storeValue(t, hashedKey{key, t.Hash(key)}, k, e.Raw)
	if e.Part == 0 {
		w.values = rdb.Restorer{} // it would keep the value's buffers alive
	}
	w.large.bytes += w.Memory.Data() - before
	w.Memory.Reclaim(w.tables) // growing trees leave free blocks behind
	return err
}

// admitBuffer frees memory for a read buffer of the given size. If that is impossible, the import
// cannot continue, and the unread bytes of the file serve as an estimate of the remaining data.
func (i *importRun) admitBuffer(bytes, unread int64) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.reserveOrDiscard(bytes) {
		return nil
	}
	i.needs.buffer = bytes
	i.needs.discarded += max(bytes, unread)
	if bytes > i.MaxValueBytes {
		return errors.Join(i.shortageError(), lengthError(min(bytes, command.MaxValueBytes)))
	}
	return i.shortageError()
}

// reserveOrDiscard is like reserve, but discards the data if eviction is not enough.
func (i *importRun) reserveOrDiscard(bytes int64) bool {
	i.Memory.Budget().BeforeAllocating(bytes)
	if i.reserve(bytes) {
		return true
	}
	i.discard()
	return i.reserve(bytes)
}

// reserve evicts keys until the memory budget has the given number of bytes available, and reports
// whether it does.
func (i *importRun) reserve(bytes int64) bool {
	budget := i.Memory.Budget()
	// Headroom is the part of the budget that data must normally leave free. The import may use
	// three quarters of it for temporary copies.
	allowed := budget.Size() - budget.Headroom()/4 - bytes
	for i.Memory.Resident() > allowed {
		if allowed < 0 || i.tables[0] == nil {
			return false
		}
		evicted := i.evict(i.Memory.Resident() - allowed)
		for _, t := range i.tables {
			t.Compact()
		}
		if !evicted {
			return i.Memory.Resident() <= allowed
		}
	}
	return true
}

// fitLimit brings the data back within the memory limit. It returns an error if a partition is
// full.
func (i *importRun) fitLimit() error {
	if i.Memory.Over() {
		i.mu.Lock()
		defer i.mu.Unlock()
		limit := i.Memory.Limit()
		// Evict slightly more than necessary, so that the next batches fit. Other workers keep adding
		// keys, so only a failed eviction shows that the data does not fit.
		for i.Memory.Over() {
			if !i.evict(i.Memory.Data() - limit + limit/128) {
				i.discard()
				break
			}
		}
		i.Memory.Reclaim(i.tables)
	}
	return i.checkCapacity()
}

// evict leaves out stored keys of up to about need bytes, and reports whether it found any.
func (i *importRun) evict(need int64) bool {
	victims := i.Evictor.Victims(i.tables, need, i.Now)
	for _, v := range victims {
		i.leaveOut(i.tables[v.Partition], v.Key)
	}
	return len(victims) > 0
}

// leaveOut removes whatever has been stored of an evictable key.
func (i *importRun) leaveOut(t *store.Table, key []byte) {
	s, h := t.LockKey(key)
	s.Delete(h, key)
	s.Unlock()
	i.leftOut++
	if bytes.Equal(key, i.large.key) {
		i.large.leftOut = true
	}
}

// discard empties the tables and records the size of their data, which makes the import fail.
func (i *importRun) discard() {
	before := i.Memory.Data()
	for _, t := range i.tables {
		if t != nil {
			t.Clear()
			t.FreeGarbage()
		}
	}
	// Record at least one byte, because sizes are approximate and keys may have been removed.
	i.needs.discarded += max(before-i.Memory.Data(), 1)
}

// checkLength records a string or element that exceeds MaxValueBytes, which makes the import
// fail. It returns an error only if no value of that setting is large enough.
func (i *importRun) checkLength(key []byte, length int64) error {
	if length <= i.MaxValueBytes {
		return nil
	}
	if length > command.MaxValueBytes {
		return fmt.Errorf("the value is larger than %d MiB, the most that VegaDB can store", mib(command.MaxValueBytes))
	}
	i.needs.mu.Lock()
	defer i.needs.mu.Unlock()
	if length > i.needs.longest {
		i.needs.longest = length
		i.needs.longestKey = bytes.Clone(key)
	}
	return nil
}

// checkNeeds returns an error that names every limit that is too low for the file.
func (i *importRun) checkNeeds() (err error) {
	if i.needs.discarded > 0 {
		err = i.shortageError()
	}
	if i.needs.longest > 0 {
		err = errors.Join(err, fmt.Errorf("key %.64q: %w", i.needs.longestKey, lengthError(i.needs.longest)))
	}
	return err
}

// lengthError returns the error for a string or element that exceeds max-value-bytes. It suggests
// Redis's flag, which also raises the limits that depend on that setting.
func lengthError(length int64) error {
	return fmt.Errorf("the value is too large: raise max-value-bytes to %dMiB, for example with "+
		"--proto-max-bulk-len %[1]dmb", mib(length))
}

// shortageError returns the error for data that does not fit in memory.
func (i *importRun) shortageError() error {
	data := i.needs.discarded + i.Memory.Data()
	// The margin covers the error of the estimate, and leaves space for the first writes.
	limit := data + data/10
	total := limit + i.needs.buffer
	advice := "give the container or machine at least %[1]d MiB, and leave memory-limit (maxmemory) unset or " +
		"set it to at least %[2]dMiB"
	if limit > i.Memory.Limit() && total <= i.Memory.Budget().MaxData() {
		advice = "set memory-limit (maxmemory) to at least %[2]dMiB, or leave it unset in a container of at " +
			"least %[1]d MiB"
	}
	return fmt.Errorf("the data needs about %d MiB, which does not fit in memory: %s; if the source used "+
		"compression, use the same compression settings",
		mib(data), fmt.Sprintf(advice, mib(i.ContainerFor(total)), mib(limit)))
}

// mib converts bytes to MiB, rounding up.
func mib(bytes int64) int64 { return (bytes + 1<<20 - 1) >> 20 }

// checkCapacity returns an error if the imported data exceeds the capacity of a partition.
func (i *importRun) checkCapacity() error {
	for p, t := range i.tables {
		// Occupancy measures how full the table is. It must acquire each of the table's locks in
		// turn, so call it only when the node uses enough memory for the table to be nearly full.
		if i.Memory.Used() > t.Capacity()/4 && t.Occupancy() >= store.FullOccupancy {
			return fmt.Errorf("the data exceeds the capacity of partition %d (%d GiB); import it with more --partitions",
				p, t.Capacity()>>30)
		}
	}
	return nil
}
