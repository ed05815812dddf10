package bus

import (
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// topicBytes is the approximate memory of a topic in a table, without its name.
const topicBytes = 96

// topic is a channel or a pattern.
type topic struct {
	kind uint64
	name string
}

// ownTable has the subscriptions of this server.
type ownTable struct {
	counts  map[topic]uint64
	changed map[topic]bool // since they were last sent
	resend  bool           // a node needs the whole table
	// unconfirmed counts the records in the outbox that belong to a whole table, and resentAt is when the last
	// of them was complete.
	unconfirmed int
	resentAt    time.Duration
	// sent and completed are the Record.Table of the newest record, and of the last complete one.
	sent, completed uint64
}

// Subscribe counts a new subscription of this server, and Unsubscribe reverses that. kind is wire.KindChannel,
// KindPattern or KindSharded. The caller must already deliver to the subscriber.
func (b *Bus) Subscribe(kind uint64, name string) {
	b.lock()
	defer b.unlock()
	b.listen()
	b.own.counts[topic{kind, name}]++
	b.noteChange(topic{kind, name})
}

// Unsubscribe reverses Subscribe.
func (b *Bus) Unsubscribe(kind uint64, name string) {
	b.lock()
	defer b.unlock()
	t := topic{kind, name}
	b.own.counts[t]--
	if b.own.counts[t] == 0 {
		delete(b.own.counts, t)
	}
	b.noteChange(t)
}

func (b *Bus) noteChange(t topic) {
	const slack = 1024
	own := &b.own
	own.changed[t] = true
	if len(own.changed) > len(own.counts)+slack { // this bounds the changes while they cannot be sent
		own.changed = map[topic]bool{}
		own.resend = true
	}
}

// Confirm calls done when the guarantee applies to the subscriptions made so far, and the nodes count them.
func (b *Bus) Confirm(done Done) {
	b.lock()
	defer b.unlock()
	b.await(waiter{done: done, ready: func() bool {
		return b.open && len(b.own.changed) == 0 && !b.own.resend
	}})
	b.listen()
}

// CatchUp starts to fetch the messages that have been acknowledged so far. Its result reports whether they have
// been delivered, or whether the subscribers have been disconnected instead.
func (b *Bus) CatchUp() (done func() bool) {
	b.lock()
	defer b.unlock()
	since := b.now
	b.syncWantedAt = since
	return func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return !b.open || b.syncedAt >= since
	}
}

// noteTableMissing is called when a node did not know this server's subscriptions at the time of a request.
func (b *Bus) noteTableMissing(sentAt time.Duration) {
	if own := &b.own; b.listening() && own.unconfirmed == 0 && sentAt > own.resentAt {
		own.resend = true
	}
}

// noteTableSent is called when a record with subscriptions is complete.
func (b *Bus) noteTableSent(r *outgoing) {
	b.own.completed = r.Table
	if r.Flags&wire.RecordTableEnds != 0 {
		b.own.unconfirmed--
		b.own.resentAt = b.now
	}
	for _, p := range b.peers.all {
		if p.acked < r.Seq {
			p.filterEpoch++
		}
	}
}

// sendTable adds the changes of this server's subscriptions to the outbox. While the server is not open, it holds
// them back, so that no node counts a subscriber that may not get the message.
func (b *Bus) sendTable() {
	own := &b.own
	if !b.open || b.outbox.isolated || b.outbox.bytes > b.limit() || (len(own.changed) == 0 && !own.resend) {
		return
	}
	var common uint64
	if b.o.Router {
		common = wire.RecordOfRouter
	}
	r := wire.Record{Server: b.server, Flags: common}
	size := 0
	send := func() {
		own.sent++
		r.Table = own.sent
		b.add(r)
	}
	list := func(t topic) {
		if size > pushBytes {
			send()
			r = wire.Record{Server: b.server, Flags: common}
			size = 0
		}
		size += topicBytes + len(t.name)
		s := wire.Subscription{Kind: t.kind, Name: []byte(t.name), Count: own.counts[t]}
		r.Subscriptions = append(r.Subscriptions, s)
	}
	if own.resend {
		r.Flags |= wire.RecordTableBegins
		for t := range own.counts {
			list(t)
		}
		r.Flags |= wire.RecordTableEnds
		own.unconfirmed++
	} else {
		for t := range own.changed {
			list(t)
		}
	}
	send()
	own.changed = map[topic]bool{}
	own.resend = false
}

// tables has the subscriptions of the other servers. Changes need both Bus.mu and mu, and reads need either.
type tables struct {
	buffers  *budget.Budget
	mu       sync.RWMutex
	byServer map[uint64]*table
}

