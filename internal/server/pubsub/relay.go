package pubsub

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// pollWait is how long a leader waits for an event before it sends an empty reply.
	pollWait = time.Second
	// pollTimeout is the timeout for one poll. It bounds how stale a client's cache can become when
	// a leader is lost.
	pollTimeout = 3 * time.Second
	// pollBackoff is the delay before a failed poll is retried.
	pollBackoff = 500 * time.Millisecond
	// superviseEvery is how often the relay checks for new partitions and whether it still has
	// users.
	superviseEvery = 100 * time.Millisecond
	// connectEvery is used instead of superviseEvery until the cluster first responds.
	connectEvery = 5 * time.Millisecond
)

// A relay brings key changes on other nodes to this process's clients, as keyspace events and as
// invalidations for client-side caching.
//
// The leader of each partition records its recent changes in a feed, a bounded in-memory buffer
// (see feed.go). The relay long-polls every feed, passing the position at which the previous reply
// ended. A position is valid only on the node that issued it, and only until the buffer overflows.
// If it is out of range, the leader replies with an event that means "any key may have changed",
// and the relay invalidates all cached keys in hub.proxied, the table of keys that its clients have
// read. A client may therefore receive a needless invalidation, but never misses one.
//
// The relay runs only while it has users, which are clients that track keys or subscribe to
// keyspace events. It has one supervisor goroutine and one goroutine per partition.
type relay struct {
	hub  *Hub
	work sync.WaitGroup

	mu     sync.Mutex
	users  int       // guarded by mu
	run    *relayRun // guarded by mu; nil while stopped
	closed bool      // guarded by mu
}

// A relayRun holds the state of the relay from the time it starts until it stops.
type relayRun struct {
	began time.Time
	stop  context.CancelFunc
	// starting is the number of partitions whose first poll has not completed, plus one until the
	// list of partitions is known.
	starting atomic.Int64
}

// acquire adds a user, and starts the relay if it is stopped.
func (r *relay) acquire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.users++
	if r.run != nil || r.closed {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	run := &relayRun{began: time.Now(), stop: stop}
	run.starting.Store(1)
	r.run = run
	r.work.Go(func() { r.supervise(ctx, run) })
}

// release removes a user. The supervisor stops the relay once it finds that there are none.
func (r *relay) release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.users--
}

// starting reports whether the relay is still waiting for its first polls to complete. It returns
// false once pollTimeout has passed.
func (r *relay) starting() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.run != nil && r.run.starting.Load() > 0 && time.Since(r.run.began) < pollTimeout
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

// supervise starts a polling goroutine for each partition, including partitions that later splits
// create. It stops the relay once the last user is gone.
func (r *relay) supervise(ctx context.Context, run *relayRun) {
	polled := map[int]bool{}
	for ctx.Err() == nil {
		pause := superviseEvery
		r.pollNewPartitions(ctx, run, polled)
		if len(polled) == 0 && r.starting() {
			pause = connectEvery
		}
		if timeutil.Sleep(ctx, pause) {
			r.stopUnused()
		}
	}
}

// pollNewPartitions starts polling every partition that is not yet in polled. A partition that
// appears after the first call must come from a split, so it is polled from its first event.
func (r *relay) pollNewPartitions(ctx context.Context, run *relayRun, polled map[int]bool) {
	r.hub.cluster.Connect()
	slots := r.hub.cluster.Slots()
	if slots == nil {
		return
	}
	var from uint64 = fromSplit
	if len(polled) == 0 {
		from = 0
		// The list of partitions is now known. Remove the initial count only after the loop has
		// counted each partition.
		defer run.starting.Add(-1)
	}
	for partition := range slots.Len() {
		if first, last := slots.Range(partition); first > last || polled[partition] {
			continue // a partition has no slots until its split is complete
		}
		polled[partition] = true
		run.starting.Add(1)
		r.work.Go(func() { r.pollPartition(ctx, run, partition, from) })
	}
}

// pollPartition polls the partition's leader until ctx is done. After a failed poll, it invalidates
// all keys, because changes may have gone unnoticed. Position 0 is out of range in every feed, so a
// first poll from that position also invalidates any keys that were read before polling began.
func (r *relay) pollPartition(ctx context.Context, run *relayRun, partition int, position uint64) {
	started := sync.OnceFunc(func() { run.starting.Add(-1) })
	for {
		events, err := r.poll(ctx, partition, position)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			position = events.Next
			r.dispatch(partition, &events)
			started()
			continue
		}
		r.hub.proxied.invalidateAll()
		started()
		timeutil.Sleep(ctx, pollBackoff)
	}
}

// poll performs one long poll, and returns the partition's events starting at position from.
func (r *relay) poll(ctx context.Context, partition int, from uint64) (wire.Events, error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	body := wire.WatchBody{
		Partition: uint32(partition),
		WaitMs:    uint32(pollWait.Milliseconds()),
		From:      wire.WatchPosition{Index: from},
	}
	req := wire.Request{
		Op:      wire.OpWatch,
		OpFlags: wire.WatchPrefix | wire.WatchEvents,
		Body:    body.Append(nil),
	}
	var reply wire.Response
	err := r.hub.cluster.Forward(ctx, partition, &req, &reply)
	if err := cmp.Or(err, reply.Err()); err != nil {
		return wire.Events{}, err
	}
	return wire.DecodeEvents(reply.Body)
}

// dispatch delivers a partition's events to this process's clients.
func (r *relay) dispatch(partition int, events *wire.Events) {
	h := r.hub
	// letters is the notify-keyspace-events setting, in which each letter enables a class of events
	// or a kind of channel, such as "l" for list events. A node uses its own setting. A router (a
	// proxy that stores no data, for which h.node is nil) does not have this setting, so it uses
	// the value that the partition's leader sent with the events.
	letters := events.Letters
	if h.node != nil {
		letters = h.eventLetters()
	}
	for i := range events.List {
		e := &events.List[i]
		if e.AllKeys() {
			h.proxied.invalidateAll()
			continue
		}
		if invalidates(e.Class) && h.proxied.mayBeTracked(e.Key) {
			h.proxied.invalidate(invalidation{key: string(e.Key), version: e.Version})
		}
		if publishes(letters, e.Class) && !r.generatedLocally(partition, e.Class) {
			h.publishEvent(letters, e, Message{Relayed: true})
		}
	}
}

// generatedLocally reports whether this node generates events of the given class for the partition
// itself, in which case the relay must not publish them a second time. Every replica applies a
// change, but only the leader executes reads and sees misses.
func (r *relay) generatedLocally(partition int, class byte) bool {
	node := r.hub.node
	switch {
	case node == nil:
		return false
	case class == classMiss:
		return node.Leads(partition)
	}
	return node.HasReplica(partition)
}
