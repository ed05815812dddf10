package bus

import (
	"context"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// historyAge is how long a node keeps a record for servers that are behind.
	historyAge = 15 * time.Second
	// A stream is reported to other servers for listedAge after its last record, and is remembered for
	// forgetAge. Its sender starts a new stream after retireAge, so no record follows an unlisted one.
	retireAge = 20 * time.Second
	listedAge = 30 * time.Second
	forgetAge = 5 * time.Minute
	// dependencyWait is how long a pushed record waits for earlier ones, which are normally on their way.
	dependencyWait = 100 * time.Millisecond
	// pullWait is how long a router's pull waits for a message.
	pullWait = 200 * time.Millisecond
	// pullBytes is the size after which a reply takes no further record.
	pullBytes = 8 << 20
	// maxHistoryBytes limits the history.
	maxHistoryBytes = 256 << 20
	// recentMarks is the number of marks that a server remembers at least. It keeps up to twice as many.
	recentMarks = 1 << 15
)

// history is what a server has delivered.
type history struct {
	streams map[uint64]*stream
	// entries has the last Record.Entry of each partition.
	entries vector
	// When marks is full, it replaces oldMarks.
	marks, oldMarks map[uint64]bool

	// records are the latest ones, in the order of their delivery. A router keeps none.
	records []*stored
	bytes   int
	// changed is closed when a record is delivered. It is nil if nobody waits for that.
	changed chan struct{}

	expiredAt time.Duration
	skippedAt time.Duration
}

// stream is the state of one stream. The records after floor, up to last, are in the history.
type stream struct {
	floor, last uint64
	at          time.Time // of the last record
}

type stored struct {
	wire.Record
	bytes int
	at    time.Time
	// position is the position in a standalone node's log that must be durable before the record is sent.
	position uint64
}

// vector has a sequence number for each stream.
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

func seqOf(positions []wire.Position, stream uint64) uint64 {
	if i := slices.IndexFunc(positions, func(p wire.Position) bool { return p.Stream == stream }); i >= 0 {
		return positions[i].Seq
	}
	return 0
}

