package proxy

import (
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file keeps the requests of a RESP connection in order.
//
// Every request has a scope, which describes the data that it may access. The pending requests in
// each scope form a queue, and take effect one after another. For example, if keys a and b are in
// partition 1 and c is in partition 2:
//
//	SET a 1; GET c; SET b 1     partition 1: SET a, SET b     partition 2: GET c
//
// A request is sent when its predecessor has completed, or earlier if the two can form a stream
// (stream.go). The queues of different partitions run concurrently, because they have no keys in
// common. The cross-partition queue could overlap with any of them, so it is never active at the
// same time as they are.
//
// If a request has to be ordered after requests in other queues, it is not admitted, and the
// connection pauses until all pending requests have completed (see mayEnter). Serial connections
// (serial.go) prevent such pauses from recurring throughout a pipeline.

// scope identifies the data that a request may access. It is either a partition number or one of
// the negative constants below.
type scope int

const (
	// allPartitions is the scope of the cross-partition queue. It is used for scripts,
	// transactions, commands whose keys span partitions, and commands that access undeclared keys,
	// such as SORT BY.
	allPartitions scope = -1
	// exclusive is the scope of keyless commands such as FLUSHALL. No other request may be pending
	// at the same time.
	exclusive scope = -2
	// unordered is the scope of keyspace-wide reads (see ReadsWholeCluster). They are not queued,
	// and run concurrently with other reads. They cannot take part in a stream, so no write may be
	// pending at the same time.
	unordered scope = -3
)

// maxUnordered limits the number of concurrent requests in the unordered scope, because each of
// them can be expensive.
const maxUnordered = 64

// ReadsWholeCluster reports whether a command is a read-only command that covers keys it does not
// name, such as DBSIZE, SCAN or a search.
func ReadsWholeCluster(spec *command.Spec) bool {
	switch spec.Tag {
	case command.TagDBSize, command.TagScan, command.TagKeys, command.TagRandomKey:
		return true
	}
	// FT.CURSOR is excluded, because it modifies its cursor.
	return spec.Has(command.QueriesIndex) && spec.Tag != command.TagFTCursor
}

// route describes where a request is sent and which queue it belongs to.
type route struct {
	partition      int  // partition of the first key, or AnyPartition
	crossPartition bool // the request also names keys in other partitions
	scope          scope
	// serial is set if the request is handled as part of a serial connection (serial.go). Its scope
	// is then allPartitions.
	serial bool
	// onePartition is set if the request can access only keys in its own partition, even if its
	// scope is wider.
	onePartition bool
}

// routeOf returns the route for a RESP client's request. The decision is based on the properties in
// the command's Spec, never on its name.
func routeOf(r *request.Request, slots *ring.Table) (to route) {
	to.scope = exclusive
	if r.Form != request.Single {
		to.partition, to.crossPartition = r.Locate(slots)
		to.scope = allPartitions
		return to
	}
	spec := r.FirstSpec()
	args := r.Commands[0].Args
	accessesKeys := spec.Kind == command.KindRead || spec.Kind == command.KindWrite
	if accessesKeys && spec.OneKey() {
		// This is the common case, in which the only key directly follows the command name.
		to.partition = slots.Of(args[1])
		to.scope = scope(to.partition)
		return to
	}
	to.partition, to.crossPartition = r.Locate(slots)
	switch {
	case accessesKeys && !to.crossPartition && to.partition != AnyPartition && len(spec.PatternsOf(args)) == 0:
		to.scope = scope(to.partition)
	case accessesKeys, spec.IsScript(), spec.Has(command.Publishes):
		to.scope = allPartitions
	case ReadsWholeCluster(spec):
		to.scope = unordered
	}
	return to
}

// order holds the queues of one connection, and the state that determines when a new request may
// enter them. Each queue is a doubly linked list of forwardedRequests.
type order struct {
	last   map[scope]*forwardedRequest // tail of each queue
	newest scope                       // scope of the newest queued request, or unordered
	// partitions is the partition count at the time the pending requests were assigned their
	// scopes. If the current count differs, a split has occurred.
	partitions int
	failed     failedScopes
	// written records, for each kind of write, which partitions have received one since the
	// connection last had no pending requests. The value is 0 for none, the partition number plus
	// one for a single partition, or severalPartitions.
	written [command.PushKinds]scope
	// mayWrite and unordered summarize the requests admitted since the connection last had none
	// pending. mayWrite is set if any of them may write, and unordered counts those in the
	// unordered scope.
	mayWrite  bool
	unordered int
	serial    serialState
	// hasJobs is set if the cross-partition queue has contained a request that must run as a job
	// since the queue was last empty.
	hasJobs bool
}

const severalPartitions scope = -1

// recordWrite records that a write of the given kind was added to the queue of partition s.
func (o *order) recordWrite(kind command.PushKind, s scope) {
	if w := &o.written[kind]; *w == 0 {
		*w = s + 1
	} else if *w != s+1 {
		*w = severalPartitions
	}
}

// pushMustWait reports whether a command for partition s is a push that must wait for writes to
// other partitions. A push can hand work to another client, and that client expects to see the
// connection's earlier writes of other kinds. For example, after SET job:1 data; LPUSH queue 1, a
// worker that pops the ID must be able to read job:1.
func (o *order) pushMustWait(push command.PushKind, s scope) bool {
	if push == command.NoPush {
		return false
	}
	for kind, w := range o.written {
		// Wait if a write of another kind went to any partition other than s (see order.written for
		// the encoding). Within s, the queue already preserves the order.
		if command.PushKind(kind) != push && w != 0 && w != s+1 {
			return true
		}
	}
	return false
}

// mayEnter reports whether a request with scope s can be admitted now, and records its admission if
// so. If not, the request must wait until all earlier requests have completed, because some of them
// may be accessing the same keys through another queue. This applies, for example, to an EVAL that
// follows a SET, and to any request after a split has moved keys to a different scope.
//
// A request is always admitted if the connection has no pending requests.
func (c *ConnBackend) mayEnter(r *request.Request, s scope, slots *ring.Table) bool {
	o := &c.order
	writes := s == exclusive || r.MayWrite()
	// Per-partition requests may overlap with each other, and so may cross-partition requests, but
	// the two groups must not mix. min maps every partition number to 0.
	sameKind := s == unordered || o.newest == unordered || (s != exclusive && min(s, 0) == min(o.newest, 0))
	split := slots.Len() != o.partitions
	switch {
	case c.pending == 0:
		clear(o.written[:])
		o.newest = s
		o.mayWrite = false
		o.unordered = 0
	case split, !sameKind, writes && o.unordered > 0:
		return false
	case s == unordered && (o.mayWrite || o.unordered == maxUnordered):
		return false
	case s >= 0 && o.pushMustWait(r.FirstSpec().Pushes, s):
		o.serial.begin(serialCommands)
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

// add appends a request to the tail of its queue. Unordered requests are not queued.
func (o *order) add(f *forwardedRequest) {
	if f.scope == unordered {
		return
	}
	if o.last == nil {
		o.last = map[scope]*forwardedRequest{}
	}
	o.insertAfter(o.last[f.scope], f)
}

// insertAfter inserts f into its queue after prev. prev is nil if the queue is empty.
func (o *order) insertAfter(prev, f *forwardedRequest) {
	if prev != nil {
		f.prev = prev
		f.next = prev.next
		prev.next = f
	}
	if f.next != nil {
		f.next.prev = f
	} else {
		o.last[f.scope] = f
	}
}

// remove removes f, which must be the head of its queue, and returns the new head or nil.
func (o *order) remove(f *forwardedRequest) (next *forwardedRequest) {
	if o.serial.lastWrite == f {
		o.serial.lastWrite = nil
	}
	if f.next != nil {
		f.next.prev = nil
	} else if o.last[f.scope] == f {
		delete(o.last, f.scope)
	}
	return f.next
}

// sendIfAllowed sends a new request if it is at the head of its queue or can follow its predecessor
// in a stream. Calling it more than once has no further effect.
func (f *forwardedRequest) sendIfAllowed() {
	if f.prev != nil {
		f.prev.sendSuccessors()
	} else if f.parts[0].phase == unsent {
		f.start(f.arrived)
	}
}
