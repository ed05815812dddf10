package script

import (
	"container/list"
	"crypto/sha1"
	"sync"
	"sync/atomic"
)

// cache holds compiled scripts by their digest, up to a number of bytes. It evicts by the
// second-chance algorithm, so a hit changes no list and needs no lock.
type cache struct {
	// front has the last script that was found for each value of frontIndex. It is written under mu.
	front [frontSize]atomic.Pointer[cached]

	flushes func() uint64 // Options.Flushes
	flushed atomic.Uint64 // its result at the last flush; written under mu

	mu      sync.Mutex
	limit   func() int
	changed func(bytes int)
	bytes   int // guarded by mu, like all below
	scripts map[string]*cached
	queue   list.List // of *cached, the next candidate for eviction first
}

type cached struct {
	script *Script
	used   atomic.Bool // since it entered the queue
}

const (
	digestBytes = 2 * sha1.Size
	frontSize   = 1 << 10
)

func frontIndex[T string | []byte](digest T) int {
	return (int(digest[0])*529 + int(digest[1])*23 + int(digest[2])) % frontSize
}

// get returns the script with a digest in upper or lower case, or nil.
func (c *cache) get(digest []byte) *Script {
	if len(digest) != digestBytes {
		return nil
	}
	c.followFlushes()
	entry := c.front[frontIndex(digest)].Load()
	if entry == nil || entry.script.digest != string(digest) {
		entry = c.lookUp(digest)
	}
	if entry == nil {
		return nil
	}
	if !entry.used.Load() {
		entry.used.Store(true)
	}
	return entry.script
}

func (c *cache) lookUp(digest []byte) *cached {
	var lower [digestBytes]byte
	for i, b := range digest {
		if isUpper(b) {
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

// put adds a script and drops others to make room. The newest script always stays.
func (c *cache) put(s *Script) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.scripts[s.digest] != nil {
		return
	}
	before := c.bytes
	c.bytes += s.bytes
	for chances := c.queue.Len(); c.bytes > c.limit() && c.queue.Len() > 0; chances-- {
		first := c.queue.Front()
		entry := first.Value.(*cached)
		if chances > 0 && entry.used.Swap(false) {
			c.queue.MoveToBack(first)
			continue
		}
		c.queue.Remove(first)
		delete(c.scripts, entry.script.digest)
		c.front[frontIndex(entry.script.digest)].CompareAndSwap(entry, nil)
		c.bytes -= entry.script.bytes
	}
	entry := &cached{script: s}
	c.scripts[s.digest] = entry
	c.queue.PushBack(entry)
	c.changed(c.bytes - before)
}

// followFlushes empties the cache if the result of Options.Flushes has changed.
func (c *cache) followFlushes() {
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

// flush empties the cache. mu is held.
func (c *cache) flush() {
	for digest := range c.scripts {
		c.front[frontIndex(digest)].Store(nil)
	}
	clear(c.scripts)
	c.queue.Init()
	c.changed(-c.bytes)
	c.bytes = 0
}
