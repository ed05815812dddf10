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
	// Longest is the maximum duration of a reservation, not including Keys.Extra.
	Longest = 5 * time.Second
	// Brief is the limit that applies instead of Longest to a partition reservation once a write is
	// waiting, unless it has been renewed. It also applies to keys reserved by a read-only user.
	Brief = 200 * time.Millisecond
)

// ErrTooLong is returned for a job whose reservation has expired. It is shared and must not be
// modified.
var ErrTooLong = resp.Errf(
	"nothing was written: a script or transaction that lists keys or runs into conflicts blocks other "+
		"writes, so it must finish within %v, or up to bulk-timeout longer while it makes progress on "+
		"large amounts of data; it may delay writes to other keys for only %v, unless it lists keys "+
		"and its user may write every key",
	Longest, Brief)

// Table holds the reservations on one node. A job runs without locks, and must start over if
// another write changes its keys before it commits. A job that keeps failing in this way reserves
// its keys, and writers then wait until the reservation is released or expires.
//
// A Table is safe for concurrent use.
type Table struct {
	data    *dataset.Dataset
	wake    func()
	longest atomic.Int64 // in nanoseconds
	// heldLongAt is the last time at which a renewed partition reservation was found to have lasted
	// for more than maxGap, in Unix nanoseconds.
	heldLongAt atomic.Int64

	active atomic.Int32 // len(keys), so that most writes can skip mu
	mu     sync.Mutex
	keys   []*Keys // in arrival order; guarded by mu
	// semaphores holds a channel for each partition, which is full while the partition is reserved.
	// A standalone node reserves all its partitions together, under the nil key. Guarded by mu.
	semaphores map[*partition.Partition]chan struct{}
}

// New returns an empty Table. The Table calls wake, with no locks held, when a reservation that a
// job or write was waiting for has ended.
func New(data *dataset.Dataset, wake func()) *Table {
	t := &Table{data: data, wake: wake, semaphores: map[*partition.Partition]chan struct{}{}}
	t.SetLongest(Longest)
	return t
}

// SetLongest overrides Longest for this Table. It is intended for tests.
func (t *Table) SetLongest(d time.Duration) { t.longest.Store(int64(d)) }

// Longest returns the constant Longest, unless SetLongest has overridden it.
func (t *Table) Longest() time.Duration { return time.Duration(t.longest.Load()) }

// Keys is a reservation for a set of keys. It is granted when no earlier reservation includes any
// of the same keys. Granting in arrival order rules out both deadlock and starvation.
type Keys struct {
	Names map[string]bool // must not be modified after Add
	// Partition contains the keys. It is nil on a standalone node and for keys that span
	// partitions.
	Partition *partition.Partition
	Extra     time.Duration // added to Longest

	table *Table
	since time.Time   // time of the grant; guarded by Table.mu
	timer *time.Timer // expiry timer, nil until granted; guarded by Table.mu
	ready chan struct{}

	granted      atomic.Bool
	blockedWrite atomic.Bool // whether a write had to wait
	ended        atomic.Bool
	expired      atomic.Bool
}

// Ready returns a channel that is closed when the reservation is granted.
func (k *Keys) Ready() <-chan struct{} { return k.ready }

// Granted reports whether the reservation has been granted. It remains true after the reservation
// has ended.
func (k *Keys) Granted() bool { return k.granted.Load() }

// Ended reports whether the reservation has been released or has expired.
func (k *Keys) Ended() bool { return k.ended.Load() }

// Expired reports whether the reservation ended because it reached its time limit.
func (k *Keys) Expired() bool { return k.expired.Load() }

func (k *Keys) overlaps(other *Keys) bool {
	smaller := k.Names
	larger := other.Names
	if len(smaller) > len(larger) {
		smaller, larger = larger, smaller
	}
	for key := range smaller {
		if larger[key] {
			return true
		}
	}
	return false
}

// Active reports whether there are any key reservations. It costs one atomic load.
func (t *Table) Active() bool { return t.active.Load() > 0 }

// HasAny reports whether any of the keys is reserved, in which case a write to it must wait.
func (t *Table) HasAny(keys iter.Seq[[]byte]) bool {
	for key := range keys {
		if t.OwnerOf(key, nil) != nil {
			return true
		}
	}
	return false
}

