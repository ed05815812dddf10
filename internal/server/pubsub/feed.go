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
	// fromSplit is the position with which a relay asks for all events of a partition that has just been split off.
	fromSplit = 1
)

// feeds has the latest events of each partition that a relay polls on this node.
type feeds struct {
	node    Node
	buffers *budget.Budget
	active  atomic.Int64 // feeds that record
	all     []feed       // by partition
	// firstNew is the number of the first partition that a split has created since the feeds became active. Such a
	// partition records from its first event on, because the relays learn of it only later.
	firstNew atomic.Int64
}

// feed has the latest events of one partition. A position is an offset in the stream of all encoded
// events. The stream begins at a random offset, so a position of another node, or of an earlier
// life of this feed, is out of range.
type feed struct {
	recording atomic.Bool // changes with mu held
	used      atomic.Bool // it has recorded at some time

	mu      sync.Mutex
	events  []byte
	start   uint64        // position of events[0]
	arrived chan struct{} // closed at the next event; nil: no reader waits
	readers int
	whole   bool // events begins with the first event of the partition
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

// end returns the position of the next event. f.mu is held.
func (f *feed) end() uint64 { return f.start + uint64(len(f.events)) }

// await waits for the next event, if the reader has seen all events so far. It returns the reader's position.
func (f *feed) await(ctx context.Context, from uint64) uint64 {
	f.mu.Lock()
	if from == fromSplit && f.whole {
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

// enter adds a reader, and starts to record if it is the first one.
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
	f.whole = fs.isNew(partition)
	f.start = fromSplit + 1 + rand.Uint64N(1<<62)
	f.expiry = time.AfterFunc(feedLifetime, func() { fs.stopUnused(f) })
	f.recording.Store(true)
	f.used.Store(true)
	fs.active.Add(1)
	fs.node.Observation().Interest(1)
}

// isNew reports whether a partition was split off while the feeds were active, and has not recorded yet.
func (fs *feeds) isNew(partition int) bool {
	return int64(partition) >= fs.firstNew.Load() && !fs.all[partition].used.Load()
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
		f.whole = false
		f.events = append(make([]byte, 0, limit), f.events[dropped:]...)
	}
	fs.buffers.Add(cap(f.events) - charged)
	if f.arrived != nil {
		close(f.arrived)
		f.arrived = nil
	}
}
