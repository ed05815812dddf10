package reserve

import (
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

const (
	// Longest is how long a reservation may last, without Keys.Extra.
	Longest = 5 * time.Second
	// Brief replaces Longest for whole partitions, as soon as a write waits. It also applies to the keys of a
	// user who may only read.
	Brief = 200 * time.Millisecond
)

// ErrTooLong is the error of a job whose reservation has expired. Never change it.
var ErrTooLong = resp.Errf(
	"nothing was written: other writes wait for a script or transaction that lists keys or that meets "+
		"conflicts, so it has to end within %v (%v if it delays writes to other keys, or its user may only read); "+
		"work on much data gets up to bulk-timeout more",
	Longest, Brief)

// Table has the reservations of one node. It is safe for concurrent use.
type Table struct {
	data    *dataset.Dataset
	wake    func()
	longest atomic.Int64 // in nanoseconds

	active atomic.Int32 // len(keys), so that a write usually needs no lock
	mu     sync.Mutex
	keys   []*Keys // guarded by mu; in the order of their arrival
	// semaphores has a channel for each partition, which contains an element while the partition is reserved. A
	// single node uses only the key nil, for all its partitions. Guarded by mu.
	semaphores map[*partition.Partition]chan struct{}
}

// New returns an empty Table. wake is called, without a lock, when a reservation has ended for which a job waits.
func New(data *dataset.Dataset, wake func()) *Table {
	t := &Table{data: data, wake: wake, semaphores: map[*partition.Partition]chan struct{}{}}
	t.SetLongest(Longest)
	return t
}

// SetLongest replaces Longest. It is for tests.
func (t *Table) SetLongest(d time.Duration) { t.longest.Store(int64(d)) }

// Keys is a reservation of keys. It is granted when no earlier reservation has any of these keys. So there is no
// deadlock, and no job is overtaken forever.
type Keys struct {
	Names     map[string]bool      // never changes after Add
	Partition *partition.Partition // has the keys; nil on a single node, and across partitions
	Extra     time.Duration        // is added to Longest

	table *Table
	since time.Time   // when it was granted; guarded by Table.mu
	timer *time.Timer // ends it; nil until it is granted; guarded by Table.mu
	ready chan struct{}

	granted atomic.Bool
	wanted  atomic.Bool // a write has had to wait
	ended   atomic.Bool
	expired atomic.Bool
}

// Ready returns a channel that is closed when the reservation is granted.
func (k *Keys) Ready() <-chan struct{} { return k.ready }

// Granted reports whether the reservation was granted. It may have ended since.
func (k *Keys) Granted() bool { return k.granted.Load() }

// Ended reports whether the reservation was released, or has expired.
func (k *Keys) Ended() bool { return k.ended.Load() }

// Expired reports whether the reservation has ended because it has lasted too long.
func (k *Keys) Expired() bool { return k.expired.Load() }

func (k *Keys) overlaps(other *Keys) bool {
	few := k.Names
	many := other.Names
	if len(few) > len(many) {
		few, many = many, few
	}
	for key := range few {
		if many[key] {
			return true
		}
	}
	return false
}

// Active reports whether any keys are reserved. It costs one atomic load.
func (t *Table) Active() bool { return t.active.Load() > 0 }

// HasAny reports whether a write of one of these keys must wait.
func (t *Table) HasAny(keys iter.Seq[[]byte]) bool {
	for key := range keys {
		if t.OwnerOf(key, nil) != nil {
			return true
		}
	}
	return false
}

// OwnerOf returns the reservation for which a write of a key must wait, or nil. It ignores the caller's own
// reservation.
func (t *Table) OwnerOf(key []byte, own *Keys) *Keys {
	if !t.Active() {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, other := range t.keys {
		if other == own || !other.Granted() || other.Ended() {
			continue
		}
		if other.Names[string(key)] {
			other.wanted.Store(true)
			return other
		}
	}
	return nil
}

// HasKeysOf reports whether keys of a partition are reserved.
func (t *Table) HasKeysOf(partition *partition.Partition) bool {
	if !t.Active() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(t.keys, func(k *Keys) bool { return k.Partition == partition && !k.Ended() })
}

// HasExtraTime reports whether any reservation has Keys.Extra.
func (t *Table) HasExtraTime() bool {
	if !t.Active() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(t.keys, func(k *Keys) bool { return k.Extra > 0 })
}

// Ahead returns the keys for which a reservation waits, and for how long the oldest of them has been reserved.
func (t *Table) Ahead(own *Keys) (keys map[string]bool, age time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	keys = map[string]bool{}
	for _, other := range t.keys[:max(slices.Index(t.keys, own), 0)] {
		for key := range own.Names {
			if !other.Names[key] {
				continue
			}
			keys[key] = true
			if other.Granted() {
				age = max(age, time.Since(other.since))
			}
		}
	}
	return keys, age
}

// Add adds a reservation. It may be granted immediately.
func (t *Table) Add(own *Keys) {
	own.table = t
	own.ready = make(chan struct{})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keys = append(t.keys, own)
	t.active.Add(1)
	t.tryToGrant(len(t.keys) - 1)
}

// tryToGrant grants the reservation at index i, unless an earlier one has one of its keys. The caller holds t.mu.
func (t *Table) tryToGrant(i int) (granted bool) {
	k := t.keys[i]
	if k.Granted() || k.Ended() || slices.ContainsFunc(t.keys[:i], k.overlaps) {
		return false
	}
	k.since = time.Now()
	k.timer = time.AfterFunc(time.Duration(t.longest.Load())+k.Extra, func() {
		k.expired.Store(true)
		k.Release()
	})
	k.granted.Store(true)
	close(k.ready)
	return true
}

// Release ends a reservation, and wakes the jobs that wait for it. Only the first call counts.
func (k *Keys) Release() {
	if k.ended.Swap(true) {
		return
	}
	t := k.table
	if gap := t.gapAfter(k); gap > 0 {
		time.AfterFunc(gap, func() { t.remove(k) })
		t.wake()
		return
	}
	t.remove(k)
}

// gapAfter returns how long the next reservation of the same keys must wait. The writes that have waited get a
// fifth of the time. Otherwise a queue of slow jobs would keep them out forever.
func (t *Table) gapAfter(ended *Keys) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ended.timer == nil {
		return 0
	}
	ended.timer.Stop()
	follows := func(k *Keys) bool { return !k.Granted() && k.overlaps(ended) }
	if !ended.wanted.Load() || !slices.ContainsFunc(t.keys, follows) {
		return 0
	}
	return time.Since(ended.since)/4 + dataset.RetryDelay
}

// remove takes an ended reservation out of the queue, and grants those behind it.
func (t *Table) remove(ended *Keys) {
	t.mu.Lock()
	awaited := ended.wanted.Load()
	at := slices.Index(t.keys, ended)
	t.keys = slices.Delete(t.keys, at, at+1)
	t.active.Add(-1)
	for i := at; i < len(t.keys); i++ {
		if t.tryToGrant(i) {
			awaited = true
		}
	}
	t.mu.Unlock()
	if awaited {
		t.wake()
	}
}
