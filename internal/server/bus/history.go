package bus

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file implements the receiving side of the pub/sub bus. Each server (a node, or a router that
// proxies for clients) sends its messages in numbered records, which form its stream. A
// wire.Position is a stream ID and a sequence number, written A:7 here. A server delivers a record
// only after its dependencies. For example, B:3 with After = [A:7] waits for both B:2 and A:7.
//
// Requests and replies are both a wire.Exchange, whose Have field lists the last record that its
// sender has delivered from each stream.
//
// Messages from scripts and transactions are stored in Raft log entries, so several replicas may
// send them. To identify duplicates, such a record carries its partition and log position in
// Record.Entry, and an ID derived from its commit in Record.Mark.

const (
	// historyAge is how long a node retains a record for servers that have fallen behind, and how long
	// a server reports a stream after its last record.
	historyAge = 30 * time.Second
	// retireAge is how long after its last record a stream may still be continued or be named as a
	// dependency. It is shorter than historyAge, so that a receiver can always find out about the
	// dependencies of a new record.
	retireAge = 20 * time.Second
	// dependencyWait is how long a pushed record waits for its dependencies, which are normally
	// already in transit.
	dependencyWait = 100 * time.Millisecond
	// pullGrace is the part of that wait after which a node pulls them, if some node is sick.
	pullGrace = 5 * time.Millisecond
	// recentEntries is the minimum number of entries that a recentMap retains.
	recentEntries = 1 << 15
	// recordBytes is the approximate memory used by an empty record.
	recordBytes = 256
)

// history tracks the records that a server has delivered. It is used to detect duplicates, to check
// dependencies, and to serve pulls from servers that have fallen behind.
type history struct {
	// streams holds the streams that have advanced within historyAge. retired holds the last
	// sequence number of older streams, whose records a paused node may report at any later time.
	streams map[uint64]*stream
	retired recentMap
	// entries holds the last delivered Record.Entry for each partition.
	entries logPositions
	// marks holds the Record.Mark of recently delivered records. A mark identifies a commit's
	// messages, or a step in ordering them (see logged.go).
	marks recentMap

	// records holds the most recent records in delivery order. spared holds older records that a
	// router has yet to pull (see retention.go). Both are always empty on a router.
	records, spared recordQueue
	// changed is closed when the next record is delivered. It is nil if nobody is waiting.
	changed chan struct{}

	expiredAt time.Duration
}

// A recentMap maps IDs to nonzero numbers, and forgets its oldest entries to stay below twice
// recentEntries.
type recentMap struct{ newer, older vector }

func (m *recentMap) get(id uint64) uint64 { return cmp.Or(m.newer[id], m.older[id]) }

func (m *recentMap) put(id, n uint64) {
	if m.newer == nil || len(m.newer) == recentEntries {
		m.older = m.newer
		m.newer = vector{}
	}
	m.newer[id] = n
}

// stream is the delivery state of one stream. The history holds the records with sequence numbers
// in (lowWatermark, last].
type stream struct {
	lowWatermark, last uint64
	at                 time.Time // time of the last record
}

// A vector maps stream IDs to sequence numbers.
type vector map[uint64]uint64

func (v vector) merge(positions ...wire.Position) {
	for _, p := range positions {
		v[p.Stream] = max(v[p.Stream], p.Seq)
	}
}

func (v vector) list() (positions []wire.Position) {
	for id, seq := range v {
		positions = append(positions, wire.Position{Stream: id, Seq: seq})
	}
	return positions
}

// seqOf returns the sequence number that positions lists for stream, or 0 if it is not listed.
func seqOf(positions []wire.Position, stream uint64) uint64 {
	if i := slices.IndexFunc(positions, func(p wire.Position) bool { return p.Stream == stream }); i >= 0 {
		return positions[i].Seq
	}
	return 0
}

// sizeOf estimates the memory that r uses, in bytes.
func sizeOf(r *wire.Record) int {
	// Allow 24 bytes (one wire.Position) per dependency.
	size := recordBytes + 24*len(r.After)
	for i := range r.Messages {
		size += r.Messages[i].Size()
	}
	for i := range r.Subscriptions {
		size += topicBytes + len(r.Subscriptions[i].Name)
	}
	return size
}

func (h *history) init() {
	h.streams = map[uint64]*stream{}
	h.entries = logPositions{}
}

func (h *history) hasMark(mark uint64) bool { return h.marks.get(mark) != 0 }

// last returns the sequence number of the last record that has been delivered from a stream.
func (h *history) last(id uint64) uint64 {
	if s := h.streams[id]; s != nil {
		return s.last
	}
	return h.retired.get(id)
}

// covers reports whether the records at all of the given positions have been delivered.
func (h *history) covers(positions ...wire.Position) bool {
	return !slices.ContainsFunc(positions, func(p wire.Position) bool { return h.last(p.Stream) < p.Seq })
}

// retiredPositions returns the last delivered position of each of the given streams that this
// server no longer reports.
func (h *history) retiredPositions(streams []wire.Position) (positions []wire.Position) {
	for _, p := range streams {
		if h.streams[p.Stream] == nil {
			positions = append(positions, wire.Position{Stream: p.Stream, Seq: h.last(p.Stream)})
		}
	}
	return positions
}

// hasDependencies reports whether all of r's dependencies have been delivered, including the
// previous record in its own stream.
func (h *history) hasDependencies(r *wire.Record) bool {
	return h.covers(wire.Position{Stream: r.Stream, Seq: r.Seq - 1}) && h.covers(r.After...)
}

// deliveredPositions returns the last delivered position of each stream that is still reported.
func (b *Bus) deliveredPositions() (positions []wire.Position) {
	for id, s := range b.history.streams {
		age := b.lastTick.Sub(s.at)
		positions = append(positions, wire.Position{Stream: id, Seq: s.last, Age: uint64(age / time.Second)})
	}
	return positions
}

// advance marks the records in a stream as delivered, up to and including to.
func (b *Bus) advance(to wire.Position) {
	h := &b.history
	if h.covers(to) {
		return
	}
	s := h.streams[to.Stream]
	if s == nil {
		s = new(stream)
		h.streams[to.Stream] = s
		b.discardUpTo(wire.Position{Stream: to.Stream, Seq: h.retired.get(to.Stream)})
	}
	s.last = to.Seq
	// The time never decreases, so that the stream is not retired before its records have expired.
	if at := b.lastTick.Add(-time.Duration(to.Age) * time.Second); at.After(s.at) {
		s.at = at
	}
	h.notify()
}

// notify wakes the requests that are in Bus.waitFor.
func (h *history) notify() {
	if h.changed != nil {
		close(h.changed)
		h.changed = nil
	}
}

// accept delivers r and adds it to the history, unless it has already been delivered. If silently
// is true, the record counts as delivered but is not passed to subscribers.
func (b *Bus) accept(r *wire.Record, silently bool) {
	h := &b.history
	if h.covers(r.Position) {
		return
	}
	b.progressed = true
	// The same messages can arrive in different records. Several replicas may send the messages of
	// one log entry, and so may each partition of a cross-partition commit.
	isDuplicate := h.hasMark(r.Mark)
	if r.Flags&wire.RecordAfterLoss != 0 && len(r.Messages) == 0 && !isDuplicate {
		b.withdraw(r.Mark)
	}
	if r.Entry.Seq != 0 {
		// Until the server is open, firstEntries is incomplete, and every entry predates its subscribers.
		isOld := !b.open || r.Entry.Before(b.firstEntries[r.Entry.Partition])
		isDuplicate = isDuplicate || isOld || h.entries.covers(r.Entry)
		h.entries.merge(r.Entry)
	}
	if r.Mark != 0 {
		h.marks.put(r.Mark, 1)
	}
	// The sender discarded earlier messages because its queue overflowed.
	if r.Flags&wire.RecordAfterLoss != 0 && !isDuplicate {
		b.handleLoss()
	}
	if !isDuplicate && !silently && !b.isEarlier(r) {
		for i := range r.Messages {
			b.o.Deliver(&r.Messages[i])
		}
	}
	b.advance(r.Position)
	if b.o.Router {
		return
	}
	// Only records that carry subscription changes have a nonzero Server.
	if r.Server != 0 && r.Server != b.server {
		b.applyTable(r)
	}
	b.retain(r, 0)
}

// skip advances a stream to the given position without delivering the records in between.
func (b *Bus) skip(to wire.Position) {
	if !b.history.covers(to) {
		b.advance(to)
		b.discardUpTo(to)
		// A stream does not reveal its sender, so any router could be affected.
		for _, t := range b.tables.byServer {
			t.mayBeOutdated = t.isRouter
		}
	}
}

// skipTo skips all records that a node has delivered, according to its status reply. It must not be
// called while this server has confirmed subscribers. If the skipped records changed another
// server's subscriptions, the next request from that server reveals that its table is outdated.
func (b *Bus) skipTo(status *wire.Exchange) {
	for _, p := range status.Have {
		b.skip(p)
	}
	b.history.entries.merge(status.Entries...)
}

// expire discards old records, streams and tables.
func (b *Bus) expire() {
	h := &b.history
	if b.now-h.expiredAt < tickInterval && b.resumedAt < b.now {
		return
	}
	h.expiredAt = b.now
	b.tables.drop(func(t *table) bool { return b.now-t.heardAt > lossTimeout })
	b.trim()
	for id, s := range h.streams {
		if b.lastTick.Sub(s.at) > historyAge {
			h.retired.put(id, s.last)
			delete(h.streams, id)
			delete(b.outbox.listed, id)
			for _, t := range b.tables.byServer {
				delete(t.discarded, id)
			}
		}
	}
	b.hasRouterSubs.Store(!b.routerSubsAt.IsZero() && b.lastTick.Sub(b.routerSubsAt) < historyAge)
}

// Record stores a message that a standalone node has already delivered locally, so that the routers
// in front of the node can pull it. It returns the number of subscribers on those routers. position
// is the log position of the last write that the message may reveal. Record makes a copy of m.
func (b *Bus) Record(m wire.Message, position uint64) (receivers int) {
	if !b.hasRouterSubs.Load() {
		return 0
	}
	b.lock()
	defer b.mu.Unlock()
	r := wire.Record{Position: b.nextPosition(), Messages: []wire.Message{m.Clone()}}
	b.advance(r.Position)
	b.retain(&r, position)
	return b.tables.receivers(&m)
}

// Serve handles a request from another server and returns the encoded reply. It delivers the
// records that the request pushes, adds the missing records if the request is a pull, and always
// reports how far this node has delivered each stream.
//
// Serve retains body. On a standalone node, the caller must not send the reply until the log is
// durable up to position.
func (b *Bus) Serve(ctx context.Context, body []byte) (reply []byte, position uint64, err error) {
	var in wire.Exchange
	if err := in.Decode(body); err != nil {
		return nil, 0, err
	}
	out := wire.Exchange{Server: b.server}
	b.lock()
	if in.Flags&wire.ExchangeNeeded != 0 {
		b.neededAt = b.lastTick
	}
	for i := range in.Records {
		r := &in.Records[i]
		// A standalone node may have restarted, and there is no other node from which to pull
		// earlier records, so do not wait for them.
		if b.o.Standalone {
			r.After = nil
			b.skip(wire.Position{Stream: r.Stream, Seq: seqOf(in.Have, r.Stream)})
		}
		if !b.awaitDependencies(ctx, r) {
			b.rejectedAt = b.now
			b.activate() // pull the missing records
			break
		}
		out.Receivers = append(out.Receivers, wire.Count(b.receiversOf(r)))
		b.accept(r, false)
	}
	if in.Flags&wire.ExchangePull != 0 {
		position = b.servePull(ctx, &in, &out)
	}
	if t := b.tables.heardFrom(&in, b.now); t != nil {
		out.Flags |= wire.ExchangeHasTable
		if t.isRouter && len(t.topics) > 0 {
			b.routerSubsAt = b.lastTick
			b.hasRouterSubs.Store(true)
		}
	}
	out.Have = b.deliveredPositions()
	out.Queued = b.queuedEntries()
	if in.Flags&wire.ExchangeStatus != 0 || out.Flags&wire.ExchangeGap != 0 {
		out.Entries = slices.Collect(maps.Values(b.history.entries))
		out.Applied = b.appliedEntries()
	}
	b.reportUptime(&in, &out)
	b.unlock()
	if err := b.passOnMembers(ctx, &in, &out); err != nil {
		return nil, 0, err
	}
	return out.Append(nil), position, nil
}

// awaitDependencies waits until a pushed record can be delivered, and returns false if it gives up.
// It is called with b.mu held and releases the lock while it waits.
func (b *Bus) awaitDependencies(ctx context.Context, r *wire.Record) bool {
	isReady := func() bool { return b.history.hasDependencies(r) && !b.mayHaveGap() }
	if b.waitFor(ctx, pullGrace, isReady) {
		return true
	}
	// This node may be idle, in which case its own list of the sick nodes is outdated.
	b.unlockAndContinue()
	members, _ := b.o.Members(ctx) // without a list, the record just waits
	b.lock()
	if len(members.Sick) > 0 {
		b.pullNow()
		b.wake()
	}
	return b.waitFor(ctx, dependencyWait-pullGrace, isReady)
}

// waitFor waits up to limit for a condition on the history to become true, and reports whether it
// did. It is called with b.mu held and releases the lock while it waits.
func (b *Bus) waitFor(ctx context.Context, limit time.Duration, cond func() bool) bool {
	if cond() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for ctx.Err() == nil {
		if b.history.changed == nil {
			b.history.changed = make(chan struct{})
		}
		changed := b.history.changed
		b.unlockAndContinue()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		b.lock()
		if cond() {
			return true
		}
	}
	return false
}
