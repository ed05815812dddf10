package pubsub

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file implements feeds, which carry key changes from a partition's replica to other processes.
// A feed is a bounded in-memory buffer of recent events. Each interested node or router long-polls
// it, in order to deliver cache invalidations (relay.go) and keyspace events (event_relay.go) to its
// own clients.

const (
	// In a feed, each event is preceded by its time (8 bytes) and its size (4 bytes).
	eventHeaderBytes = 12
	// A reader that waits for particular keys receives an empty reply once it has skipped
	// 1/skippedShare of the feed's capacity, so that the position that it knows stays in range.
	skippedShare = 8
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
	bytes   atomic.Int64 // memory used by all feeds
	all     []feed       // indexed by partition
	origin  time.Time    // the times of events are relative to it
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

	mu sync.Mutex
	eventBuffer
	waiters  []*waiter
	cursors  map[uint64]cursor // by wire.EventFilter.Reader
	readers  int
	complete bool // whether events starts with the partition's first event
	observes bool // whether the node reports every change on behalf of this feed; see observe
	expiry   *time.Timer
}

// An eventBuffer holds a feed's events. They are never overwritten, so a copy of the struct can be
// read without the feed's lock.
type eventBuffer struct {
	events   []byte
	start    uint64    // position of events[0]
	settings []setting // oldest first; not empty if there are events
}

var le = binary.LittleEndian

// end returns the position of the next event.
func (b eventBuffer) end() uint64 { return b.start + uint64(len(b.events)) }

// A waiter is a reader that is waiting for an event that matches its filter. Its fields are guarded
// by feed.mu.
type waiter struct {
	filter *wire.EventFilter
	began  uint64 // position at which the wait began
	next   uint64 // position of the first event that has not been skipped
	done   chan struct{}
}

func (fs *feeds) init(node Node, buffers *budget.Budget) {
	fs.node = node
	fs.buffers = buffers
	fs.origin = time.Now()
	if node != nil {
		fs.all = make([]feed, node.MaxPartitions())
	}
}

// ReadEvents serves a WATCH request with the wire.WatchEvents flag. It returns the partition's
// events starting at position from. If there are none yet, it waits until one arrives or ctx is
// done. If the position is out of range, the reply contains a single empty event, which means that
// any key may have changed. The partition must exist.
//
// If filter is not nil, only the events that match it count, and the reply is a
// wire.FilteredEvents. pinned means that the reader is an eventStream, which depends on this node for
// every event. The feed then retains the events that it has yet to fetch, and returns them in pages.
func (h *Hub) ReadEvents(
	ctx context.Context, partition int, from uint64, filter *wire.EventFilter, pinned bool,
) []byte {
	f := &h.feeds.all[partition]
	h.feeds.enter(partition)
	defer h.feeds.leave(f)
	page := eventPage{filter: filter}
	if filter == nil {
		page.filter = &wire.EventFilter{Rewind: from, Prefixes: []string{""}}
	}
	rewind := page.filter.Rewind

	// Start to wait before searching the buffer, so that the search does not need the lock.
	f.mu.Lock()
	// An eventStream without prefixes has a replica of its own, and will need at most the misses.
	if !pinned || len(page.filter.Prefixes)+len(page.filter.Hashes) > 0 {
		h.feeds.observe(f)
	}
	f.wake(func(w *waiter) bool { return w.filter.Reader != 0 && w.filter.Reader == page.filter.Reader })
	replays := rewind != from
	if from == fromSplit && f.complete {
		from = f.start
	}
	w := &waiter{filter: page.filter, began: from, next: f.end(), done: make(chan struct{})}
	f.waiters = append(f.waiters, w)
	if pinned && page.filter.Reader != 0 {
		needed := from
		if !f.contains(from) {
			needed = f.end()
		}
		f.retainFrom(page.filter.Reader, needed)
	}
	h.feeds.trim(f, h.feeds.feedLimit())
	buffer, letters := h.readable(f, from, pinned)
	f.mu.Unlock()
	if replays {
		page.add(buffer, rewind, from)
		page.Replayed = len(page.Times)
	}
	page.add(buffer, from, buffer.end())
	waits := len(page.Times) == 0
	if waits {
		select {
		case <-w.done:
		case <-ctx.Done():
		}
	}

	f.mu.Lock()
	f.wake(func(other *waiter) bool { return other == w })
	page.Now = time.Since(h.feeds.origin)
	if waits {
		buffer, letters = h.readable(f, w.next, pinned)
	}
	f.mu.Unlock()
	if waits {
		page.add(buffer, w.next, buffer.end())
	}
	var reply []byte
	if filter != nil {
		reply = page.Append(nil)
	}
	return append(wire.BeginEvents(reply, buffer.end(), letters), page.encoded...)
}