// table has the subscriptions of one server.
type table struct {
	ofRouter bool
	version  uint64 // the Record.Table of the last change
	// complete is false while the whole table is arriving. previous is used until then, and may be nil.
	complete bool
	previous *table
	heardAt  time.Duration
	topics   map[topic]uint64
	patterns map[string]*glob.Pattern
	bytes    int
}

// usable returns the complete version of a table, or nil if there is none.
func (t *table) usable() *table {
	if t == nil || t.complete {
		return t
	}
	return t.previous
}

func (t *table) receivers(m *wire.Message) int {
	n := t.topics[topic{m.Kind, string(m.Channel)}]
	if m.Kind == wire.KindChannel {
		for name, pattern := range t.patterns {
			if pattern.Match(m.Channel) {
				n += t.topics[topic{wire.KindPattern, name}]
			}
		}
	}
	return int(n)
}

// set changes the count of a topic, and returns the growth of the table in bytes.
func (t *table) set(s *wire.Subscription) (growth int) {
	key := topic{s.Kind, string(s.Name)}
	size := topicBytes + len(s.Name)
	if s.Kind == wire.KindPattern {
		size += glob.PatternBytes(s.Name)
	}
	_, known := t.topics[key]
	switch {
	case s.Count == 0 && known:
		delete(t.topics, key)
		if s.Kind == wire.KindPattern {
			delete(t.patterns, key.name)
		}
		return -size
	case s.Count == 0:
		return 0
	}
	t.topics[key] = s.Count
	if known {
		return 0
	}
	if s.Kind == wire.KindPattern {
		if pattern, err := glob.Compile([]byte(key.name)); err == nil { // its server has checked it
			t.patterns[key.name] = pattern
		}
	}
	return size
}

// apply applies a record with subscriptions. Without the earlier part of the table, it does nothing.
func (ts *tables) apply(r *wire.Record, now time.Duration) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.byServer[r.Server]
	if r.Flags&wire.RecordTableBegins != 0 {
		if t != nil && !t.complete {
			ts.buffers.Pool.Give(t.bytes)
		}
		t = &table{
			ofRouter: r.Flags&wire.RecordOfRouter != 0, previous: t.usable(), heardAt: now,
			topics: map[topic]uint64{}, patterns: map[string]*glob.Pattern{},
		}
		ts.byServer[r.Server] = t
	}
	if t == nil || (r.Flags&wire.RecordTableBegins == 0 && r.Table != t.version+1) {
		return
	}
	t.version = r.Table
	for i := range r.Subscriptions {
		growth := t.set(&r.Subscriptions[i])
		t.bytes += growth
		ts.buffers.Pool.Add(growth)
	}
	if r.Flags&wire.RecordTableEnds != 0 {
		ts.free(t.previous)
		t.previous = nil
		t.complete = true
	}
}

func (ts *tables) free(t *table) {
	for ; t != nil; t = t.previous {
		ts.buffers.Pool.Give(t.bytes)
	}
}

func (ts *tables) drop(which func(*table) bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for server, t := range ts.byServer {
		if which(t) {
			ts.free(t)
			delete(ts.byServer, server)
		}
	}
}

// heardFrom keeps the table of a server alive, and returns it. It returns nil unless the table is complete and
// has all changes that the request's sender knows to be complete.
func (ts *tables) heardFrom(in *wire.Exchange, now time.Duration) *table {
	t := ts.byServer[in.Server]
	if t == nil || !t.complete || t.version < in.Table {
		return nil
	}
	t.heardAt = now
	return t
}

// mayWant reports whether the sender of a request may need a record.
func (ts *tables) mayWant(in *wire.Exchange, r *wire.Record) bool {
	t := ts.byServer[in.Server].usable()
	if t == nil || t.version < in.Table || r.Flags&wire.RecordAfterLoss != 0 {
		return true
	}
	for i := range r.Messages {
		if t.receivers(&r.Messages[i]) > 0 {
			return true
		}
	}
	return false
}

func (ts *tables) receivers(m *wire.Message, onlyRouters bool) (n int) {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	for _, t := range ts.byServer {
		if t = t.usable(); t != nil && (t.ofRouter || !onlyRouters) {
			n += t.receivers(m)
		}
	}
	return n
}

// Receivers returns the number of subscribers that a message would reach on all servers. It does not wait.
func (b *Bus) Receivers(m *wire.Message) int { return b.o.Receivers(m) + b.tables.receivers(m, false) }

// receiversOf returns the number of subscribers for the reply to a PUBLISH, or 0 for another kind of record.
func (b *Bus) receiversOf(r *wire.Record) int {
	if len(r.Messages) != 1 || r.Mark != 0 {
		return 0
	}
	return b.Receivers(&r.Messages[0])
}
