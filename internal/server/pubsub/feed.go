package pubsub

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file implements feeds, which carry key changes from a partition's leader to other processes.
// A feed is a bounded in-memory buffer of recent events. The event relay of each interested node or
// router (relay.go) long-polls it, in order to deliver keyspace events and cache invalidations to
// its own clients.

const (
	// maxFeedBytes is the maximum size of one feed. It is enough for about 25,000 events with short
	// keys.
	maxFeedBytes = 1 << 20
	// feedShare limits the total size of all feeds to 1/feedShare of buffer-limit.
	feedShare = 16
	// feedLifetime is how long a feed keeps recording after its last reader has left.
	feedLifetime = 10 * time.Second
	// fromSplit is a special position that requests a partition's events from the very first one. A
	// relay uses it for a partition that a split has just created.
	fromSplit = 1
)

// feeds holds this node's feeds, one for each partition. A feed stops recording events when no
// relay has polled it for feedLifetime.
type feeds struct {
	node    Node
	buffers *budget.Budget
	active  atomic.Int64 // number of feeds that are recording
	all     []feed       // indexed by partition
	// firstNew is the number of partitions that existed when the first feed became active.
	// Partitions from this number up were created by later splits. Their feeds start recording at
	// the first event instead of the first poll, because relays take a while to discover a new
	// partition.
	firstNew atomic.Int64
}

// A feed buffers the recent events of one partition. A position is a byte offset in the stream of
// all encoded events. Each time the feed starts recording, the stream begins at a random offset. A
// position that came from another node or from an earlier recording therefore falls out of range,
// which tells the reader that it may have missed events.
type feed struct {
	recording atomic.Bool // written only with mu held
	used      atomic.Bool // whether the feed has ever recorded

	mu       sync.Mutex
	events   []byte
	start    uint64        // position of events[0]
	arrived  chan struct{} // closed on the next event; nil if no reader is waiting
	readers  int
	complete bool // whether events starts with the partition's first event
	expiry   *time.Timer
}

func (fs *feeds) init(node Node, buffers *budget.Budget) {
	fs.node = node
	fs.buffers = buffers
	if node != nil {
		fs.all = make([]feed, node.MaxPartitions())
	}
}

// ReadEvents serves a WATCH request with the wire.WatchEvents flag. It returns the partition's
// events starting at position from. If there are none yet, it waits until one arrives or ctx is
// done. If the position is out of range, the reply contains a single empty event, which means that
// any key may have changed. The partition must exist.
func (h *Hub) ReadEvents(ctx context.Context, partition int, from uint64) (reply []byte) {
	f := &h.feeds.all[partition]
	h.feeds.enter(partition)
	defer h.feeds.leave(f)
	from = f.await(ctx, from)

	f.mu.Lock()
	defer f.mu.Unlock()
	reply = wire.BeginEvents(nil, f.end(), h.eventLetters())
	if from < f.start || from > f.end() {
		return wire.AppendEvent(reply, &wire.Event{})
	}
	return append(reply, f.events[from-f.start:]...)
}

// end returns the position of the next event. f.mu must be held.
func (f *feed) end() uint64 { return f.start + uint64(len(f.events)) }

// await blocks until the next event arrives or ctx is done, unless there is already something to
// report to a reader at position from. It returns the reader's position, with fromSplit resolved if
// possible.
func (f *feed) await(ctx context.Context, from uint64) uint64 {
	f.mu.Lock()
	if from == fromSplit && f.complete {
		from = f.start
	}
	if from != f.end() {
		f.mu.Unlock()
		return from
	}
	if f.arrived == nil {
		f.arrived = make(chan struct{})
	}
	arrived := f.arrived
	f.mu.Unlock()
	select {
	case <-arrived:
	case <-ctx.Done():
	}
	return from
}

// enter registers a reader of the partition's feed, and starts recording if the feed is idle.
func (fs *feeds) enter(partition int) {
	f := &fs.all[partition]
	f.mu.Lock()
	defer f.mu.Unlock()
	f.readers++
	if f.recording.Load() {
		return
	}
	if fs.active.Load() == 0 {
		fs.firstNew.Store(int64(fs.node.PartitionCount()))
	}
	f.complete = fs.isNew(partition)
	// Start at a random position above the special values 0 and fromSplit, and far enough from the
	// maximum that it cannot overflow.
	f.start = fromSplit + 1 + rand.Uint64N(1<<62)
	f.expiry = time.AfterFunc(feedLifetime, func() { fs.stopUnused(f) })
	f.recording.Store(true)
	f.used.Store(true)
	fs.active.Add(1)
	// The node reports key changes only while someone has registered interest in them.
	fs.node.Observation().Interest(1)
}

// isNew reports whether the partition was created by a split while the feeds were active, and its
// feed has never recorded.
func (fs *feeds) isNew(partition int) bool {
	return int64(partition) >= fs.firstNew.Load() && !fs.all[partition].used.Load()
}

// leave unregisters a reader. The feed keeps recording for feedLifetime, so that no events are lost
// between two polls.
func (fs *feeds) leave(f *feed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.readers--
	f.expiry.Reset(feedLifetime)
}

// stopUnused stops recording and frees the feed's buffer, unless the feed has a reader.
func (fs *feeds) stopUnused(f *feed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.readers > 0 || !f.recording.Load() {
		return
	}
	f.expiry.Stop()
	f.recording.Store(false)
	fs.buffers.Give(cap(f.events))
	f.events = nil
	fs.active.Add(-1)
	fs.node.Observation().Interest(-1)
}

func (fs *feeds) close() {
	for i := range fs.all {
		fs.stopUnused(&fs.all[i])
	}
}

// add records an event in the feed of its key's partition.
//
// A keymiss event needs special care, because the coordinator can read keys in partitions that it
// does not lead, and relays poll only leaders. Such an event goes into the feed of partition 0,
// which the coordinator leads.
func (fs *feeds) add(e *wire.Event) {
	if fs.active.Load() == 0 {
		return
	}
	partition := fs.node.PartitionOf(e.Key)
	if e.Class == classMiss && !fs.node.Leads(partition) {
		partition = 0
	}
	// Entering and leaving starts the feed, so that it records this event before any relay polls
	// it.
	if fs.isNew(partition) {
		fs.enter(partition)
		fs.leave(&fs.all[partition])
	}
	fs.record(&fs.all[partition], e)
}

func (fs *feeds) addToAll(e *wire.Event) {
	for i := range fs.all {
		fs.record(&fs.all[i], e)
	}
}

// record appends e to f, if f is recording, and wakes its readers. A feed that exceeds its share of
// the memory is cut to half of that share.
func (fs *feeds) record(f *feed, e *wire.Event) {
	if !f.recording.Load() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.recording.Load() {
		return
	}
	charged := cap(f.events)
	f.events = wire.AppendEvent(f.events, e)
	limit := int(min(maxFeedBytes, fs.buffers.Base()/feedShare/fs.active.Load()))
	if len(f.events) > limit {
		// Discard the oldest events. This may cut an event in two, which is harmless because a
		// reader's position is always at an event boundary.
		dropped := len(f.events) - limit/2
		f.start += uint64(dropped)
		f.complete = false
		f.events = append(make([]byte, 0, limit), f.events[dropped:]...)
	}
	fs.buffers.Add(cap(f.events) - charged)
	if f.arrived != nil {
		close(f.arrived)
		f.arrived = nil
	}
}
