package bus

import (
	"context"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file implements the receiving side of the pub/sub bus. Each server (a node, or a router that
// proxies for clients) sends its messages in numbered records, which form its stream. A
// wire.Position is a stream ID and a sequence number, written A:7 here. A server delivers a record
// only after its dependencies. For example, B:3 with After = [A:7] waits for both B:2 and A:7.
//
// Nodes also retain recent records, so that routers and lagging nodes can pull the ones that they
// missed. Requests and replies are both a wire.Exchange, whose Have field lists the last record
// that its sender has delivered from each stream. A pull with Have = [A:5] thus returns A:6 onward,
// or reports a gap if A:6 has been evicted.
//
// Messages from scripts and transactions are stored in Raft log entries, so several replicas may
// send them. To identify duplicates, such a record carries its partition and log position in
// Record.Entry, and an ID derived from its commit in Record.Mark.

const (
	// historyAge is how long a node retains a record for servers that have fallen behind.
	historyAge = 15 * time.Second
	// These ages are measured from a stream's last record. The stream is reported to other servers
	// until listedAge, and is tracked locally until forgetAge. Its sender switches to a new stream
	// after retireAge, which ensures that no new record depends on a stream that is no longer
	// reported.
	retireAge = 20 * time.Second
	listedAge = 30 * time.Second
	forgetAge = 5 * time.Minute
	// dependencyWait is how long a pushed record waits for its dependencies, which are normally
	// already in transit.
	dependencyWait = 100 * time.Millisecond
	// pullWait is how long a router's long poll waits for a message.
	pullWait = 200 * time.Millisecond
	// pullBytes is the size at which a node stops adding records to a pull reply.
	pullBytes = 8 << 20
	// maxHistoryBytes is the maximum size of the history.
	maxHistoryBytes = 256 << 20
	// recentMarks is the minimum number of recent marks that a server retains. It may retain up to
	// twice as many.
	recentMarks = 1 << 15
)

// history tracks the records that a server has delivered. It is used to detect duplicates, to check
// dependencies, and to serve pulls from servers that have fallen behind.
type history struct {
	streams map[uint64]*stream
	// entries holds the last delivered Record.Entry for each partition.
	entries vector
	// marks and oldMarks hold the Record.Mark of recently delivered records. A mark identifies a
	// commit's messages, or a step in ordering them (see logged.go). When marks is full, it
	// replaces oldMarks.
	marks, oldMarks map[uint64]bool

	// records holds the most recent records in delivery order. It is always empty on a router.
	records []*storedRecord
	bytes   int
	// changed is closed when the next record is delivered. It is nil if nobody is waiting.
	changed chan struct{}

	expiredAt time.Duration
	skippedAt time.Duration
}

// stream is the delivery state of one stream. The history holds the records with sequence numbers
// in (lowWatermark, last].
type stream struct {
	lowWatermark, last uint64
	at                 time.Time // time of the last record
}

// storedRecord is a delivered record that is retained in the history.
type storedRecord struct {
	wire.Record
	bytes int
	at    time.Time
	// position is used only on a standalone node. The node's log must be durable up to this
	// position before the record is sent.
	position uint64
}

// A vector maps stream IDs to sequence numbers. For log entries, it maps partitions to the Seq of a
// Record.Entry instead.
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
	// Allow 256 bytes of fixed overhead, and 24 bytes (one wire.Position) per dependency.
	size := 256 + 24*len(r.After)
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
	h.entries = vector{}
	h.marks = map[uint64]bool{}
}

func (h *history) hasMark(mark uint64) bool { return h.marks[mark] || h.oldMarks[mark] }

// covers reports whether the records at all of the given positions have been delivered.
func (h *history) covers(positions ...wire.Position) bool {
	for _, p := range positions {
		if s := h.streams[p.Stream]; p.Seq > 0 && (s == nil || s.last < p.Seq) {
			return false
		}
	}
	return true
}

// hasDependencies reports whether all of r's dependencies have been delivered, including the
// previous record in its own stream.
func (h *history) hasDependencies(r *wire.Record) bool {
	return h.covers(wire.Position{Stream: r.Stream, Seq: r.Seq - 1}) && h.covers(r.After...)
}

// deliveredPositions returns the last delivered position of each stream that has advanced within
// the given duration.
func (b *Bus) deliveredPositions(within time.Duration) (positions []wire.Position) {
	for id, s := range b.history.streams {
		if age := b.lastTick.Sub(s.at); age < within {
			positions = append(positions, wire.Position{Stream: id, Seq: s.last, Age: uint64(age / time.Second)})
		}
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
	}
	s.last = to.Seq
	s.at = b.lastTick.Add(-time.Duration(to.Age) * time.Second)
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
	// The same messages can arrive in different records. Several replicas may send the messages of
	// one log entry, and so may each partition of a cross-partition commit.
	isDuplicate := h.hasMark(r.Mark)
	if r.Entry.Seq != 0 {
		partition := r.Entry.Stream
		isDuplicate = isDuplicate || r.Entry.Seq <= h.entries[partition] || r.Entry.Seq < b.firstEntries[partition]
		h.entries.merge(r.Entry)
	}
	if r.Mark != 0 {
		if len(h.marks) == recentMarks {
			h.oldMarks = h.marks
			h.marks = map[uint64]bool{}
		}
		h.marks[r.Mark] = true
	}
	// The sender discarded earlier messages because its queue overflowed.
	if r.Flags&wire.RecordAfterLoss != 0 && !isDuplicate {
		b.handleLoss()
	}
	isForOthers := r.Flags&wire.RecordForRouters != 0 && !b.o.Router
	if !isDuplicate && !isForOthers && !silently {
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
		b.tables.apply(r, b.now)
	}
	s := &storedRecord{Record: *r, bytes: sizeOf(r), at: b.lastTick}
	// The history may use an eighth of the buffer budget. Evict the oldest records beyond that.
	for limit := int(min(maxHistoryBytes, b.o.Buffers.Capacity()/8)); len(h.records) > 0 && h.bytes > limit; {
		b.dropOldest()
	}
	h.records = append(h.records, s)
	h.bytes += s.bytes
	b.o.Buffers.Add(s.bytes)
}

// dropOldest evicts the oldest record from the history and releases its memory.
func (b *Bus) dropOldest() {
	h := &b.history
	r := h.records[0]
	if s := h.streams[r.Stream]; s != nil {
		s.lowWatermark = max(s.lowWatermark, r.Seq)
	}
	h.records[0] = nil
	h.records = h.records[1:]
	h.bytes -= r.bytes
	b.o.Buffers.Give(r.bytes)
}

// skip advances a stream to the given position without delivering the records in between.
func (b *Bus) skip(to wire.Position) {
	if !b.history.covers(to) {
		b.advance(to)
		b.history.streams[to.Stream].lowWatermark = to.Seq
	}
}

// skipTo skips all records that a node has delivered, according to its status reply. It must not be
// called while this server has confirmed subscribers.
func (b *Bus) skipTo(status *wire.Exchange) {
	h := &b.history
	for len(h.records) > 0 {
		b.dropOldest()
	}
	for _, p := range status.Have {
		b.skip(p)
	}
	// A router can outlive its cluster, and a restored cluster can have lower log indexes.
	if b.o.Router {
		clear(h.entries)
	}
	h.entries.merge(status.Entries...)
	h.skippedAt = b.now
	// Discard the copies of other servers' subscriptions, which the skipped records may have
	// changed.
	b.tables.drop(func(*table) bool { return true })
}

// expire discards old records, streams and tables.
func (b *Bus) expire() {
	h := &b.history
	if b.now-h.expiredAt < tickInterval {
		return
	}
	h.expiredAt = b.now
	for len(h.records) > 0 && b.lastTick.Sub(h.records[0].at) > historyAge {
		b.dropOldest()
	}
	for id, s := range h.streams {
		if b.lastTick.Sub(s.at) > forgetAge {
			delete(h.streams, id)
		}
	}
	b.tables.drop(func(t *table) bool { return b.now-t.heardAt > lossTimeout })
	b.hasRouterSubs.Store(!b.routerSubsAt.IsZero() && b.lastTick.Sub(b.routerSubsAt) < listedAge)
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
	b.accept(&r, true)
	b.history.records[len(b.history.records)-1].position = position
	return b.tables.receivers(&m, false)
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
	for i := range in.Records {
		r := &in.Records[i]
		// A standalone node may have restarted, and there is no other node from which to pull
		// earlier records, so do not wait for them.
		if b.o.Standalone {
			r.After = nil
			b.skip(wire.Position{Stream: r.Stream, Seq: seqOf(in.Have, r.Stream)})
		}
		if !b.waitFor(ctx, dependencyWait, func() bool { return b.history.hasDependencies(r) && !b.mayHaveGap() }) {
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
	out.Have = b.deliveredPositions(listedAge)
	out.Queued = b.queuedEntries()
	if in.Flags&wire.ExchangeStatus != 0 || out.Flags&wire.ExchangeGap != 0 {
		out.Entries = b.history.entries.list()
		out.Applied = b.appliedEntries()
	}
	b.unlock()
	return out.Append(nil), position, nil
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
		b.mu.Unlock()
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

// servePull adds the records that the requesting server is missing to out. It returns the highest
// log position among them.
func (b *Bus) servePull(ctx context.Context, in, out *wire.Exchange) (position uint64) {
	have := vector{}
	have.merge(in.Have...)
	// through records how far each stream was examined, including records that were filtered out.
	through := vector{}
	var limit time.Duration
	if in.Flags&wire.ExchangeWait != 0 {
		limit = pullWait
	}
	size := 0
	maxSize := min(pullBytes, b.limit())
	b.waitFor(ctx, limit, func() bool {
		records, complete := b.since(have)
		if !complete {
			out.Flags |= wire.ExchangeGap
			return true
		}
		for _, r := range records {
			if r.Seq <= have[r.Stream] {
				continue
			}
			// Records that the filter excludes still advance through, so that the requester does
			// not ask for them again.
			if in.Flags&wire.ExchangeFilter == 0 || b.tables.mayWant(in, &r.Record) {
				if size > 0 && size+r.bytes > maxSize {
					break
				}
				size += r.bytes
				out.Records = append(out.Records, r.Record)
				position = max(position, r.position)
			}
			have.merge(r.Position)
			through.merge(r.Position)
		}
		return size > 0
	})
	out.Through = through.list()
	return position
}

// since returns the part of the history that starts at the first record not covered by have.
// complete is false if some of the missing records have already been discarded.
func (b *Bus) since(have vector) (records []*storedRecord, complete bool) {
	h := &b.history
	var missing uint64
	for id, s := range h.streams {
		if s.last <= have[id] || b.lastTick.Sub(s.at) >= listedAge {
			continue
		}
		if have[id] < s.lowWatermark {
			return nil, false
		}
		missing += s.last - have[id]
	}
	// Scan backward until all missing records have been passed.
	first := len(h.records)
	for missing > 0 && first > 0 {
		first--
		if r := h.records[first]; r.Seq > have[r.Stream] {
			missing--
		}
	}
	return h.records[first:], true
}
