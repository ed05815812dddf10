package bus

import (
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file replicates subscription counts, so that any node can tell a publisher how many
// subscribers a message reaches without querying the network. Each server (a node, or a router that
// proxies for clients) broadcasts the changes to its own subscriptions (ownTable), and each node
// maintains a copy for every other server (tables).
//
// Changes travel in records, like messages do. A record waits in the sender's outbox until enough
// nodes have acknowledged it, at which point it is complete. Record.Table numbers a server's
// subscription records consecutively. For example, a node at version 4 that receives version 6 has
// missed a change, so it ignores the record and reports the table as missing. The server then
// resends its whole table, in a series of records from RecordTableBegins to RecordTableEnds.
//
// A server is open (b.open) once it has caught up with the cluster's messages, and can therefore
// guarantee that a new subscriber will not silently miss one.

// topicBytes is the approximate memory used by a topic in a table, excluding its name.
const topicBytes = 96

// A topic is a channel or a pattern that clients can subscribe to.
type topic struct {
	kind uint64
	name string
}

// ownTable holds this server's subscription counts, and tracks which changes still have to be sent
// to the nodes.
type ownTable struct {
	counts  map[topic]uint64
	changed map[topic]bool // topics that changed since the last send
	resend  bool           // a node needs the whole table
	// unconfirmed is the number of full copies of the table that are still in the outbox. resentAt
	// is the time at which the last full copy was completed.
	unconfirmed int
	resentAt    time.Duration
	// sent is the Record.Table version of the newest record, and completed is the version of the
	// last complete one.
	sent, completed uint64
}

// Subscribe registers a new subscription on this server. kind is wire.KindChannel, KindPattern or
// KindSharded. The caller must already be prepared to deliver messages to the subscriber.
func (b *Bus) Subscribe(kind uint64, name string) {
	b.lock()
	defer b.unlock()
	b.listen()
	b.own.counts[topic{kind, name}]++
	b.markChanged(topic{kind, name})
}

// Unsubscribe removes a subscription that was registered with Subscribe.
func (b *Bus) Unsubscribe(kind uint64, name string) {
	b.lock()
	defer b.unlock()
	t := topic{kind, name}
	b.own.counts[t]--
	if b.own.counts[t] == 0 {
		delete(b.own.counts, t)
	}
	b.markChanged(t)
}

// markChanged records that the count for t must be sent to the nodes.
func (b *Bus) markChanged(t topic) {
	const slack = 1024
	own := &b.own
	own.changed[t] = true
	// Fall back to resending the whole table, so that changes do not accumulate without bound while
	// they cannot be sent.
	if len(own.changed) > len(own.counts)+slack {
		own.changed = map[topic]bool{}
		own.resend = true
	}
}

// Confirm calls done once the delivery guarantee applies to all subscriptions made so far, and the
// nodes include them in their subscriber counts.
func (b *Bus) Confirm(done Done) {
	b.lock()
	defer b.unlock()
	b.await(waiter{done: done, ready: func() bool {
		return b.open && len(b.own.changed) == 0 && !b.own.resend
	}})
	b.listen()
}

// CatchUp starts fetching all messages that have been acknowledged to their publishers so far. The
// returned function reports whether catching up has finished, either because the messages have been
// delivered or because the subscribers were disconnected.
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

// onTableMissing is called when a node reports that it does not have this server's subscriptions.
// It schedules a full resend, unless one is in progress or has completed since the request was sent
// at sentAt.
func (b *Bus) onTableMissing(sentAt time.Duration) {
	if own := &b.own; b.listening() && own.unconfirmed == 0 && sentAt > own.resentAt {
		own.resend = true
	}
}

// onTableSent is called when a record that carries subscriptions is complete.
func (b *Bus) onTableSent(r *outgoing) {
	b.own.completed = r.Table
	if r.Flags&wire.RecordTableEnds != 0 {
		b.own.unconfirmed--
		b.own.resentAt = b.now
	}
	for _, p := range b.peers.all {
		// This node has not acknowledged the change, so it may be filtering pulls with the old
		// subscriptions. A new filterEpoch makes pull discard the replies that are in flight.
		if p.acked < r.Seq {
			p.filterEpoch++
		}
	}
}

// sendTable adds this server's subscription changes, or its whole table, to the outbox. It holds
// them back until the server is open, so that no node counts a subscriber that might not receive
// the message.
func (b *Bus) sendTable() {
	own := &b.own
	if !b.open || b.outbox.isolated || b.outbox.bytes > b.limit() || (len(own.changed) == 0 && !own.resend) {
		return
	}
	var baseFlags uint64
	if b.o.Router {
		baseFlags = wire.RecordOfRouter
	}
	r := wire.Record{Server: b.server, Flags: baseFlags}
	size := 0
	send := func() {
		own.sent++
		r.Table = own.sent
		b.add(r)
	}
	addTopic := func(t topic) {
		if size > pushBytes {
			send()
			r = wire.Record{Server: b.server, Flags: baseFlags}
			size = 0
		}
		size += topicBytes + len(t.name)
		s := wire.Subscription{Kind: t.kind, Name: []byte(t.name), Count: own.counts[t]}
		r.Subscriptions = append(r.Subscriptions, s)
	}
	if own.resend {
		r.Flags |= wire.RecordTableBegins
		for t := range own.counts {
			addTopic(t)
		}
		r.Flags |= wire.RecordTableEnds
		own.unconfirmed++
	} else {
		for t := range own.changed {
			addTopic(t)
		}
	}
	send()
	own.changed = map[topic]bool{}
	own.resend = false
}

// tables holds the subscriptions of all other servers. A writer must hold both Bus.mu and mu, and a
// reader must hold at least one of them.
type tables struct {
	buffers  *budget.Budget
	mu       sync.RWMutex
	byServer map[uint64]*table
}

// A table holds the subscriptions of one other server.
type table struct {
	isRouter bool
	version  uint64 // Record.Table of the last change
	// complete is false while a full copy of the table is still arriving. Until then previous is
	// used, if it is not nil.
	complete bool
	previous *table
	heardAt  time.Duration
	topics   map[topic]uint64
	patterns map[string]*glob.Pattern
	bytes    int

	// The remaining fields are used only for routers, and are guarded by Bus.mu alone. pulled is the
	// Exchange.Have of the router's last pull from this node. discarded holds, for each stream, the
	// last discarded record that the router may have wanted. It is nil until the table is complete.
	pulled, discarded vector
	pulledAt          time.Duration
	// mayBeOutdated is set when this node skips records, because they may have changed the table. The
	// router would not notice in time, since a node acknowledges the records that it has skipped.
	mayBeOutdated bool
}

// isCurrent reports whether t is complete and includes every change up to the given version, as well
// as those that this node has acknowledged. t may be nil.
func (t *table) isCurrent(version uint64) bool {
	return t != nil && t.complete && t.version >= version && !t.mayBeOutdated
}

// isPulling reports whether the table belongs to a router that receives its messages from this node.
func (t *table) isPulling(now time.Duration) bool { return now-t.pulledAt < lossTimeout }

// wants reports whether the table's server needs r.
func (t *table) wants(r *wire.Record) bool {
	for i := range r.Messages {
		if t.receivers(&r.Messages[i]) > 0 {
			return true
		}
	}
	return r.Flags&(wire.RecordAfterLoss|wire.RecordMayOvertake) != 0
}

// gainsTopic reports whether changes subscribe to a topic that t lacks. t may be nil.
func (t *table) gainsTopic(changes []wire.Subscription) bool {
	return slices.ContainsFunc(changes, func(s wire.Subscription) bool {
		return s.Count > 0 && (t == nil || t.topics[topic{s.Kind, string(s.Name)}] == 0)
	})
}

// usable returns the most recent complete version of t, or nil if there is none.
func (t *table) usable() *table {
	if t == nil || t.complete {
		return t
	}
	return t.previous
}

// receivers returns the number of subscriptions in t that match m, by name or by pattern.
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

// set updates the subscriber count of a topic and returns the change in the table's size, in bytes.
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
		// The subscriber's server has already validated the pattern.
		if pattern, err := glob.Compile([]byte(key.name)); err == nil {
			t.patterns[key.name] = pattern
		}
	}
	return size
}

