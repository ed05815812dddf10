package bus

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// lagTimeout is how long publishers wait for a node that makes no progress.
const lagTimeout = 800 * time.Millisecond

// outbox has the records of this server that are not complete yet.
type outbox struct {
	stream uint64
	last   uint64    // the sequence number of the newest record
	lastAt time.Time // of that record
	// required has records that this server may not have delivered, but that its next record must follow.
	required vector
	// named has the positions that earlier records of the stream have followed.
	named vector

	records []*outgoing
	bytes   int
	marks   map[uint64]*outgoing
	// self is this node in its role as a receiver.
	self progress
	// isolated is set from a failure until a majority responds again.
	isolated bool
	failedAt time.Duration
	// Fences are numbered from 1. fences is the number of the newest one, and fenced that of the last complete one.
	// wanted is the highest number that a chunk of a log entry waits for.
	fences, fenced, wanted uint64
}

type outgoing struct {
	wire.Record
	bytes     int
	at        time.Duration
	fence     uint64 // its number, if the record is a fence
	receivers int64
	counted   bool // a node has reported receivers
	done      []Done
}

// progress is how far a node has acknowledged the stream of the outbox.
type progress struct {
	acked   uint64
	ackedAt time.Duration
	lagging bool
}

// restart begins a new stream. The outbox must be empty.
func (o *outbox) restart() {
	o.stream = newID()
	o.last = 0
	o.required = vector{}
	o.named = vector{}
	o.marks = map[uint64]*outgoing{}
	o.self = progress{}
}

// completed returns the sequence number of the last complete record.
func (o *outbox) completed() uint64 { return o.last - uint64(len(o.records)) }

func (b *Bus) restartStream() {
	b.outbox.restart()
	for _, p := range b.peers.all {
		p.acked = 0
		p.sent = 0
	}
}

// nextPosition returns the position for a new record of this server.
func (b *Bus) nextPosition() wire.Position {
	o := &b.outbox
	if len(o.records) == 0 && o.last > 0 && b.lastTick.Sub(o.lastAt) > retireAge {
		b.restartStream()
	}
	o.last++
	o.lastAt = b.lastTick
	return wire.Position{Stream: o.stream, Seq: o.last}
}

// add appends a record to the outbox. The record follows everything that this server has delivered.
func (b *Bus) add(record wire.Record) *outgoing {
	o := &b.outbox
	r := &outgoing{Record: record, at: b.now}
	r.Position = b.nextPosition()
	follow := func(stream, seq uint64) {
		if stream != o.stream && seq > o.named[stream] {
			o.named[stream] = seq
			r.After = append(r.After, wire.Position{Stream: stream, Seq: seq})
		}
	}
	for id, s := range b.history.streams {
		if b.lastTick.Sub(s.at) < retireAge {
			follow(id, s.last)
		} else {
			delete(o.named, id)
		}
	}
	for id, seq := range o.required {
		follow(id, seq)
	}
	clear(o.required)

	r.bytes = sizeOf(&r.Record)
	o.records = append(o.records, r)
	o.bytes += r.bytes
	b.o.Buffers.Add(r.bytes)
	if r.Mark != 0 {
		o.marks[r.Mark] = r
	}
	return r
}

// fence adds an empty record. When it is complete, the nodes have everything that this server had before, and
// later records of this server follow everything that was complete before.
func (b *Bus) fence() *outgoing {
	r := b.add(wire.Record{})
	b.outbox.fences++
	r.fence = b.outbox.fences
	return r
}

// Full reports whether the outbox has reached its limit. Publishers should then wait.
func (b *Bus) Full() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.outbox.bytes > b.limit()
}

// Publish sends a message, and keeps m. Messages are delivered in the order of the calls.
func (b *Bus) Publish(m wire.Message, done Done) { b.publish(m, 0, done) }

// PublishToRouters sends a copy of m to the routers only, and returns the number of their subscribers.
// It does not wait, so the message may be lost.
func (b *Bus) PublishToRouters(m wire.Message) (receivers int) {
	receivers = b.tables.receivers(&m, true)
	if receivers == 0 || b.Full() {
		return 0
	}
	b.publish(m.Clone(), wire.RecordForRouters, func(int64, error) {})
	return receivers
}

