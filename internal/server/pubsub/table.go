package pubsub

import (
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/database"
)

const (
	// The memory of a key beside its name, and of each of its readers. A reader may be all that is
	// left of a connection, so it counts with the size of its Tracker.
	trackedKeyOverhead = 80
	readerOverhead     = 16 + int(unsafe.Sizeof(Tracker{}))
	// recentChanges is how many changes a table remembers for open requests. A request that is open
	// for longer invalidates the keys that it has read.
	recentChanges = 8192
)

// table knows which clients have read which keys, and invalidates a key once when it changes. It is
// safe for concurrent use.
type table struct {
	buffers *budget.Budget
	seed    maphash.Seed

	// These counters let most changes pass without the lock.
	clients    atomic.Int64
	broadcasts atomic.Int64          // clients with BCAST
	requests   atomic.Int64          // open requests that will register keys
	filled     [1 << 14]atomic.Int32 // registered keys, by hash
	changes    atomic.Uint64         // number of the next entry of recent; changes with mu held

	mu       sync.Mutex
	readers  map[string][]*Tracker // by key; guarded by mu
	bytes    int                   // of readers, charged to buffers; guarded by mu
	trackers map[*Tracker]struct{} // guarded by mu
	prefixes map[*Tracker][]string // of clients with BCAST; guarded by mu
	after    uint64                // log position of the latest change; guarded by mu
	recent   []recentChange        // a ring; guarded by mu
}

// recentChange is an invalidation with the hash of its key.
type recentChange struct{ hash, version, after uint64 }

func (t *table) init(buffers *budget.Budget) {
	t.buffers = buffers
	t.seed = maphash.MakeSeed()
	t.trackers = map[*Tracker]struct{}{}
	t.prefixes = map[*Tracker][]string{}
}

func (t *table) hash(key string) uint64 { return maphash.String(t.seed, key) }

func (t *table) counter(hash uint64) *atomic.Int32 { return &t.filled[hash%uint64(len(t.filled))] }

// concerns reports whether invalidate has to be called for a key that has just changed. A request
// registers its keys before it stops counting as open, so the order of the loads matters.
func (t *table) concerns(key []byte) bool {
	if t.clients.Load() == 0 {
		return false
	}
	return t.requests.Load() > 0 || t.broadcasts.Load() > 0 ||
		t.counter(maphash.Bytes(t.seed, key)).Load() > 0
}

// invalidate passes the change of a key to the clients that may have cached it.
func (t *table) invalidate(inv invalidation) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.recent == nil {
		return // the last client has just left
	}
	t.recent[t.changes.Load()%recentChanges] = recentChange{t.hash(inv.key), inv.version, inv.after}
	t.changes.Add(1)
	t.after = max(t.after, inv.after)
	t.removeReaders(inv.key, func(reader *Tracker) bool { return !reader.invalidate(inv) })
	for tracker, prefixes := range t.prefixes {
		inv.prefix = prefixOf(inv.key, prefixes)
		if inv.prefix != nil {
			tracker.invalidate(inv)
		}
	}
}

// prefixOf returns the prefix that a stored key has, or nil. A client's prefixes do not overlap.
func prefixOf(key string, prefixes []string) *string {
	_, name := database.Split([]byte(key))
	for i, prefix := range prefixes {
		if len(name) >= len(prefix) && string(name[:len(prefix)]) == prefix {
			return &prefixes[i]
		}
	}
	return nil
}

// takeCached returns an invalidation for each of the keys that one client may have cached, and ends
// their registration.
func (t *table) takeCached(reader *Tracker, keys []string) (cached []invalidation) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, key := range keys {
		inv := invalidation{key: key, prefix: prefixOf(key, t.prefixes[reader])}
		if inv.prefix != nil || slices.Contains(t.readers[key], reader) {
			cached = append(cached, inv)
			t.removeReaders(key, func(other *Tracker) bool { return other == reader })
		}
	}
	return cached
}

// invalidateAll sends every client the message that any key may have changed.
func (t *table) invalidateAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clear()
	for tracker := range t.trackers {
		// FLUSHALL gets here once for each partition. With BCAST, any connection may fill the cache.
		if tracker.active.Swap(false) || tracker.hasOpenRequests() || t.prefixes[tracker] != nil {
			tracker.invalidate(invalidation{all: true})
		}
	}
}

