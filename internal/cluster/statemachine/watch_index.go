package statemachine

import (
	"cmp"
	"container/heap"
	"container/list"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
)

// This file maintains the set of watches. Starting, renewing or ending a watch takes logarithmic
// time, and does not visit the other watches.
//
// Clients share watches and never end them, so a busy application leaves many unused watches
// behind. Only the leader knows which watches are still being read. It therefore enforces the limit
// on their number: it ends idle watches with log entries when the limit is near, and rejects new
// watches at the limit. See docs/design/waiting.md.

const (
	// MaxWatches is the number of watches at which a partition's leader rejects new ones. Requests
	// that are already in flight can exceed it.
	MaxWatches = 1 << 16
	// maxWatchKeyBytes is the corresponding limit on the memory of the watches, without their
	// changes. It is reached first only if the keys are longer than 96 bytes on average.
	maxWatchKeyBytes = 16 << 20
	// watchIdleAfter is how long a watch must go unread before the leader may end it early.
	watchIdleAfter = 10 * time.Second
	// oldMaxWatches is the limit before command.FixWatchLimit.
	oldMaxWatches = 4096
)

// watchIndex maps keys to the watches that cover them. It is modified only under the partition's
// lock, and mu is held in addition, because the sweeper reads the maps and lengths without that
// lock.
type watchIndex struct {
	mu             sync.RWMutex
	keys, prefixes map[string]*keyWatch
	lengths        []int       // distinct prefix lengths, in ascending order
	perLength      map[int]int // number of prefixes of each length
	byExpiry       expiryHeap
	keyBytes       int // total size of the watches themselves

	// The remaining fields describe this replica's own clients, and are not replicated.
	byUse      list.List // all watches, least recently used first
	now        time.Time // time of the last call to Group.IdleWatches
	leadsSince time.Time // reads before this time may have gone to another replica
}

func newWatches() *watches {
	s := &watches{}
	s.keys = map[string]*keyWatch{}
	s.prefixes = map[string]*keyWatch{}
	s.perLength = map[int]int{}
	return s
}

// each calls f for every watch that covers key.
func (x *watchIndex) each(key []byte, f func(*keyWatch)) {
	if w := x.keys[string(key)]; w != nil {
		f(w)
	}
	for _, n := range x.lengths {
		// Staging keys are internal, so prefix watches never see them.
		if n > len(key) || database.IsStaging(key) {
			return
		}
		if w := x.prefixes[string(key[:n])]; w != nil {
			f(w)
		}
	}
}

// has reports whether a key is watched.
func (x *watchIndex) has(key []byte) (found bool) {
	x.each(key, func(*keyWatch) { found = true })
	return found
}

// hasConcurrently is like has, for a caller that does not hold the partition's lock.
func (x *watchIndex) hasConcurrently(key []byte) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.has(key)
}

// empty reports whether the index contains no watches.
func (x *watchIndex) empty() bool { return len(x.byExpiry) == 0 }

// lookup returns the watch on exactly this key or prefix, or nil if there is none.
func (x *watchIndex) lookup(key string, prefix bool) *keyWatch {
	if prefix {
		return x.prefixes[key]
	}
	return x.keys[key]
}

// sorted returns all watches. Watches that cover the same key appear in the order in which the each
// method visits them.
func (x *watchIndex) sorted() []*keyWatch {
	all := slices.AppendSeq(slices.Collect(maps.Values(x.keys)), maps.Values(x.prefixes))
	slices.SortFunc(all, (*keyWatch).compare)
	return all
}

// compare orders key watches before prefix watches, and shorter keys before longer ones.
func (w *keyWatch) compare(o *keyWatch) int {
	return cmp.Or(cmp.Compare(flagIf(w.Prefix, 1), flagIf(o.Prefix, 1)),
		cmp.Compare(len(w.Key), len(o.Key)), cmp.Compare(w.Key, o.Key))
}

