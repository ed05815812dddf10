package pubsub

import (
	"maps"
	"slices"
	"time"
)

// This file decides which events a feed retains, and how many of them one reply contains. A feed
// always holds the latest events. While there is enough memory, it also holds older events that the
// relay of a subscriber has yet to fetch, so that a burst does not disconnect the subscriber.

const (
	// maxFeedBytes is the maximum size of a feed whose readers are not behind. It is enough for about
	// 25,000 events with short keys.
	maxFeedBytes = 5 << 18
	// feedShare limits the total size of such feeds to 1/feedShare of buffer-limit.
	feedShare = 16
	// maxRetainedBytes limits the total size of all feeds. It is four times a subscriber's limit,
	// because the feeds also hold the events that the subscriber does not receive. Large buffers
	// raise the limit to 1/retainedShare of their capacity.
	maxRetainedBytes = 128 << 20
	retainedShare    = 8
	// cursorLifetime is how long a feed retains events for a reader that has stopped polling.
	cursorLifetime = lossTimeout + pollWait
	// pageBytes is the approximate maximum size of a reply to an eventStream.
	pageBytes = 512 << 10
	// futureReader stands for the relays that have not discovered a new partition yet.
	futureReader = 0
)

// A cursor is the position of the first event that a reader still needs.
type cursor struct {
	position uint64
	expires  time.Time
}

// A setting is the value of notify-keyspace-events for the events from a position on.
type setting struct {
	position uint64
	letters  string
}

// retainFrom records the position that a reader has reached. f.mu must be held.
func (f *feed) retainFrom(reader, position uint64) {
	if f.cursors == nil {
		f.cursors = map[uint64]cursor{}
	}
	now := time.Now()
	maps.DeleteFunc(f.cursors, func(_ uint64, c cursor) bool { return now.After(c.expires) })
	f.cursors[reader] = cursor{position, now.Add(cursorLifetime)}
}

// unfetched returns the number of bytes that the slowest reader has yet to fetch. f.mu must be held.
func (f *feed) unfetched() (size int) {
	for _, c := range f.cursors {
		if f.contains(c.position) && time.Now().Before(c.expires) {
			size = max(size, int(f.end()-c.position))
		}
	}
	return size
}

// feedLimit returns the maximum size of a feed whose readers are not behind.
func (fs *feeds) feedLimit() int {
	return int(min(maxFeedBytes, fs.buffers.Base()/feedShare/max(fs.active.Load(), 1)))
}

// mayRetain reports whether there is enough memory for the events of readers that are behind. It
// uses the percentage above which a server begins to disconnect its own slow subscribers.
func (fs *feeds) mayRetain() bool {
	limit := max(maxRetainedBytes, fs.buffers.Capacity()/retainedShare)
	return fs.bytes.Load() <= limit && !fs.buffers.Above(75, 0)
}

// trim cuts a feed that exceeds its limit to half of that limit, or to the events that a reader has
// yet to fetch. f.mu must be held.
func (fs *feeds) trim(f *feed, limit int) {
	if len(f.events) <= limit {
		return
	}
	keep := limit / 2
	if unfetched := f.unfetched(); unfetched > keep && fs.mayRetain() {
		keep = unfetched
	}
	dropped := len(f.events) - keep
	if dropped < keep {
		return // copying the rest would not be worthwhile yet
	}
	// This may cut an event in two, which is harmless because a reader's position is always at an
	// event boundary.
	f.start += uint64(dropped)
	f.complete = false
	f.settings = slices.Clone(f.settings[f.settingAt(f.start):])
	fs.setEvents(f, append(make([]byte, 0, max(limit, keep)), f.events[dropped:]...))
}

// setEvents replaces a feed's events, and charges the difference in memory. f.mu must be held.
func (fs *feeds) setEvents(f *feed, events []byte) {
	if growth := cap(events) - cap(f.events); growth != 0 {
		fs.buffers.Add(growth)
		fs.bytes.Add(int64(growth))
	}
	f.events = events
}

func (b eventBuffer) contains(position uint64) bool {
	return b.start <= position && position <= b.end()
}

// settingAt returns the index of the setting that applies to the event at the given position.
func (b eventBuffer) settingAt(position uint64) int {
	i := len(b.settings) - 1
	for i > 0 && b.settings[i].position > position {
		i--
	}
	return i
}

// latest returns the part of the buffer that client-side caches may read. A cache that is further
// behind is cleared instead.
func (b eventBuffer) latest() eventBuffer {
	older := max(len(b.events)-maxFeedBytes, 0)
	return eventBuffer{events: b.events[older:], start: b.start + uint64(older)}
}

// page shortens the buffer so that the events after from fit into one reply and have the same
// setting, whose letters it returns. If there are no such events, it returns current.
func (b eventBuffer) page(from uint64, current string) (_ eventBuffer, letters string) {
	if !b.contains(from) || from == b.end() {
		return b, current
	}
	i := b.settingAt(from)
	if i+1 < len(b.settings) {
		b.events = b.events[:b.settings[i+1].position-b.start]
	}
	first := int(from - b.start)
	end := first
	for end-first < pageBytes && end+eventHeaderBytes <= len(b.events) {
		end += eventHeaderBytes + int(le.Uint32(b.events[end+8:]))
	}
	if end > first {
		b.events = b.events[:min(end, len(b.events))]
	}
	return b, b.settings[i].letters
}
