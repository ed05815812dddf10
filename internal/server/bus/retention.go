package bus

import (
	"context"
	"maps"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/fifo"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file retains a node's recent records and serves the pulls of routers and lagging nodes. A
// pull lists the last record that its sender has delivered from each stream. For example, a pull
// with Have = [A:5] returns A:6 onward, or reports a gap if A:6 has been discarded.
//
// Publishers do not wait for routers, so a burst can push records out of the history within a single
// round trip. Two rules keep that from disconnecting a router's subscribers. First, a discarded
// record is a gap only for the routers that wanted it (table.discarded). Second, a record that a
// router is about to pull is spared: it moves to a second queue, which may borrow more memory.

const (
	// pullWait is how long a router's long poll waits for a message.
	pullWait = 200 * time.Millisecond
	// pullBytes is the size at which a node stops adding records to a pull reply.
	pullBytes = 8 << 20
	// maxHistoryBytes is the maximum size of the history, and separately of the spared records.
	maxHistoryBytes = 256 << 20
)

// storedRecord is a delivered record that is retained in the history.
type storedRecord struct {
	wire.Record
	bytes int
	at    time.Time
	// position is used only on a standalone node. The node's log must be durable up to this
	// position before the record is sent.
	position uint64
}

// A recordQueue is a queue of records that tracks their total size.
type recordQueue struct {
	fifo.Queue[*storedRecord]
	bytes int
}

func (q *recordQueue) push(r *storedRecord) {
	q.Push(r)
	q.bytes += r.bytes
}

func (q *recordQueue) pop() *storedRecord {
	r := q.Pop()
	q.bytes -= r.bytes
	return r
}

// retain adds a delivered record to the history. See storedRecord for position.
func (b *Bus) retain(r *wire.Record, position uint64) {
	b.trim()
	s := &storedRecord{Record: *r, bytes: sizeOf(r), at: b.lastTick, position: position}
	b.history.records.push(s)
	b.o.Buffers.Add(s.bytes)
}

// trim evicts the records that are too old or exceed an eighth of the buffer budget. The spared
// records may use another three eighths.
func (b *Bus) trim() {
	h := &b.history
	eighth := int(b.o.Buffers.Capacity() / 8)
	for h.records.overflows(eighth, b.lastTick) {
		r := h.records.pop()
		if s := h.streams[r.Stream]; s != nil {
			s.lowWatermark = max(s.lowWatermark, r.Seq)
		}
		if b.tables.isAwaited(&r.Record, b.now) {
			h.spared.push(r)
		} else {
			b.discard(r)
		}
	}
	for h.spared.Len() > 0 {
		if !h.spared.overflows(3*eighth, b.lastTick) && b.tables.isAwaited(&h.spared.Items()[0].Record, b.now) {
			break
		}
		b.discard(h.spared.pop())
	}
}

// overflows reports whether the oldest record must leave a queue that may hold limit bytes. That
// record does not count toward the limit for its first second, so that a message of any size can be
// pulled.
func (q *recordQueue) overflows(limit int, now time.Time) bool {
	if q.Len() == 0 {
		return false
	}
	oldest := q.Items()[0]
	age := now.Sub(oldest.at)
	bytes := q.bytes
	if age < staleTimeout+transferTime(oldest.bytes) {
		bytes -= oldest.bytes
	}
	return bytes > min(limit, maxHistoryBytes) || age > historyAge
}

// discard releases the memory of an evicted record, and notes the gap for the routers that want it.
func (b *Bus) discard(r *storedRecord) {
	b.o.Buffers.Give(r.bytes)
	for _, t := range b.tables.byServer {
		if t.discarded != nil && t.wants(&r.Record) {
			t.discarded.merge(r.Position)
		}
	}
}

// discardUpTo notes that this server cannot supply the records of a stream up to the given position.
func (b *Bus) discardUpTo(to wire.Position) {
	b.history.streams[to.Stream].lowWatermark = to.Seq
	for _, t := range b.tables.byServer {
		if t.discarded != nil {
			t.discarded.merge(to)
		}
	}
}

// applyTable applies a record that carries another server's subscriptions.
func (b *Bus) applyTable(r *wire.Record) {
	// If this node is lagging, a subscription to a new topic may have been confirmed before it arrived
	// here, so the router may want any record that has already been discarded. A standalone node
	// cannot lag.
	mayWantMore := !b.o.Standalone && b.tables.byServer[r.Server].gainsTopic(r.Subscriptions)
	t := b.tables.apply(r, b.now)
	if t == nil || !t.isRouter || !t.complete || (t.discarded != nil && !mayWantMore) {
		return
	}
	t.discarded = vector{}
	for id, s := range b.history.streams {
		t.discarded[id] = s.lowWatermark
	}
}

// servePull adds the records that the requesting server is missing to out. It returns the highest
// log position among them.
func (b *Bus) servePull(ctx context.Context, in, out *wire.Exchange) (position uint64) {
	have := vector{}
	have.merge(in.Have...)
	if t := b.tables.filterOf(in); t != nil {
		t.pulled = maps.Clone(have)
		t.pulledAt = b.now
	}
	// through records how far each stream was examined, including records that were filtered out, so
	// that the requester does not ask for them again.
	through := vector{}
	pass := func(p wire.Position) {
		if p.Seq > have[p.Stream] {
			have.merge(p)
			through.merge(p)
		}
	}
	size := 0
	maxSize := min(pullBytes, b.limit())
	// add adds the missing records that filter wants, and reports whether all of them fit.
	add := func(records []*storedRecord, filter *table) bool {
		for _, r := range records {
			if r.Seq > have[r.Stream] && (filter == nil || filter.wants(&r.Record)) {
				if size > 0 && size+r.bytes > maxSize {
					return false
				}
				size += r.bytes
				out.Records = append(out.Records, r.Record)
				position = max(position, r.position)
			}
			pass(r.Position)
		}
		return true
	}
	var limit time.Duration
	if in.Flags&wire.ExchangeWait != 0 {
		limit = pullWait
	}
	h := &b.history
	b.waitFor(ctx, limit, func() bool {
		filter := b.tables.filterOf(in)
		if h.hasGap(have, filter) {
			out.Flags |= wire.ExchangeGap
			return true
		}
		// Without a gap, the requester wants none of the evicted records except the spared ones.
		if add(h.spared.Items(), filter) {
			for id, s := range h.streams {
				pass(wire.Position{Stream: id, Seq: s.lowWatermark})
			}
			add(h.since(have), filter)
		}
		return size > 0
	})
	out.Through = through.list()
	return position
}

// hasGap reports whether a record that have does not cover has been discarded. If filter is not nil,
// only the records that it wanted count.
func (h *history) hasGap(have vector, filter *table) bool {
	for id, s := range h.streams {
		discarded := s.lowWatermark
		if filter != nil && filter.discarded != nil {
			discarded = filter.discarded[id]
		}
		if have[id] < discarded {
			return true
		}
	}
	return false
}

// since returns the part of the history that starts at the first record not covered by have.
func (h *history) since(have vector) []*storedRecord {
	var missing uint64
	for id, s := range h.streams {
		missing += s.last - min(s.last, have[id])
	}
	// Scan backward until all missing records have been passed.
	records := h.records.Items()
	first := len(records)
	for missing > 0 && first > 0 {
		first--
		if r := records[first]; r.Seq > have[r.Stream] {
			missing--
		}
	}
	return records[first:]
}