// register adds the keys that a request has read. A key that has changed since the change with the
// number since is invalidated instead.
func (t *table) register(reader *Tracker, keys []string, since uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	reader.active.Store(true)
	changes := t.changes.Load()
	if changes-since > recentChanges {
		for _, key := range keys {
			reader.invalidate(invalidation{key: key, after: t.after})
		}
		return
	}
	var invalid map[string]bool
	if changes > since {
		invalid = t.invalidateChanged(reader, keys, since)
	}
	for _, key := range keys {
		if !invalid[key] {
			t.add(key, reader)
		}
	}
}

// invalidateChanged returns the keys that need no registration any more. t.mu is held.
func (t *table) invalidateChanged(reader *Tracker, keys []string, since uint64) map[string]bool {
	byHash := make(map[uint64]string, len(keys))
	for _, key := range keys {
		byHash[t.hash(key)] = key
	}
	invalid := map[string]bool{}
	for n := since; n < t.changes.Load(); n++ {
		change := t.recent[n%recentChanges]
		key, read := byHash[change.hash]
		if !read || invalid[key] {
			continue
		}
		keep := reader.invalidate(invalidation{key: key, version: change.version, after: change.after})
		invalid[key] = !keep
	}
	return invalid
}

// add registers a key, and evicts others if the table is full. t.mu is held.
func (t *table) add(key string, reader *Tracker) {
	known := t.readers[key]
	if slices.Contains(known, reader) {
		return
	}
	if t.readers == nil {
		t.readers = map[string][]*Tracker{}
	}
	if known == nil {
		t.counter(t.hash(key)).Add(1)
		t.charge(len(key) + trackedKeyOverhead)
	}
	t.readers[key] = append(known, reader)
	t.charge(readerOverhead)
	t.shrink(key)
	if t.mustShrink() { // the readers of this key alone are too many
		t.evict(key)
	}
}

// mustShrink reports whether the table must give up keys. It is only a cache, and would grow until
// the pool is full, so it yields as soon as all client state together takes half of the pool.
// t.mu is held.
func (t *table) mustShrink() bool {
	pool := &t.buffers.Pool
	return t.bytes > budget.Small && pool.Used() > pool.Limit()/2
}

// shrink invalidates keys other than keep although they have not changed, as Redis does at
// tracking-table-max-keys. t.mu is held.
func (t *table) shrink(keep string) {
	for key := range t.readers {
		if !t.mustShrink() {
			return
		}
		if key != keep {
			t.evict(key)
		}
	}
}

// evict invalidates a key that has not changed. t.mu is held.
func (t *table) evict(key string) {
	t.removeReaders(key, func(reader *Tracker) bool {
		reader.invalidate(invalidation{key: key})
		return true
	})
}

// removeReaders calls remove once for each reader of a key. t.mu is held.
func (t *table) removeReaders(key string, remove func(*Tracker) bool) {
	readers, ok := t.readers[key]
	if !ok {
		return
	}
	kept := slices.DeleteFunc(readers, remove)
	t.charge((len(kept) - len(readers)) * readerOverhead)
	if len(kept) > 0 {
		t.readers[key] = kept
		return
	}
	delete(t.readers, key)
	t.counter(t.hash(key)).Add(-1)
	t.charge(-len(key) - trackedKeyOverhead)
}

// charge adds n bytes, which may be negative, to the size of the table. t.mu is held.
func (t *table) charge(n int) {
	t.bytes += n
	t.buffers.Pool.Add(n)
}

// clear removes all keys. t.mu is held.
func (t *table) clear() {
	for key := range t.readers {
		t.counter(t.hash(key)).Add(-1)
	}
	t.readers = nil
	t.charge(-t.bytes)
}

// join adds a client, or replaces its prefixes. Only a client with BCAST has prefixes.
func (t *table) join(tracker *Tracker, prefixes []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.recent == nil {
		t.recent = make([]recentChange, recentChanges)
	}
	t.trackers[tracker] = struct{}{}
	tracker.active.Store(true)
	if len(prefixes) > 0 {
		t.prefixes[tracker] = prefixes
	}
	t.count()
}

// leave removes a client. Its keys stay until they change or are evicted, or the last client leaves.
func (t *table) leave(tracker *Tracker) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.trackers, tracker)
	delete(t.prefixes, tracker)
	t.count()
	if len(t.trackers) == 0 {
		t.clear()
		t.recent = nil
	}
}

// count updates the numbers of clients. t.mu is held.
func (t *table) count() {
	t.clients.Store(int64(len(t.trackers)))
	t.broadcasts.Store(int64(len(t.prefixes)))
}
