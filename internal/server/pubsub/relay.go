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
	// pollWait is how long a leader waits for an event before it answers without one.
	pollWait = time.Second
	// pollTimeout limits a poll. So a cache is at most this much out of date if a leader is lost.
	pollTimeout = 3 * time.Second
	// pollBackoff is the pause after a poll that has failed.
	pollBackoff = 500 * time.Millisecond
	// superviseEvery is how often the relay looks for new partitions, and whether it is still needed.
	superviseEvery = 100 * time.Millisecond
	// connectEvery replaces superviseEvery until the cluster has answered.
	connectEvery = 5 * time.Millisecond
)

// relay brings the events of all partitions to this process while it has users. It runs one
// goroutine that supervises, and one for each partition.
type relay struct {
	hub  *Hub
	work sync.WaitGroup

	mu     sync.Mutex
	users  int       // guarded by mu
	run    *relayRun // guarded by mu; nil: stopped
	closed bool      // guarded by mu
}

// relayRun is the time from a start of the relay to its stop.
type relayRun struct {
	began time.Time
	stop  context.CancelFunc
	// starting counts the partitions whose first poll has not ended, and 1 until they are known.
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

func (r *relay) release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.users--
}

// starting reports whether the first polls are still on their way.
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

// stopUnused ends the run if the relay has no users.
func (r *relay) stopUnused() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.users == 0 {
		r.run.stop()
		r.run = nil
	}
}

// supervise starts a goroutine for each partition, also for those that a split makes later.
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

func (r *relay) pollNewPartitions(ctx context.Context, run *relayRun, polled map[int]bool) {
	r.hub.cluster.Connect()
	slots := r.hub.cluster.Slots()
	if slots == nil {
		return
	}
	var from uint64 = fromSplit
	if len(polled) == 0 {
		from = 0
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

// pollPartition polls the leader of a partition until ctx ends. No feed has the position 0, so
// the first reply to it invalidates the keys that were read before.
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

// dispatch passes the events of a partition to the clients of this process.
func (r *relay) dispatch(partition int, events *wire.Events) {
	h := r.hub
	letters := events.Letters // a router has no setting of its own
	if h.node != nil {
		letters = h.eventLetters()
	}
	for i := range events.List {
		e := &events.List[i]
		if e.AllKeys() {
			h.proxied.invalidateAll()
			continue
		}
		if invalidates(e.Class) && h.proxied.concerns(e.Key) {
			h.proxied.invalidate(invalidation{key: string(e.Key), version: e.Version})
		}
		if publishes(letters, e.Class) && !r.happensHere(partition, e.Class) {
			h.publishEvent(letters, e, Message{Relayed: true})
		}
	}
}

// happensHere reports whether this node publishes such an event by itself. Every replica applies a
// change, but only the leader executes a read.
func (r *relay) happensHere(partition int, class byte) bool {
	node := r.hub.node
	switch {
	case node == nil:
		return false
	case class == classMiss:
		return node.Leads(partition)
	}
	return node.HasReplica(partition)
}
