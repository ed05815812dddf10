package proxy

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Each request of a RESP connection has a scope, which is the data that it may use. The pending requests
// of a scope form a queue, and take effect one after the other. With a and b in partition 1, and c in 2:
//
//	SET a 1; GET c; SET b 1     partition 1: SET a, SET b     partition 2: GET c
//
// A request is sent when its predecessor has its reply, or earlier if the partition can keep their order
// (stream.go). Only the queues of different partitions are in progress together, and a push also waits for
// some of those (dependencies.go).
//
// A script may use any partition. So a command would have to wait for the replies of the scripts before it, and
// the next script for the reply of the command. To avoid these round trips, a few commands join the queue of
// the scripts:
//
//	EVAL ...; SET a 1; EVAL ...     all partitions: EVAL, SET a, EVAL

// scope is the number of a partition, or one of the constants below.
type scope int

const (
	// allPartitions is for scripts and transactions, for commands with keys in several partitions, and for
	// commands that use keys which they do not name, such as SORT BY.
	allPartitions scope = -1
	// exclusive is for commands without keys, such as FLUSHALL. No other request may be pending at the same
	// time. It is also for the transactions of a client with a cache: such a client recognizes its own writes
	// by their log entries, so they must not share an entry.
	exclusive scope = -2
)

// route says where a request goes.
type route struct {
	partition      int  // of its first key; AnyPartition: it has none
	crossPartition bool // it names keys of other partitions, too
	scope          scope
	// joinedScripts is set if the scope is allPartitions only because of joinScriptStream.
	joinedScripts bool
}

// routeOf returns the route of a RESP client's request. It uses only the command's Spec, never its name.
func routeOf(r *request.Request, slots *ring.Table) (to route) {
	to.scope = exclusive
	if r.Form != request.Single {
		to.partition, to.crossPartition = r.Locate(slots)
		if r.Tracker == nil {
			to.scope = allPartitions
		}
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
	case onData, spec.IsScript():
		to.scope = allPartitions
	}
	return to
}

// order has the queues of one connection.
type order struct {
	last   map[scope]*forwardedRequest // the last request of each queue
	newest scope                       // of the latest request
	// partitions is the number of partitions at the time when the pending requests got their scopes. A
	// different number means that a split has happened.
	partitions int
	failed     failedScopes
	writes     pendingWrites
	// serial is the number of further writes of this pipeline that go to the coordinator: see maxWaves.
	serial int

	// joined counts the consecutive requests that joinScriptStream has added to the queue of allPartitions.
	joined int
	// hasJobs is set if that queue has had a request that needs a job, since it was last empty.
	hasJobs bool
}

// maxJoined limits order.joined. Without a limit, one script would keep all later commands of a busy
// connection out of their bundles.
const maxJoined = 16

// In RPUSH a 1; EXPIRE a 9; RPUSH b 1; EXPIRE b 9, each pair waits for the previous one, which costs a round trip.
// After maxWaves of these, the next serialCommands of the pipeline count as writes across partitions. The
// coordinator commits whole bundles of those.
const (
	maxWaves       = 8
	serialCommands = 4096
)

// continuesSerially reports whether a request joins the queue of allPartitions because of maxWaves.
func (c *ConnBackend) continuesSerially(r *request.Request, to *route) bool {
	o := &c.order
	c.forgetOldPipeline()
	if to.scope < 0 || r.FirstSpec().Kind != command.KindWrite || r.FirstSpec().Wait != nil || r.Tracker != nil {
		return false
	}
	if o.writes.newestWave-o.writes.finishedWave > maxWaves {
		o.serial = serialCommands
	}
	o.serial = max(o.serial-1, 0)
	return o.serial > 0 && !differsInJob(r.Commands[0])
}

// joinScriptStream changes the scope of a command to allPartitions, if a stream of scripts or transactions is
// in progress. The command then need not wait for the end of that stream.
func (c *ConnBackend) joinScriptStream(r *request.Request, to *route) {
	o := &c.order
	if c.continuesSerially(r, to) {
		o.joined = 0
		to.scope = allPartitions
		to.crossPartition = true
		return
	}
	last := o.last[allPartitions]
	if last == nil || !last.mayStream() || to.scope == exclusive || r.Tracker != nil {
		o.joined = 0
		return
	}
	reads := r.OnlyReads()
	switch {
	case to.scope == allPartitions && !reads:
		o.joined = 0
	case o.joined == maxJoined, slices.ContainsFunc(r.Commands, differsInJob):
	case reads && c.window.Largest > command.SmallReplyBytes:
		// A large reply is not stored, so no request could follow it.
	case reads && r.Level >= wire.Bounded: // it needs no leader, so it must not fail with the stream
	default:
		o.joined++
		to.scope = allPartitions
		to.joinedScripts = true
	}
}

// differsInJob reports whether a command must not share a batch with earlier requests. VEGA VERSION would
// not see their writes, and a job cannot execute some other subcommands of VEGA.
func differsInJob(cmd request.Command) bool { return cmd.Spec.Has(command.Unbatched) }

// needsJob reports whether the engine may have to run a command as a job (package engine/optimistic). Only a
// plain write is always encoded directly as a log entry.
func needsJob(cmd request.Command) bool { return cmd.Spec.Kind != command.KindWrite }

// mayEnter reports whether a request may begin now. Otherwise it must wait for the replies to all earlier
// requests, because they may use the same keys in another queue. Examples: an EVAL after a SET, or any request
// after a split, which has moved some keys into another scope.
func (c *ConnBackend) mayEnter(s scope, slots *ring.Table) bool {
	o := &c.order
	sameKind := s != exclusive && min(s, 0) == min(o.newest, 0)
	split := slots.Len() != o.partitions
	if c.pending > 0 && (split || !sameKind) {
		return false
	}
	if split && o.failed.includes(allPartitions) {
		o.failed.add(allPartitions)
	}
	o.newest = s
	o.partitions = slots.Len()
	return true
}

// add puts a request at the end of its queue.
func (o *order) add(f *forwardedRequest) {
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