func sizeOf(r *wire.Record) int {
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

// covers reports whether the records at all positions have been delivered.
func (h *history) covers(positions ...wire.Position) bool {
	for _, p := range positions {
		if s := h.streams[p.Stream]; p.Seq > 0 && (s == nil || s.last < p.Seq) {
			return false
		}
	}
	return true
}

// precedes reports whether everything that must be delivered before r has been delivered.
func (h *history) precedes(r *wire.Record) bool {
	return h.covers(wire.Position{Stream: r.Stream, Seq: r.Seq - 1}) && h.covers(r.After...)
}

// have returns the positions of the streams that have advanced within the given time.
func (b *Bus) have(within time.Duration) (positions []wire.Position) {
	for id, s := range b.history.streams {
		if age := b.lastTick.Sub(s.at); age < within {
			positions = append(positions, wire.Position{Stream: id, Seq: s.last, Age: uint64(age / time.Second)})
		}
	}
	return positions
}

// advance marks the records up to a position as delivered.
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

// accept delivers a record unless it has been delivered before. If silently is set, subscribers do not get it.
func (b *Bus) accept(r *wire.Record, silently bool) {
	h := &b.history
	if h.covers(r.Position) {
		return
	}
	// Several replicas can send the messages of a log entry, and so can each partition of a commit.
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
	if r.Flags&wire.RecordAfterLoss != 0 && !isDuplicate {
		b.lose()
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
	if r.Server != 0 && r.Server != b.server {
		b.tables.apply(r, b.now)
	}
	s := &stored{Record: *r, bytes: sizeOf(r), at: b.lastTick}
	for limit := int(min(maxHistoryBytes, b.o.Buffers.Capacity()/8)); len(h.records) > 0 && h.bytes > limit; {
		b.dropOldest()
	}
	h.records = append(h.records, s)
	h.bytes += s.bytes
	b.o.Buffers.Add(s.bytes)
}

func (b *Bus) dropOldest() {
	h := &b.history
	r := h.records[0]
	if s := h.streams[r.Stream]; s != nil {
		s.floor = max(s.floor, r.Seq)
	}
	h.records[0] = nil
	h.records = h.records[1:]
	h.bytes -= r.bytes
	b.o.Buffers.Give(r.bytes)
}

// skip continues a stream after a position, without the records up to there.
func (b *Bus) skip(to wire.Position) {
	if !b.history.covers(to) {
		b.advance(to)
		b.history.streams[to.Stream].floor = to.Seq
	}
}

// skipTo continues after everything that a node has delivered. No confirmed subscriber may exist.
func (b *Bus) skipTo(status *wire.Exchange) {
	h := &b.history
	for len(h.records) > 0 {
		b.dropOldest()
	}
	for _, p := range status.Have {
		b.skip(p)
	}
	if b.o.Router { // it may outlive a cluster, and the indexes of a restored cluster can be lower
		clear(h.entries)
	}
	h.entries.merge(status.Entries...)
	h.skippedAt = b.now
	b.tables.drop(func(*table) bool { return true }) // the skipped records may have changed them
}

// expire frees old records, streams and tables.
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
	b.followed.Store(!b.followedAt.IsZero() && b.lastTick.Sub(b.followedAt) < listedAge)
}

// Record stores a message that a standalone node has delivered itself, for the routers in front of it, and returns
// the number of their subscribers. position is the log position that the message may reveal. Record copies m.
func (b *Bus) Record(m wire.Message, position uint64) (receivers int) {
	if !b.followed.Load() {
		return 0
	}
	b.lock()
	defer b.mu.Unlock()
	r := wire.Record{Position: b.nextPosition(), Messages: []wire.Message{m.Clone()}}
	b.accept(&r, true)
	b.history.records[len(b.history.records)-1].position = position
	return b.tables.receivers(&m, false)
}

// Serve handles the request of another server, and keeps its body. The reply must not be sent before a standalone
// node's log is durable up to position.
func (b *Bus) Serve(ctx context.Context, body []byte) (reply []byte, position uint64, err error) {
	var in wire.Exchange
	if err := in.Decode(body); err != nil {
		return nil, 0, err
	}
	out := wire.Exchange{Server: b.server}
	b.lock()
	for i := range in.Records {
		r := &in.Records[i]
		if b.o.Standalone { // it may have restarted, and no other node has the records from before
			r.After = nil
			b.skip(wire.Position{Stream: r.Stream, Seq: seqOf(in.Have, r.Stream)})
		}
		if !b.waitFor(ctx, dependencyWait, func() bool { return b.history.precedes(r) && !b.inDoubt() }) {
			b.activate() // to pull the missing records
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
		if t.ofRouter && len(t.topics) > 0 {
			b.followedAt = b.lastTick
			b.followed.Store(true)
		}
	}
	out.Have = b.have(listedAge)
	out.Queued = b.queuedEntries()
	if in.Flags&wire.ExchangeStatus != 0 || out.Flags&wire.ExchangeGap != 0 {
		out.Entries = b.history.entries.list()
		out.Applied = b.appliedEntries()
	}
	b.unlock()
	return out.Append(nil), position, nil
}

// waitFor releases b.mu until a condition on the history holds, and reports whether it does.
func (b *Bus) waitFor(ctx context.Context, limit time.Duration, holds func() bool) bool {
	if holds() {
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
		if holds() {
			return true
		}
	}
	return false
}

// servePull adds the records that the sender of a request lacks to its reply.
func (b *Bus) servePull(ctx context.Context, in, out *wire.Exchange) (position uint64) {
	have := vector{}
	have.merge(in.Have...)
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

// since returns the history from the first record that a server lacks. complete is false if the history no longer
// has all the records that the server lacks.
func (b *Bus) since(have vector) (records []*stored, complete bool) {
	h := &b.history
	var missing uint64
	for id, s := range h.streams {
		if s.last <= have[id] || b.lastTick.Sub(s.at) >= listedAge {
			continue
		}
		if have[id] < s.floor {
			return nil, false
		}
		missing += s.last - have[id]
	}
	first := len(h.records)
	for missing > 0 && first > 0 {
		first--
		if r := h.records[first]; r.Seq > have[r.Stream] {
			missing--
		}
	}
	return h.records[first:], true
}
