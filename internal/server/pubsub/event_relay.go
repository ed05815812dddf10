package pubsub

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// lossTimeout is how long the source of a partition's events may be unavailable before the
// subscribers are disconnected. It is counted in ticks of superviseEvery, so that a process that was
// paused has a chance to catch up.
const lossTimeout = 4 * time.Second

// An eventRelay ensures that the proxied subscribers of this process receive the keyspace events of
// every partition, or are disconnected. The package comment describes the design.
//
// It runs while it has users. It follows all partitions together, in an eventRun, and replaces the
// whole run after a loss.
type eventRelay struct {
	hub  *Hub
	ctx  context.Context // is done when the Hub is closed
	stop context.CancelFunc
	work sync.WaitGroup
	run  atomic.Pointer[eventRun] // nil between runs

	mu      sync.Mutex
	users   int  // guarded by mu
	running bool // guarded by mu
	// openingSince is the time at which the current run began to look for its sources. It is zero
	// once all of them are recording. Guarded by mu.
	openingSince time.Time
	// letters holds every letter of notify-keyspace-events that a source has reported since the
	// relay started. A router has no other way to know the setting. Guarded by mu.
	letters string
}

// An eventRun is a period during which every partition's events come from the same replica.
type eventRun struct {
	cancel context.CancelFunc // ends the run, which counts as a loss
	work   sync.WaitGroup
	// firstSlots is the slot table from the beginning of the run, and local says for each of its
	// partitions whether the source is this node. A split's child inherits its parent's source, so
	// neither ever changes.
	firstSlots *ring.Table
	local      []bool

	mu      sync.Mutex
	slots   *ring.Table          // guarded by mu
	streams map[int]*eventStream // by partition; guarded by mu
}

// acquire adds a user, and starts the relay if it is stopped.
func (r *eventRelay) acquire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.users++
	if r.running || r.ctx.Err() != nil {
		return
	}
	r.running = true
	r.openingSince = time.Now()
	r.letters = ""
	r.work.Go(r.serve)
}

func (r *eventRelay) release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.users--
}

func (r *eventRelay) close() {
	r.mu.Lock()
	r.stop()
	r.mu.Unlock()
	r.work.Wait()
}

// starting reports whether a new subscriber should wait for the sources. If they take longer than
// pollTimeout, the subscription is confirmed anyway, and disconnected once they are ready.
func (r *eventRelay) starting() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.openingSince) < pollTimeout
}

// keepsRunning reports whether the relay has users. If not, the run is about to end, and a new
// subscriber must wait for the next one.
func (r *eventRelay) keepsRunning() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.users == 0 {
		r.openingSince = time.Now()
	}
	return r.users > 0
}

// serve starts one run after another, until there are no users left.
func (r *eventRelay) serve() {
	for again := true; again; {
		r.follow()
		r.mu.Lock()
		again = r.users > 0 && r.ctx.Err() == nil
		r.running = again
		r.openingSince = time.Now()
		r.mu.Unlock()
		if again {
			timeutil.Sleep(r.ctx, superviseEvery)
		}
	}
}

// follow performs one run. It returns after a loss, or when the relay is no longer needed.
func (r *eventRelay) follow() {
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	slots, err := r.awaitSlots(ctx)
	if err != nil {
		r.disconnect()
		return
	}
	run := &eventRun{cancel: cancel, firstSlots: slots, slots: slots, streams: map[int]*eventStream{}}
	for partition := range slots.Len() {
		local := r.hub.node != nil && r.hub.node.HasReplica(partition)
		run.local = append(run.local, local)
		if hasSlots(slots, partition) {
			run.streams[partition] = newEventStream(r, partition, local)
		}
	}
	r.run.Store(run)
	var opening []*eventStream
	for partition := range slots.Len() {
		if s := run.streams[partition]; s != nil {
			if s.needsPolls() {
				s.opened = make(chan struct{})
				opening = append(opening, s)
			}
			run.start(ctx, s)
		}
	}
	run.work.Go(func() { r.awaitOpen(ctx, opening) })
	for timeutil.Sleep(ctx, superviseEvery) && r.keepsRunning() && run.tick() {
		run.followSplits(ctx, r.hub.cluster.Slots())
	}
	cancel()
	r.disconnect()
	run.work.Wait()
	r.run.Store(nil)
}

// awaitSlots returns the latest slot table. An older one would make a recent split look like a loss.
func (r *eventRelay) awaitSlots(ctx context.Context) (*ring.Table, error) {
	ctx, cancel := context.WithTimeout(ctx, lossTimeout)
	defer cancel()
	slots, _, err := r.hub.cluster.Leaders(ctx)
	if err != nil {
		<-ctx.Done() // give SUBSCRIBE time to stop waiting
	}
	return slots, err
}

// awaitOpen admits new subscribers once the sources of the given streams are recording. A subscriber
// that exists by then did not wait for that, and may have missed an event.
func (r *eventRelay) awaitOpen(ctx context.Context, streams []*eventStream) {
	for _, s := range streams {
		select {
		case <-s.opened:
		case <-ctx.Done():
			return
		}
	}
	r.disconnect()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.openingSince = time.Time{}
}

// noteLetters records a source's notify-keyspace-events setting.
func (r *eventRelay) noteLetters(letters string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, letter := range letters {
		if !strings.ContainsRune(r.letters, letter) {
			r.letters += string(letter)
		}
	}
}

// disconnect disconnects the proxied subscribers of keyspace events.
func (r *eventRelay) disconnect() {
	r.mu.Lock()
	letters := r.letters + r.hub.eventLetters()
	r.mu.Unlock()
	r.hub.disconnectEventSubscribers(letters, proxiedClients)
}

// fetches reports whether the changes to a stored key reach proxied subscribers from another
// replica. That includes a partition of which this node has obtained a replica during the run.
func (r *eventRelay) fetches(key []byte) bool {
	run := r.run.Load()
	return run != nil && !run.local[run.firstSlots.Of(key)]
}

// replicaReplaced declares a loss if the run may depend on this node's replica of the partition.
func (r *eventRelay) replicaReplaced(partition int) {
	run := r.run.Load()
	if run == nil {
		return
	}
	run.mu.Lock()
	s := run.streams[partition]
	run.mu.Unlock()
	if s == nil || s.local {
		r.disconnect() // before the replica applies another entry
		run.cancel()
	}
}

// start follows a stream in the background, until it fails or the run ends.
func (run *eventRun) start(ctx context.Context, s *eventStream) {
	run.work.Go(func() {
		s.follow(ctx)
		run.cancel()
	})
}

// tick is called every superviseEvery. It reports whether all sources are still available.
func (run *eventRun) tick() bool {
	run.mu.Lock()
	defer run.mu.Unlock()
	available := true
	for _, s := range run.streams {
		available = s.tick() && available
	}
	return available
}

// followSplits starts a stream for each partition in slots that the run does not know yet.
func (run *eventRun) followSplits(ctx context.Context, slots *ring.Table) {
	run.mu.Lock()
	defer run.mu.Unlock()
	if slots == nil || slots == run.slots {
		return
	}
	for partition := range run.streams {
		if !hasSlots(slots, partition) {
			return // the table is from a node that has not learned of a split yet
		}
	}
	for partition := range slots.Len() {
		if hasSlots(slots, partition) && run.streams[partition] == nil {
			first, _ := slots.Range(partition)
			child := run.streams[run.slots.OfSlot(first)].newChild(partition)
			run.streams[partition] = child
			run.start(ctx, child)
		}
	}
	run.slots = slots
}