func (b *Bus) publish(m wire.Message, flags uint64, done Done) {
	b.lock()
	defer b.unlock()
	b.activate()
	if b.outbox.isolated || b.ctx.Err() != nil {
		done(0, ErrIsolated)
		return
	}
	b.sendTable() // so that the count does not include a subscription that has just ended
	r := b.add(wire.Record{Flags: flags, Messages: []wire.Message{m}})
	r.done = append(r.done, done)
}

// Fence waits until this server's next record follows the records that other servers have completed so far, and
// until the nodes have everything that this server has sent or changed.
func (b *Bus) Fence(ctx context.Context) error {
	_, err := Wait(ctx, func(done Done) {
		b.lock()
		defer b.unlock()
		b.await(waiter{ready: func() bool { return true }, done: done})
	})
	return err
}

// acknowledge records that a node has delivered the records from first on, with these numbers of receivers.
// The acknowledgements of concurrent pushes may arrive in any order.
func (b *Bus) acknowledge(p *progress, first uint64, receivers []wire.Count) {
	o := &b.outbox
	for i, n := range receivers {
		seq := first + uint64(i)
		if seq > o.completed() && seq <= o.last {
			r := o.records[seq-o.completed()-1]
			r.receivers = max(r.receivers, int64(n))
			r.counted = true
		}
		if seq > p.acked {
			p.acked = seq
			p.ackedAt = b.now
		}
	}
}

// deliverOwn delivers this node's records to itself. It waits until another node has them. So a node that is
// isolated has nothing that the others lack, and cannot make them disconnect their subscribers when it returns.
func (b *Bus) deliverOwn() {
	o := &b.outbox
	if b.o.Router {
		return
	}
	var upTo uint64
	for _, p := range b.peers.all {
		upTo = max(upTo, p.acked)
	}
	if len(b.peers.all) == 0 {
		upTo = o.last
	}
	for seq := max(o.self.acked, o.completed()) + 1; seq <= upTo; seq++ {
		r := &o.records[seq-o.completed()-1].Record
		if !b.history.precedes(r) || b.inDoubt() {
			return
		}
		b.acknowledge(&o.self, seq, []wire.Count{wire.Count(b.receiversOf(r))})
		b.accept(r, false)
		o.self.lagging = false
	}
}

// complete ends the oldest records that all nodes have, except for a lagging minority.
func (b *Bus) complete() {
	o := &b.outbox
	for len(o.records) > 0 {
		r := o.records[0]
		var acks, awaited int
		due := r.at + transferTime(r.bytes)
		progressAt := due
		check := func(p *progress) {
			switch {
			case p.acked >= r.Seq:
				acks++
				return
			case p.lagging:
			case b.now-max(due, p.ackedAt) > lagTimeout:
				p.lagging = true
			default:
				awaited++
			}
			progressAt = max(progressAt, p.ackedAt)
		}
		for _, p := range b.peers.all {
			check(&p.progress)
		}
		if !b.o.Router {
			check(&o.self)
		}
		if acks < b.majority() || awaited > 0 || !r.counted {
			if b.now-progressAt > requestTimeout {
				b.fail()
			}
			return
		}
		o.fenced = max(o.fenced, r.fence)
		if r.Server != 0 {
			b.noteTableSent(r)
		}
		b.endOldest(nil)
	}
}

func (b *Bus) endOldest(err error) {
	o := &b.outbox
	r := o.records[0]
	o.records[0] = nil
	o.records = o.records[1:]
	o.bytes -= r.bytes
	b.o.Buffers.Give(r.bytes)
	delete(o.marks, r.Mark)
	for _, done := range r.done {
		done(r.receivers, err)
	}
}

// fail gives up the records in the outbox, because a majority does not acknowledge them. The stream ends there.
// Subscriptions and the messages of log entries are sent again in the next stream.
func (b *Bus) fail() {
	o := &b.outbox
	for len(o.records) > 0 {
		b.endOldest(ErrUnconfirmed)
	}
	b.restartStream()
	if b.o.Router { // all nodes may have restarted, and a router cannot send them the records that it has followed
		o.named.merge(b.have(forgetAge)...)
	}
	o.isolated = true
	o.failedAt = b.now
	o.wanted = o.fences + 1 // the earlier ones will never be complete
	b.own.resend = true
	b.own.unconfirmed = 0
	b.queues.rewind()
}