// apply applies a record that carries subscriptions. It returns the updated table, or nil if it
// ignored the record because earlier updates are missing.
func (ts *tables) apply(r *wire.Record, now time.Duration) *table {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.byServer[r.Server]
	if r.Flags&wire.RecordTableBegins != 0 {
		// A new full copy supersedes one that never finished arriving.
		if t != nil && !t.complete {
			ts.buffers.Pool.Give(t.bytes)
		}
		t = &table{
			isRouter: r.Flags&wire.RecordOfRouter != 0, previous: t.usable(), heardAt: now,
			topics: map[topic]uint64{}, patterns: map[string]*glob.Pattern{},
		}
		// A burst may arrive before the router's next pull reveals which node it uses. Until then,
		// every node has to spare the records that the router wants.
		if t.isRouter {
			t.pulledAt = now
		}
		ts.byServer[r.Server] = t
	}
	if t == nil || (r.Flags&wire.RecordTableBegins == 0 && r.Table != t.version+1) {
		return nil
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
	return t
}

// free returns the memory of t and its previous versions to the budget.
func (ts *tables) free(t *table) {
	for ; t != nil; t = t.previous {
		ts.buffers.Pool.Give(t.bytes)
	}
}

// drop removes the tables for which shouldDrop returns true.
func (ts *tables) drop(shouldDrop func(*table) bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for server, t := range ts.byServer {
		if shouldDrop(t) {
			ts.free(t)
			delete(ts.byServer, server)
		}
	}
}

// heardFrom postpones the expiry of the sender's table and returns the table. It returns nil
// instead if the table is not current, which makes the sender send it again.
func (ts *tables) heardFrom(in *wire.Exchange, now time.Duration) *table {
	t := ts.byServer[in.Server]
	if !t.isCurrent(in.Table) {
		return nil
	}
	t.heardAt = now
	return t
}

// filterOf returns the subscriptions by which a pull may be filtered. It returns nil if the sender
// needs all records, or when in any doubt about its subscriptions.
func (ts *tables) filterOf(in *wire.Exchange) *table {
	t := ts.byServer[in.Server]
	if in.Flags&wire.ExchangeFilter == 0 || !t.isCurrent(in.Table) {
		return nil
	}
	return t
}

// anyPulling reports whether any router receives its messages from this node.
func (ts *tables) anyPulling(now time.Duration) bool {
	for _, t := range ts.byServer {
		if t.isPulling(now) {
			return true
		}
	}
	return false
}

// isAwaited reports whether a router is expected to pull r from this node.
func (ts *tables) isAwaited(r *wire.Record, now time.Duration) bool {
	for _, t := range ts.byServer {
		if t.isPulling(now) && t.pulled[r.Stream] < r.Seq && t.wants(r) {
			return true
		}
	}
	return false
}

// receivers returns the number of subscribers that m reaches on other servers, or only on routers.
func (ts *tables) receivers(m *wire.Message) (n int) {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	for _, t := range ts.byServer {
		if t = t.usable(); t != nil {
			n += t.receivers(m)
		}
	}
	return n
}

// Receivers returns the number of subscribers on all servers that m would reach. It uses the local
// tables and does not block.
func (b *Bus) Receivers(m *wire.Message) int { return b.o.Receivers(m) + b.tables.receivers(m) }

// receiversOf returns the subscriber count for the reply to a PUBLISH. It returns 0 for any other
// kind of record.
func (b *Bus) receiversOf(r *wire.Record) int {
	// A record from PUBLISH holds exactly one message. Those from scripts and transactions have a
	// mark.
	if len(r.Messages) != 1 || r.Mark != 0 {
		return 0
	}
	return b.Receivers(&r.Messages[0])
}