// readable returns the part of a feed from which one reply is built, and the notify-keyspace-events
// setting to send with it. f.mu must be held.
func (h *Hub) readable(f *feed, from uint64, pinned bool) (_ eventBuffer, letters string) {
	if pinned {
		return f.page(from, h.eventLetters())
	}
	return f.latest(), h.eventLetters()
}

// An eventPage collects the events for a reply.
type eventPage struct {
	filter *wire.EventFilter
	wire.EventTimes
	encoded []byte
}

// add adds the matching events between two positions. If the positions are not valid, it adds an
// event that concerns all keys instead.
func (p *eventPage) add(b eventBuffer, from, to uint64) {
	if from < b.start || from > to || to > b.end() {
		p.addGap()
		return
	}
	for rest := b.events[from-b.start : to-b.start]; len(rest) > 0; {
		// A position comes from another process, and may be in the middle of an event.
		if len(rest) < eventHeaderBytes || uint64(le.Uint32(rest[8:])) > uint64(len(rest)-eventHeaderBytes) {
			p.addGap()
			return
		}
		at := time.Duration(le.Uint64(rest))
		encoded := rest[eventHeaderBytes:][:le.Uint32(rest[8:])]
		rest = rest[eventHeaderBytes+len(encoded):]
		var e wire.Event // matches every filter unless it is decoded
		if !p.filter.MatchesAll() {
			_, _ = e.Decode(encoded)
		}
		if p.filter.Matches(&e) {
			p.Times = append(p.Times, at)
			p.encoded = append(p.encoded, encoded...)
		}
	}
}

func (p *eventPage) addGap() {
	p.Times = append(p.Times, wire.GapTime)
	p.encoded = wire.AppendEvent(p.encoded, &wire.Event{})
}

// wake wakes and removes the waiters for which done returns true. f.mu must be held.
func (f *feed) wake(done func(*waiter) bool) {
	f.waiters = slices.DeleteFunc(f.waiters, func(w *waiter) bool {
		if !done(w) {
			return false
		}
		close(w.done)
		return true
	})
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
	f.start = randomPosition()
	if f.complete {
		f.retainFrom(futureReader, f.start)
	}
	f.expiry = time.AfterFunc(feedLifetime, func() { fs.stopUnused(f) })
	f.recording.Store(true)
	f.used.Store(true)
	fs.active.Add(1)
}

// observe makes the node report every change until f stops recording. Even a reader with a filter
// needs that, because it may later rewind for any key. f.mu must be held.
func (fs *feeds) observe(f *feed) {
	if !f.observes {
		f.observes = true
		fs.node.Observation().Interest(1)
	}
}

// randomPosition returns a position above the special values fromNow and fromSplit, and far enough
// from the maximum that it cannot overflow.
func randomPosition() uint64 { return fromSplit + 1 + rand.Uint64N(1<<62) }

// restart discards a feed's events, so that all of its readers find a gap.
func (fs *feeds) restart(partition int) {
	f := &fs.all[partition]
	f.mu.Lock()
	defer f.mu.Unlock()
	fs.discard(f)
	f.used.Store(true)
	f.complete = false
	f.start = randomPosition()
	f.wake(func(*waiter) bool { return true })
}

// discard frees a feed's memory. f.mu must be held.
func (fs *feeds) discard(f *feed) {
	fs.setEvents(f, nil)
	f.settings = nil
	f.cursors = nil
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
	fs.discard(f)
	fs.active.Add(-1)
	if f.observes {
		f.observes = false
		fs.node.Observation().Interest(-1)
	}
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
func (fs *feeds) add(e *wire.Event, letters string) {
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
	fs.record(&fs.all[partition], e, letters)
}

func (fs *feeds) addToAll(e *wire.Event, letters string) {
	for i := range fs.all {
		fs.record(&fs.all[i], e, letters)
	}
}

// record appends e to f, if f is recording, and wakes the readers that need it. letters is the
// current notify-keyspace-events setting.
func (fs *feeds) record(f *feed, e *wire.Event, letters string) {
	if !f.recording.Load() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.recording.Load() {
		return
	}
	if n := len(f.settings); n == 0 || f.settings[n-1].letters != letters {
		f.settings = append(f.settings, setting{f.end(), letters})
	}
	start := len(f.events)
	fs.setEvents(f, wire.AppendEvent(append(f.events, make([]byte, eventHeaderBytes)...), e))
	at := time.Since(fs.origin)
	if at == wire.GapTime {
		at++
	}
	le.PutUint64(f.events[start:], uint64(at))
	le.PutUint32(f.events[start+8:], uint32(len(f.events)-start-eventHeaderBytes))
	limit := fs.feedLimit()
	fs.trim(f, limit)
	f.wake(func(w *waiter) bool {
		if w.filter.Matches(e) {
			return true
		}
		w.next = f.end()
		return w.next-w.began > uint64(limit/skippedShare)
	})
}
