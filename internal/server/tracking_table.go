package server

import (
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// trackingTable knows which clients have read which keys since CLIENT TRACKING, and tells them once when a key has changed. It is safe for
// concurrent use.
type trackingTable struct {
	budget *budget.Budget
	active atomic.Int64
	// filled counts the keys by their hashes, and broadcasts the clients with BCAST, so that most changes need no lock.
	filled     [1 << 14]atomic.Int32
	broadcasts atomic.Int32

	mu      sync.Mutex
	readers map[string][]*tracker // by key; guarded by mu
	bytes   int                   // of readers, charged to budget; guarded by mu
	bcast   []*tracker            // guarded by mu
}

const (
	// trackingShare: the table takes at most this part of buffer-limit, 1/8. Above it, clients are told
	// of changes that have not happened, as with tracking-table-max-keys in Redis.
	trackingShare = 8
	// The memory of a key beside its name, and of each of its readers. A reader may be all that is left
	// of a connection, so it counts with the size of its tracker.
	trackedKeyOverhead = 80
	readerOverhead     = 16 + int(unsafe.Sizeof(tracker{}))
)

func (t *trackingTable) slot(key string) *atomic.Int32 {
	return &t.filled[maphash.String(keySeed, key)%uint64(len(t.filled))]
}

// add remembers that a client will read a key.
func (t *trackingTable) add(key string, c *tracker) {
	t.mu.Lock()
	defer t.mu.Unlock()
	known := t.readers[key]
	if slices.Contains(known, c) {
		return
	}
	if t.readers == nil {
		t.readers = map[string][]*tracker{}
	}
	size := readerOverhead
	if known == nil {
		t.slot(key).Add(1)
		size += len(key) + trackedKeyOverhead
	}
	t.readers[key] = append(known, c)
	t.charge(size)
	most := t.budget.Limit() / trackingShare
	for other := range t.readers {
		if int64(t.bytes) <= most {
			return
		}
		if other != key {
			t.invalidate(changedKey{key: other})
		}
	}
	if int64(t.bytes) > most { // the readers of this key alone are too many
		t.invalidate(changedKey{key: key})
	}
}

// charge adds n bytes, which may be negative, to the size of the table. t.mu is held.
func (t *trackingTable) charge(n int) {
	t.bytes += n
	t.budget.Add(n)
}

// invalidate tells the readers of a key, and forgets them. t.mu is held.
func (t *trackingTable) invalidate(k changedKey) {
	readers, ok := t.readers[k.key]
	if !ok {
		return
	}
	delete(t.readers, k.key)
	t.slot(k.key).Add(-1)
	t.charge(-(len(k.key) + trackedKeyOverhead + len(readers)*readerOverhead))
	for _, c := range readers {
		c.tell(k)
	}
}

// changed is called with the key's stripe locked. A client that registers a key before it reads it misses no change.
func (t *trackingTable) changed(s *Server, c *store.Change) {
	if t.broadcasts.Load() == 0 && t.filled[maphash.Bytes(keySeed, c.Key)%uint64(len(t.filled))].Load() == 0 {
		return
	}
	after := uint64(0)
	if c.Version != 0 {
		after = s.partition(c.Key).Found(c.Version)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	k := changedKey{key: string(c.Key), version: c.Version, after: after}
	t.invalidate(k)
	_, shown := database.Split(c.Key)
	for _, b := range t.bcast {
		for i := range b.prefixes {
			if strings.HasPrefix(string(shown), b.prefixes[i]) {
				k.prefix = &b.prefixes[i]
				b.tell(k)
			}
		}
	}
}

// cleared tells all clients that anything may have changed.
func (t *trackingTable) cleared() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clear()
}

// clear is cleared with t.mu held.
func (t *trackingTable) clear() {
	told := map[*tracker]bool{}
	for key, readers := range t.readers {
		for _, c := range readers {
			told[c] = true
		}
		t.slot(key).Add(-1)
	}
	t.readers = nil
	t.charge(-t.bytes)
	for _, b := range t.bcast {
		told[b] = true
	}
	for c := range told {
		c.tellAll()
	}
}

// join adds a client that has begun to track keys.
func (t *trackingTable) join(c *tracker) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.active.Add(1)
	if c.bcast {
		t.bcast = append(t.bcast, c)
		t.broadcasts.Store(int32(len(t.bcast)))
	}
}

// leave removes a client. After the last one, it frees the table.
func (t *trackingTable) leave(c *tracker) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.bcast = slices.DeleteFunc(t.bcast, func(o *tracker) bool { return o == c })
	t.broadcasts.Store(int32(len(t.bcast)))
	if t.active.Add(-1) == 0 {
		t.clear()
	}
}