// insert adds a watch that is not in the index yet.
func (x *watchIndex) insert(w *keyWatch) {
	heap.Push(&x.byExpiry, w)
	w.use = x.byUse.PushBack(w)
	w.usedAt = x.now
	x.keyBytes += len(w.Key) + watchOverhead
	x.mu.Lock()
	defer x.mu.Unlock()
	if !w.Prefix {
		x.keys[w.Key] = w
		return
	}
	x.prefixes[w.Key] = w
	x.perLength[len(w.Key)]++
	if at, found := slices.BinarySearch(x.lengths, len(w.Key)); !found {
		x.lengths = slices.Insert(x.lengths, at, len(w.Key))
	}
}

// delete removes a watch from the index.
func (x *watchIndex) delete(w *keyWatch) {
	heap.Remove(&x.byExpiry, w.heapIndex)
	x.byUse.Remove(w.use)
	x.keyBytes -= len(w.Key) + watchOverhead
	x.mu.Lock()
	defer x.mu.Unlock()
	if !w.Prefix {
		delete(x.keys, w.Key)
		return
	}
	delete(x.prefixes, w.Key)
	x.perLength[len(w.Key)]--
	if x.perLength[len(w.Key)] == 0 {
		x.lengths = slices.DeleteFunc(x.lengths, func(n int) bool { return n == len(w.Key) })
	}
}

// touch records that a client is using the watch.
func (x *watchIndex) touch(w *keyWatch) {
	w.usedAt = x.now
	x.byUse.MoveToBack(w.use)
}

// expiryHeap implements heap.Interface, with the watch that expires first on top. The order is
// total, so all replicas have the same watch on top, however their heaps were built.
type expiryHeap []*keyWatch

func (h expiryHeap) Len() int { return len(h) }

func (h expiryHeap) Less(i, j int) bool {
	if h[i].Until != h[j].Until {
		return h[i].Until < h[j].Until
	}
	return h[i].compare(h[j]) < 0
}

func (h expiryHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex = i
	h[j].heapIndex = j
}

func (h *expiryHeap) Push(element any) {
	w := element.(*keyWatch)
	w.heapIndex = len(*h)
	*h = append(*h, w)
}

func (h *expiryHeap) Pop() any {
	last := len(*h) - 1
	w := (*h)[last]
	*h = slices.Delete(*h, last, last+1)
	return w
}

// AdmitsWatch reports whether the leader may propose an entry that starts the given watch.
func (g *Group) AdmitsWatch(watch command.Watch) bool {
	s := g.watches
	if s == nil || s.lookup(watch.Key, watch.Prefix) != nil {
		return true
	}
	return len(s.byExpiry) < MaxWatches && s.keyBytes < maxWatchKeyBytes
}

// NearWatchLimit reports whether less than an eighth of either limit on watches is free.
func (g *Group) NearWatchLimit() bool {
	return g.watches != nil && nearWatchLimit(len(g.watches.byExpiry), g.watches.keyBytes)
}

func nearWatchLimit(count, keyBytes int) bool {
	return count > MaxWatches/8*7 || keyBytes > maxWatchKeyBytes/8*7
}

// IdleWatches returns the ops with which the leader should end idle watches while the partition is
// near the limit. It must be called several times per second on every replica, because it also
// advances the clock by which watches become idle.
func (g *Group) IdleWatches(now time.Time, leads bool) (ends []command.Watch) {
	const maxPerCall = 1024
	s := g.watches
	if s == nil {
		return nil
	}
	// Clients could not read their watches here while this process was paused.
	if !leads || now.Sub(s.now) > watchIdleAfter/4 {
		s.leadsSince = now
	}
	s.now = now
	count := len(s.byExpiry)
	size := s.keyBytes
	for len(ends) < maxPerCall && nearWatchLimit(count, size) {
		w := s.byUse.Front().Value.(*keyWatch)
		if now.Sub(w.usedAt) < watchIdleAfter || now.Sub(s.leadsSince) < watchIdleAfter {
			break
		}
		s.touch(w) // do not return it again while the entry is in flight
		ends = append(ends, command.Watch{Key: w.Key, Prefix: w.Prefix, Until: w.Until, Ends: true})
		count--
		size -= len(w.Key) + watchOverhead
	}
	return ends
}
