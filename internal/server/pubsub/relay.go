package pubsub

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

const (
	// superviseEvery is how often the relay checks for new partitions and whether it still has
	// users.
	superviseEvery = 100 * time.Millisecond
	// connectEvery is used instead of superviseEvery until the cluster first responds.
	connectEvery = 5 * time.Millisecond
)

// A relay brings key changes on other nodes to this process's clients, as invalidations for
// client-side caching.
//
// The leader of each partition records its recent changes in a feed, a bounded in-memory buffer
// (see feed.go). The relay long-polls every feed, passing the position at which the previous reply
// ended. A position is valid only on the node that issued it, and only until the buffer overflows.
// If it is out of range, the leader replies with an event that means "any key may have changed",
// and the relay invalidates all cached keys in hub.proxied, the table of keys that its clients have
// read. A client may therefore receive a needless invalidation, but never misses one.
//
// The relay runs only while it has users, which are clients that track keys. It has one supervisor
// goroutine and a poller for each partition.
type relay struct {
	hub     *Hub
	work    sync.WaitGroup
	lastSeq atomic.Uint64 // see moment

	mu    sync.Mutex
	users int // guarded by mu
	// prefixes counts the users that need the events of all keys with a given prefix, and
	// prefixBytes is the size that these prefixes have in a filter. Both are guarded by mu.
	prefixes    map[string]int
	prefixBytes int
	run         *relayRun // guarded by mu; nil while stopped
	closed      bool      // guarded by mu
}

// A relayRun holds the state of the relay from the time it starts until it stops.
type relayRun struct {
	began time.Time
	stop  context.CancelFunc
	// slots assigns the keys to the pollers, which are indexed by partition. It is nil until the
	// cluster has responded. Both fields are guarded by relay.mu.
	slots   *ring.Table
	pollers map[int]*poller
}

func (r *relay) now() moment { return moment{r.lastSeq.Add(1), time.Now()} }

// acquire adds a user, and starts the relay if it is stopped.
func (r *relay) acquire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.users++
	if r.run != nil || r.closed {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	run := &relayRun{began: time.Now(), stop: stop, pollers: map[int]*poller{}}
	r.run = run
	r.work.Go(func() { r.supervise(ctx, run) })
}

// release removes a user. The supervisor stops the relay once it finds that there are none.
func (r *relay) release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.users--
}

// pollers returns the pollers by partition. r.mu must be held.
func (r *relay) pollers() map[int]*poller {
	if r.run == nil {
		return nil
	}
	return r.run.pollers
}

// replacePrefixes changes the prefixes that a user needs. If one of them is new, it interrupts the
// polls whose filters lack it, so all events from now on are delivered. The next polls may also
// return some earlier events, which the user avoids by waiting until starting returns false.
func (r *relay) replacePrefixes(old, wanted []string) {
	const lengthBytes = 2
	r.mu.Lock()
	defer r.mu.Unlock()
	widened := false
	for _, prefix := range wanted {
		r.prefixes[prefix]++
		if r.prefixes[prefix] == 1 {
			r.prefixBytes += len(prefix) + lengthBytes
			widened = true
		}
	}
	for _, prefix := range old {
		r.prefixes[prefix]--
		if r.prefixes[prefix] == 0 {
			r.prefixBytes -= len(prefix) + lengthBytes
			delete(r.prefixes, prefix)
		}
	}
	if !widened {
		return
	}
	for _, p := range r.pollers() {
		if p.current != nil && !p.current.filter.MatchesAll() {
			p.awaitedSince = time.Now()
			p.interrupt()
		}
	}
}

// pollerOf returns the poller for a stored key. It returns nil if the pollers have not started yet,
// in which case their first polls will invalidate the key. r.mu must be held.
func (r *relay) pollerOf(key string) *poller {
	if r.run == nil || r.run.slots == nil {
		return nil
	}
	return r.run.pollers[r.run.slots.Of([]byte(key))]
}

// track adds a key to the filter, on behalf of a request that has read it since began.
func (r *relay) track(key string, began moment) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := r.pollerOf(key); p != nil {
		p.track(key, began)
	}
}

// untrack removes a key from the filter.
func (r *relay) untrack(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := r.pollerOf(key); p != nil {
		delete(p.keys, key)
		delete(p.added, key)
	}
}

// untrackAll removes all keys from the filters.
func (r *relay) untrackAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.pollers() {
		p.keys = nil
		p.added = nil
	}
}

// starting reports whether the relay is still waiting for a partition's first poll, or for its
// first poll with a new prefix. It waits at most pollTimeout for each.
func (r *relay) starting() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.pollers() {
		if time.Since(p.awaitedSince) < pollTimeout {
			return true
		}
	}
	return r.run != nil && r.run.slots == nil && time.Since(r.run.began) < pollTimeout
}

func (r *relay) close() {
	r.mu.Lock()
	r.closed = true
	if r.run != nil {
		r.run.stop()
	}
	r.mu.Unlock()
	r.work.Wait()
}

// stopUnused stops the relay if it has no users.
func (r *relay) stopUnused() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.users == 0 {
		r.run.stop()
		r.run = nil
	}
}

// supervise starts a poller for each partition, including partitions that later splits create. It
// stops the relay once the last user is gone.
func (r *relay) supervise(ctx context.Context, run *relayRun) {
	for ctx.Err() == nil {
		pause := superviseEvery
		r.hub.cluster.Connect()
		if slots := r.hub.cluster.Slots(); slots != nil {
			r.pollNewPartitions(ctx, run, slots)
		} else if r.starting() {
			pause = connectEvery
		}
		if timeutil.Sleep(ctx, pause) {
			r.stopUnused()
		}
	}
}

// pollNewPartitions starts polling every partition that has no poller yet. A partition that appears
// after the first call must come from a split, so it is polled from its first event. The others are
// polled from position 0, which is out of range in every feed.
func (r *relay) pollNewPartitions(ctx context.Context, run *relayRun, slots *ring.Table) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for partition := range run.pollers {
		if !hasSlots(slots, partition) {
			return // the table is from a node that has not learned of a split yet
		}
	}
	isSplit := run.slots != nil
	for partition := range slots.Len() {
		if !hasSlots(slots, partition) || run.pollers[partition] != nil {
			continue
		}
		p := &poller{relay: r, partition: partition, id: rand.Uint64(), awaitedSince: run.began}
		if isSplit {
			p.position = fromSplit
			p.awaitedSince = time.Now()
		}
		run.pollers[partition] = p
		// Keys move to other pollers only here, so a first poll always invalidates them.
		run.slots = slots
		r.work.Go(func() { p.run(ctx) })
	}
}

// hasSlots reports whether a partition exists. It has no slots until its split is complete.
func hasSlots(slots *ring.Table, partition int) bool {
	if partition >= slots.Len() {
		return false
	}
	first, last := slots.Range(partition)
	return first <= last
}