// OwnerOf returns the reservation that a write to key must wait for, or nil if there is none. It
// ignores own, the caller's reservation, which may be nil. As a side effect, it records that the
// returned reservation has blocked a write (see gapAfter).
func (t *Table) OwnerOf(key []byte, own *Keys) *Keys {
	owner := t.find(key, own)
	if owner != nil {
		owner.blockedWrite.Store(true)
	}
	return owner
}

// IsReserved reports whether key is reserved. Unlike OwnerOf, it has no side effect.
func (t *Table) IsReserved(key []byte) bool { return t.find(key, nil) != nil }

// find returns the reservation other than own that holds key, or nil if there is none.
func (t *Table) find(key []byte, own *Keys) *Keys {
	if !t.Active() {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, other := range t.keys {
		if other != own && other.Granted() && !other.Ended() && other.Names[string(key)] {
			return other
		}
	}
	return nil
}

// HasKeysOf reports whether any keys in the partition are reserved.
func (t *Table) HasKeysOf(partition *partition.Partition) bool {
	if !t.Active() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(t.keys, func(k *Keys) bool { return k.Partition == partition && !k.Ended() })
}

// HasExtraTime reports whether writes may be waiting for longer than Longest. That is the case if a
// reservation has a nonzero Keys.Extra, or if renewals have recently kept a partition reserved.
func (t *Table) HasExtraTime() bool {
	if time.Since(time.Unix(0, t.heldLongAt.Load())) < 2*maxGap {
		return true
	}
	if !t.Active() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(t.keys, func(k *Keys) bool { return k.Extra > 0 })
}

// Ahead returns the keys that own is waiting for because earlier reservations include them. It also
// returns how long the oldest of those reservations has been held.
func (t *Table) Ahead(own *Keys) (keys map[string]bool, age time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	keys = map[string]bool{}
	// Visit the reservations that arrived before own. There are none if own has already left the
	// queue.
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

// Add appends a reservation to the queue, and grants it immediately if its keys are free.
func (t *Table) Add(k *Keys) {
	k.table = t
	k.ready = make(chan struct{})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keys = append(t.keys, k)
	t.active.Add(1)
	t.tryToGrant(len(t.keys) - 1)
}

// tryToGrant grants the reservation at index i unless it overlaps an earlier one. The caller must
// hold t.mu.
func (t *Table) tryToGrant(i int) (granted bool) {
	k := t.keys[i]
	if k.Granted() || k.Ended() || slices.ContainsFunc(t.keys[:i], k.overlaps) {
		return false
	}
	k.since = time.Now()
	k.timer = time.AfterFunc(t.Longest()+k.Extra, func() {
		k.expired.Store(true)
		k.Release()
	})
	k.granted.Store(true)
	close(k.ready)
	return true
}

// Release ends the reservation and wakes the jobs that are waiting for it. Calls after the first
// have no effect.
func (k *Keys) Release() {
	if k.ended.Swap(true) {
		return
	}
	t := k.table
	if gap := t.gapAfter(k); gap > 0 {
		// The ended reservation stays in the queue during the gap. It no longer blocks writes, but
		// still blocks later reservations.
		time.AfterFunc(gap, func() { t.remove(k) })
		t.wake()
		return
	}
	t.remove(k)
}

// gapAfter returns how long to wait before granting the next reservation for the same keys. If
// writes were blocked, the gap is a quarter of the time for which the reservation was held, which
// gives those writes a fifth of the total time. Without it, a queue of slow jobs could starve them.
func (t *Table) gapAfter(ended *Keys) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	// A reservation that was never granted has not blocked any write.
	if ended.timer == nil {
		return 0
	}
	ended.timer.Stop()
	isWaiting := func(k *Keys) bool { return !k.Granted() && k.overlaps(ended) }
	if !ended.blockedWrite.Load() || !slices.ContainsFunc(t.keys, isWaiting) {
		return 0
	}
	return time.Since(ended.since)/4 + dataset.RetryDelay
}

// remove deletes an ended reservation from the queue and grants any later reservations that are no
// longer blocked.
func (t *Table) remove(ended *Keys) {
	t.mu.Lock()
	hasWaiters := ended.blockedWrite.Load()
	at := slices.Index(t.keys, ended)
	t.keys = slices.Delete(t.keys, at, at+1)
	t.active.Add(-1)
	for i := at; i < len(t.keys); i++ {
		if t.tryToGrant(i) {
			hasWaiters = true
		}
	}
	t.mu.Unlock()
	if hasWaiters {
		t.wake()
	}
}
