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

const (
	// maxFeedBytes limits the events that one feed keeps: about 25,000 with short keys.
	maxFeedBytes = 1 << 20
	// feedShare: all feeds together take at most this part of buffer-limit, 1/16.
	feedShare = 16
	// feedLifetime is how long a feed records events after its last reader has left.
	feedLifetime = 10 * time.Second
)

// feeds has the latest events of each partition that a relay polls on this node.
type feeds struct {
	node    Node
	buffers *budget.Budget
	active  atomic.Int64 // feeds that record
	all     []feed       // by partition
}

// feed has the latest events of one partition. A position is an offset in the stream of all encoded
// events. The stream begins at a random offset, so a position of another node, or of an earlier
// life of this feed, is out of range.
type feed struct {
	recording atomic.Bool // changes with mu held

	mu      sync.Mutex
	events  []byte
	start   uint64        // position of events[0]
	arrived chan struct{} // closed at the next event; nil: no reader waits
	readers int
	expiry  *time.Timer
}

func (fs *feeds) init(node Node, buffers *budget.Budget) {
	fs.node = node
	fs.buffers = buffers
	if node != nil {
		fs.all = make([]feed, node.MaxPartitions())
	}
}

// ReadEvents answers a WATCH with the flag wire.WatchEvents. It returns the events of a partition
// from a position on, and waits for the first one until ctx ends. The partition must exist.
func (h *Hub) ReadEvents(ctx context.Context, partition int, from uint64) (reply []byte) {
	f := &h.feeds.all[partition]
	h.feeds.enter(f)
	defer h.feeds.leave(f)
	f.await(ctx, from)

	f.mu.Lock()
	defer f.mu.Unlock()
	reply = wire.BeginEvents(nil, f.end(), h.eventLetters())
	if from < f.start || from > f.end() {
		return wire.AppendEvent(reply, &wire.Event{})
	}
	return append(reply, f.events[from-f.start:]...)
}

// end returns the position of the next event. f.mu is held.
func (f *feed) end() uint64 { return f.start + uint64(len(f.events)) }

// await waits for the next event, if the reader has seen all events so far.
func (f *feed) await(ctx context.Context, from uint64) {
	f.mu.Lock()
	if from != f.end() {
		f.mu.Unlock()
		return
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
}

// enter adds a reader, and starts to record if it is the first one.
func (fs *feeds) enter(f *feed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.readers++
	if f.recording.Load() {
		return
	}
	f.start = 1 + rand.Uint64N(1<<62)
	f.expiry = time.AfterFunc(feedLifetime, func() { fs.stopUnused(f) })
	f.recording.Store(true)
	fs.active.Add(1)
	fs.node.Observation().Interest(1)
}

func (fs *feeds) leave(f *feed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.readers--
	f.expiry.Reset(feedLifetime)
}

// stopUnused frees a feed that has no reader.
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

// add records an event in the feed of its key's partition. Relays poll only leaders, so a miss of the
// coordinator in another partition goes into the feed of partition 0, which it leads.
func (fs *feeds) add(e *wire.Event) {
	if fs.active.Load() == 0 {
		return
	}
	partition := fs.node.PartitionOf(e.Key)
	if e.Class == classMiss && !fs.node.Leads(partition) {
		partition = 0
	}
	fs.record(&fs.all[partition], e)
}

func (fs *feeds) addToAll(e *wire.Event) {
	for i := range fs.all {
		fs.record(&fs.all[i], e)
	}
}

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
		// This may cut an event in two. No reader has a position inside an event.
		dropped := len(f.events) - limit/2
		f.start += uint64(dropped)
		f.events = append(make([]byte, 0, limit), f.events[dropped:]...)
	}
	fs.buffers.Add(cap(f.events) - charged)
	if f.arrived != nil {
		close(f.arrived)
		f.arrived = nil
	}
}
