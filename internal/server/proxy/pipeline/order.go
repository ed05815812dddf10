package pipeline

import (
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
)

// This file keeps the requests of a RESP connection in order.
//
// Every request has a scope, which describes the data that it may access. The pending calls in each
// scope form a queue, and take effect one after another. For example, if keys a and b are in
// partition 1 and c is in partition 2:
//
//	SET a 1; GET c; SET b 1     partition 1: SET a, SET b     partition 2: GET c
//
// A call is sent when its predecessor has finished, or earlier if the two can form a stream
// (stream.go). The queues of different partitions run concurrently, because they have no keys in
// common. The shared queue could overlap with any of them, so it is never active at the same time as
// they are.
//
// If a request has to be ordered after calls in other queues, it is not admitted, and the connection
// pauses until all pending requests have finished (see mayEnter). Serial connections (serial.go)
// prevent such pauses from recurring throughout a pipeline.

// scope identifies the data that a request may access. It is either a partition number or one of
// the negative constants below. Their order matters: a scope is greater than exclusive if and only if
// it is for requests that use keys.
type scope int

const (
	// allPartitions is the scope of the shared queue. It is used for scripts, transactions, commands
	// whose keys span partitions, and commands that access undeclared keys, such as SORT BY.
	allPartitions scope = -1
	// exclusive is the scope of keyless commands such as FLUSHALL. No other request may be pending
	// at the same time.
	exclusive scope = -2
	// unordered is the scope of keyspace-wide reads (see ReadsWholeCluster). They are not queued,
	// and run concurrently with other reads. They cannot take part in a stream, so no write may be
	// pending at the same time.
	unordered scope = -3
	// native is the scope of a native client's requests, which are neither queued nor ordered.
	native scope = -4
)

// maxUnordered limits the number of concurrent requests in the unordered scope, because each of
// them can be expensive.
const maxUnordered = 64

// order holds the queues of one connection, and the state that determines when a new request may
// enter them.
type order struct {
	queues map[scope]*queue
	// partitions is the partition count at the time the pending requests were assigned their
	// scopes. If the current count differs, a split has occurred.
	partitions int
	failed     failedScopes

	// The remaining fields summarize the requests that have been admitted since the connection last
	// had none pending.
	newest    scope // scope of the newest queued request, or unordered
	mayWrite  bool
	unordered int // number of requests in the unordered scope
	written   [command.PushKinds]writtenPartitions
	leased    writtenPartitions // writes that return data, and so may be rejected for lack of memory
	// hasRejection is set if the reply to one of the requests has not fit.
	hasRejection bool
}

// writtenPartitions records where writes of one kind have gone.
type writtenPartitions struct {
	any bool
	// only is the partition that has received all of them, or allPartitions if there are several.
	only scope
}

// add records that a write was added to the queue of partition s.
func (w *writtenPartitions) add(s scope) {
	if w.hasOther(s) {
		s = allPartitions
	}
	*w = writtenPartitions{any: true, only: s}
}

// hasOther reports whether a write has gone to a partition other than s.
func (w writtenPartitions) hasOther(s scope) bool { return w.any && w.only != s }

// pushMustWait reports whether a command for partition s is a push that must wait for writes to
// other partitions. A push can hand work to another client, and that client expects to see the
// connection's earlier writes of other kinds. For example, after SET job:1 data; LPUSH queue 1, a
// worker that pops the ID must be able to read job:1. Within s, the queue preserves the order.
func (o *order) pushMustWait(push command.PushKind, s scope) bool {
	if push == command.NoPush {
		return false
	}
	for kind, w := range o.written {
		if command.PushKind(kind) != push && w.hasOther(s) {
			return true
		}
	}
	return false
}

// mayEnter reports whether a request can be admitted now, and records its admission if so. If not,
// the request must wait until all earlier requests have finished, because some of them may be
// accessing the same keys through another queue. This applies, for example, to an EVAL that follows
// a SET, and to any request after a split has moved keys to a different scope.
//
// A request is always admitted if the connection has no pending requests.
func (p *Pipeline) mayEnter(in *Arrival, slots *ring.Table) bool {
	o := &p.order
	s := in.scope
	writes := s == exclusive || in.writes
	split := slots.Len() != o.partitions
	switch {
	case p.load.pending == 0:
		clear(o.written[:])
		o.leased = writtenPartitions{}
		o.hasRejection = false
		o.newest = s
		o.mayWrite = false
		o.unordered = 0
	case split, o.hasRejection, !mayOverlap(o.newest, s), writes && o.unordered > 0:
		return false
	case s == unordered && (o.mayWrite || o.unordered == maxUnordered):
		return false
	// A write that returns data may be rejected, and a request in another queue could not be recalled.
	case s >= 0 && (o.leased.hasOther(s) || o.pushMustWait(in.FirstSpec().Pushes, s)):
		p.serial.share(serialCommands)
		return false
	}
	// After a split, the recorded partition numbers are stale, so widen any failure to all
	// partitions.
	if split && o.failed.includes(allPartitions) {
		o.failed.add(allPartitions)
	}
	if s == unordered {
		o.unordered++
	} else {
		o.newest = s
	}
	o.mayWrite = o.mayWrite || writes
	o.partitions = slots.Len()
	return true
}

// mayOverlap reports whether the scopes of two requests allow them to be pending together.
func mayOverlap(earlier, later scope) bool {
	switch {
	case earlier == unordered, later == unordered:
		return true
	case earlier >= 0:
		return later >= 0
	}
	return earlier == allPartitions && later == allPartitions
}

// queue is a doubly linked list of the pending calls in one scope.
type queue struct {
	tail      *Call
	lastWrite *Call // the newest call that writes, or nil
	// hasJobs is set if the queue has held a call that must run as a job since it was last empty.
	hasJobs bool
}

// link is a call's position in its queue. All fields are nil for a call that is not queued.
type link struct {
	queue      *queue
	prev, next *Call // prev is nil at the head
}

// queueOf returns the queue for a scope. Unordered requests do not wait for each other, so each of
// them gets a queue of its own.
func (o *order) queueOf(s scope) *queue {
	if s == unordered {
		return new(queue)
	}
	q := o.queues[s]
	if q == nil {
		if o.queues == nil {
			o.queues = map[scope]*queue{}
		}
		q = new(queue)
		o.queues[s] = q
	}
	return q
}

// add appends a call to the queue.
func (q *queue) add(c *Call) { q.insertAfter(q.tail, c) }

// insertAfter inserts c behind prev, which is nil if the queue is empty.
func (q *queue) insertAfter(prev, c *Call) {
	c.link = link{queue: q, prev: prev}
	if prev != nil {
		c.link.next = prev.link.next
		prev.link.next = c
	}
	if next := c.link.next; next != nil {
		next.link.prev = c
	} else {
		q.tail = c
	}
}

// dequeue removes c, which is the head of its queue if it has one, and schedules its successor to be
// started.
func (p *Pipeline) dequeue(c *Call) {
	q := c.link.queue
	next := c.link.next
	c.link = link{}
	switch {
	case q == nil:
	case next == nil:
		*q = queue{}
	default:
		if q.lastWrite == c {
			q.lastWrite = nil
		}
		next.link.prev = nil
		p.heads = append(p.heads, next)
	}
}

// sendIfAllowed sends a new call if it is at the head of its queue or can follow its predecessor in
// a stream. It has no effect on a call that has been started.
func (p *Pipeline) sendIfAllowed(c *Call) {
	if prev := c.link.prev; prev != nil {
		p.sendSuccessors(prev)
	} else if c.phase == unsent {
		p.start(c)
	}
}
