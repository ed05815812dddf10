package proxy

import (
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Each request of a RESP connection has a scope, which is the data that it may use. The pending requests
// of a scope form a queue, and take effect one after the other. With a and b in partition 1, and c in 2:
//
//	SET a 1; GET c; SET b 1     partition 1: SET a, SET b     partition 2: GET c
//
// A request is sent when its predecessor has its reply, or earlier if the partition can keep their order
// (stream.go). Only the queues of different partitions are in progress together. A request that must follow the
// requests of other queues stops the connection until they have their replies (mayEnter). The rule in serial.go
// keeps such waits from adding up.

// scope is the number of a partition, or one of the constants below.
type scope int

const (
	// allPartitions is for scripts and transactions, for commands with keys in several partitions, and for
	// commands that use keys which they do not name, such as SORT BY.
	allPartitions scope = -1
	// exclusive is for commands without keys, such as FLUSHALL. No other request may be pending at the same
	// time.
	exclusive scope = -2
	// unordered is for the commands of ReadsWholeCluster. They have no queue, and run beside any other reads. But
	// they cannot be part of a stream, so no write may be pending at the same time.
	unordered scope = -3
)

// maxUnordered limits the requests of the scope unordered that run concurrently, because each may be expensive.
const maxUnordered = 64

// ReadsWholeCluster reports whether a command only reads, and concerns keys that it does not name.
func ReadsWholeCluster(spec *command.Spec) bool {
	switch spec.Tag {
	case command.TagDBSize, command.TagScan, command.TagKeys, command.TagRandomKey:
		return true
	}
	return spec.Has(command.QueriesIndex) && spec.Tag != command.TagFTCursor // that one advances its cursor
}

// route says where a request goes.
type route struct {
	partition      int  // of its first key; AnyPartition: it has none
	crossPartition bool // it names keys of other partitions, too
	scope          scope
	// serial is set if the rule in serial.go applies to the request. Its scope is allPartitions then.
	serial bool
	// onePartition is set if the request can use only keys of its partition, whatever its scope is.
	onePartition bool
}

// routeOf returns the route of a RESP client's request. It uses only the command's Spec, never its name.
func routeOf(r *request.Request, slots *ring.Table) (to route) {
	to.scope = exclusive
	if r.Form != request.Single {
		to.partition, to.crossPartition = r.Locate(slots)
		to.scope = allPartitions
		return to
	}
	spec := r.FirstSpec()
	args := r.Commands[0].Args
	onData := spec.Kind == command.KindRead || spec.Kind == command.KindWrite
	if onData && spec.OneKey() {
		to.partition = slots.Of(args[1])
		to.scope = scope(to.partition)
		return to
	}
	to.partition, to.crossPartition = r.Locate(slots)
	switch {
	case onData && !to.crossPartition && to.partition != AnyPartition && len(spec.PatternsOf(args)) == 0:
		to.scope = scope(to.partition)
	case onData, spec.IsScript(), spec.Has(command.Publishes):
		to.scope = allPartitions
	case ReadsWholeCluster(spec):
		to.scope = unordered
	}
	return to
}

// order has the queues of one connection.
type order struct {
	last   map[scope]*forwardedRequest // the last request of each queue
	newest scope                       // of the latest request that has a queue, or else unordered
	// partitions is the number of partitions at the time when the pending requests got their scopes. A
	// different number means that a split has happened.
	partitions int
	failed     failedScopes
	// written has, for each kind of write, the partitions that have got one since no request was pending: 0 for
	// none, the number of a single partition plus one, or severalPartitions.
	written [command.PushKinds]scope
	// mayWrite and unordered describe the requests since none was pending: whether one of them was not a read, and
	// how many had the scope unordered.
	mayWrite  bool
	unordered int
	serial    serialState
	// hasJobs is set if the queue of allPartitions has had a request that needs a job, since it was last empty.
	hasJobs bool
}

const severalPartitions scope = -1

// noteWrite records a write in the queue of a partition.
func (o *order) noteWrite(kind command.PushKind, s scope) {
	if w := &o.written[kind]; *w == 0 {
		*w = s + 1
	} else if *w != s+1 {
		*w = severalPartitions
	}
}

// pushMustWait reports whether a command in the queue of a partition is a push that must wait for other partitions.
// A push can hand work to another client, which then expects the connection's earlier writes of other kinds, as in
// SET job:1 data; LPUSH queue 1.
func (o *order) pushMustWait(push command.PushKind, s scope) bool {
	if push == command.NoPush {
		return false
	}
	for kind, w := range o.written {
		if command.PushKind(kind) != push && w != 0 && w != s+1 {
			return true
		}
	}
	return false
}

// mayEnter reports whether a request may begin now. Otherwise it must wait for the replies to all earlier
// requests, because they may use the same keys in another queue. Examples: an EVAL after a SET, or any request
// after a split, which has moved some keys into another scope.
func (c *ConnBackend) mayEnter(r *request.Request, s scope, slots *ring.Table) bool {
	o := &c.order
	writes := s == exclusive || r.MayWrite()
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

// add puts a request at the end of its queue.
func (o *order) add(f *forwardedRequest) {
	if f.scope == unordered {
		return
	}
	if o.last == nil {
		o.last = map[scope]*forwardedRequest{}
	}
	o.insertAfter(o.last[f.scope], f)
}

// insertAfter puts a request behind prev, which is nil if the queue is empty.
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

// remove removes the first request of a queue, and returns the next one or nil.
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

// sendIfAllowed sends a new request if it is the first of its queue, or can follow its predecessor in a stream.
// A second call has no effect.
func (f *forwardedRequest) sendIfAllowed() {
	if f.prev != nil {
		f.prev.sendSuccessors()
	} else if f.parts[0].phase == unsent {
		f.start(f.arrived)
	}
}
