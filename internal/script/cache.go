package script

import (
	"container/list"
	"crypto/sha1"
	"sync"
	"sync/atomic"
)

// cache maps digests to compiled scripts, up to a size limit in bytes. It uses second-chance
// eviction instead of LRU, so that a hit only has to set a flag and does not need to lock or
// reorder a list.
type cache struct {
	// front is a direct-mapped cache of recent hits, indexed by frontIndex. It can be read without
	// locking, but writes require mu.
	front [frontSize]atomic.Pointer[cacheEntry]

	flushes func() uint64 // Options.Flushes
	flushed atomic.Uint64 // result of flushes at the last flush; writes require mu

	mu       sync.Mutex
	limit    func() int
	onResize func(bytes int)
	bytes    int // guarded by mu, as are the fields below
	scripts  map[string]*cacheEntry
	queue    list.List // of *cacheEntry, in eviction order
}

type cacheEntry struct {
	script *Script
	used   atomic.Bool // accessed since it was last moved to the back of the queue
}

const (
	digestBytes = 2 * sha1.Size
	frontSize   = 1 << 10
)

// frontIndex returns the slot in cache.front for a digest. A digest is already uniformly
// distributed, so its first three characters are enough.
func frontIndex[T string | []byte](digest T) int {
	// Combine the characters as digits in base 23 (529 is 23*23).
	return (int(digest[0])*529 + int(digest[1])*23 + int(digest[2])) % frontSize
}

// get returns the script with the given hexadecimal digest, or nil if it is not cached. The digest
// is case-insensitive.
func (c *cache) get(digest []byte) *Script {
	if len(digest) != digestBytes {
		return nil
	}
	c.flushIfRequested()
	entry := c.front[frontIndex(digest)].Load()
	if entry == nil || entry.script.digest != string(digest) {
		entry = c.lookUp(digest)
	}
	if entry == nil {
		return nil
	}
	// Load first, so that hits on a popular script do not keep writing to a shared cache line.
	if !entry.used.Load() {
		entry.used.Store(true)
	}
	return entry.script
}

// lookUp is the slow path of get. It searches the map and stores a hit in front.
func (c *cache) lookUp(digest []byte) *cacheEntry {
	var lower [digestBytes]byte
	for i, b := range digest {
		if isUpper(b) {
			// In ASCII, this bit turns an uppercase letter into lowercase.
			b |= 32
		}
		lower[i] = b
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	entry := c.scripts[string(lower[:])]
	if entry != nil {
		c.front[frontIndex(lower[:])].Store(entry)
	}
	return entry
}

// put adds s to the cache, evicting other scripts to stay within the limit. It never evicts s
// itself, even if s alone exceeds the limit.
func (c *cache) put(s *Script) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.scripts[s.digest] != nil {
		return
	}
	before := c.bytes
	c.bytes += s.bytes
	// A recently used script moves to the back of the queue instead of being evicted. Second
	// chances are limited to one pass, because concurrent hits can keep setting the flags.
	for chances := c.queue.Len(); c.bytes > c.limit() && c.queue.Len() > 0; chances-- {
		first := c.queue.Front()
		entry := first.Value.(*cacheEntry)
		if chances > 0 && entry.used.Swap(false) {
			c.queue.MoveToBack(first)
			continue
		}
		c.queue.Remove(first)
		delete(c.scripts, entry.script.digest)
		c.front[frontIndex(entry.script.digest)].CompareAndSwap(entry, nil)
		c.bytes -= entry.script.bytes
	}
	entry := &cacheEntry{script: s}
	c.scripts[s.digest] = entry
	c.queue.PushBack(entry)
	c.onResize(c.bytes - before)
}

// flushIfRequested empties the cache if the counter returned by Options.Flushes has changed since
// the last flush.
func (c *cache) flushIfRequested() {
	if c.flushes == nil || c.flushes() == c.flushed.Load() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if count := c.flushes(); count != c.flushed.Load() {
		c.flush()
		c.flushed.Store(count)
	}
}

// flush empties the cache. The caller must hold mu.
func (c *cache) flush() {
	for digest := range c.scripts {
		c.front[frontIndex(digest)].Store(nil)
	}
	clear(c.scripts)
	c.queue.Init()
	c.onResize(-c.bytes)
	c.bytes = 0
}
