package proxy

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file decides when a connection becomes serial, which means that the proxy forwards all of
// its commands through a single queue.
//
// Normally, a connection has one queue per partition, which keeps the pipelined commands for that
// partition in order. These queues are cheap and independent, but some sequences of commands force
// them to wait: a long read between writes, a push (such as LPUSH) after a write to another
// partition, or a command next to a script. A pipeline that keeps alternating between such commands
// would need a round trip for each of them.
//
// To avoid this, a connection becomes serial once it has to wait for its own requests, or once it
// sends a request that may use any partition. From then on, all of its commands go into the
// cross-partition queue, until they stop alternating. Switching requires one wait for the
// per-partition queues to drain. After that, no further waits are necessary, because the commands
// are sent as jobs. A node executes a job on copies of its keys and then commits it (see package
// engine/optimistic), so a job can contain any mix of commands:
//
//   - While a write is pending, all requests, including the reads, form a single stream. They are
//     in flight together, and each names its predecessor so that the node can preserve their order
//     (stream.go).
//   - Otherwise, the waiting reads are combined into one request, called a bundle, which does not
//     need a log entry (bundle.go).
//
// In the following example, the second HSET would have to wait behind an HGETALL that is itself
// waiting, so the connection becomes serial at that point. Brackets denote bundles.
//
//	HSET h f 1; HGETALL h; HSET h f 2; HGETALL h; EVAL ...; GET a
//
//	partition 1:     HSET ─▶ HGETALL
//	all partitions:                  ─▶ [HSET, HGETALL] EVAL [GET]
//
// Serial mode has a price. Jobs use more CPU time than direct writes, and the commands in a job
// fail together. A connection therefore stays serial only as long as that saves round trips, and
// any failure returns it to normal. See docs/decisions/0169.

const (
	// serialCommands is the number of consecutive commands of the same shape after which a
	// connection stops being serial.
	serialCommands = 256
	// A pipeline of only short reads and writes has to wait only around long runs of reads, and it
	// is much cheaper without jobs. It therefore becomes serial only when maxPlainWaits waits have
	// accumulated in one queue, and it then stays serial for plainSerialCommands commands.
	maxPlainWaits       = 4
	plainSerialCommands = 4096
)

// serialState tracks whether a connection is serial. It is reset when the connection becomes idle
// and after a failure.
type serialState struct {
	remaining int   // commands of this shape left before serial mode ends
	shape     shape // shape of the last serial command, or plain
	// wrote is set once a write has been sent. The first write always goes to its own partition. If
	// the cluster cannot commit, the connection finds out before it has made any reads depend on
	// writes.
	wrote bool
	// stalled is set once the connection has had to wait for all of its pending requests, provided
	// that none of them failed.
	stalled bool
	// localWaits counts how often tryLocalRead has paused the pipeline.
	localWaits int

	lastWrite *forwardedRequest // newest pending write in the cross-partition queue, or nil
}

// begin makes the connection serial for at least the next n commands.
func (s *serialState) begin(n int) { s.remaining = max(s.remaining, n) }

// shape classifies commands by how they can be pipelined. Any number of consecutive commands with
// the same shape can be in flight together without the connection being serial. The shape of a
// short write is its command.PushKind.
type shape uint8

const (
	plain     = shape(command.NoPush) // a short read, or a short write that is not a push
	longRead  = shape(command.PushKinds) + iota
	longWrite // a write with a potentially large reply or cost, such as LPOP with a count
	message   // PUBLISH
	program   // a script or a transaction
)

func shapeOf(r *request.Request) shape {
	if r.Form != request.Single {
		return program
	}
	switch cmd := &r.Commands[0]; {
	case cmd.Spec.Kind == command.KindRead && readCost(cmd) <= request.MaxReadsInEntry:
		return plain
	case cmd.Spec.Kind == command.KindRead:
		return longRead
	case cmd.Spec.Has(command.Publishes):
		return message
	case cmd.Spec.Kind != command.KindWrite:
		return program
	case cmd.Spec.NeedsLimits(cmd.Args), cmd.ReturnsData():
		return longWrite
	default:
		return shape(cmd.Spec.Pushes)
	}
}

// serialize updates the connection's serial state for a new request, and reroutes the request to
// the cross-partition queue if the connection is serial.
func (c *ConnBackend) serialize(r *request.Request, to *route) {
	s := &c.order.serial
	// Keyless commands (the exclusive and unordered scopes) are never rerouted, and
	// single-partition commands do not start serial mode here.
	if to.scope <= exclusive || (to.scope >= 0 && s.remaining == 0) {
		s.shape = plain
		return
	}
	current := shapeOf(r)
	// A change of shape or a cross-partition request extends serial mode. Consecutive PUBLISH
	// commands do not, because outside the queue they can be sent without log entries.
	if current != s.shape || (to.scope == allPartitions && current != message) {
		s.begin(serialCommands)
	}
	s.shape = current
	s.remaining = max(s.remaining-1, 0)
	if c.maySerialize(r, *to) {
		to.scope = allPartitions
		to.serial = true
	}
}

// maySerialize reports whether a request may join the serial queue, where it shares jobs, and
// therefore failures, with requests for other partitions.
func (c *ConnBackend) maySerialize(r *request.Request, to route) bool {
	o := &c.order
	switch {
	case r.AtLeader, c.blocked != nil, slices.ContainsFunc(r.Commands, differsInJob):
		return false
	case to.scope == allPartitions:
		return true
	case o.failed.includes(allPartitions):
		return false
	case r.MayWrite():
		return o.serial.wrote
	}
	return c.mayFailWithWrites(r)
}

// mayFailWithWrites reports whether a read may be made to depend on a leader. Reads at the bounded
// and local consistency levels are expected to work without one, so they qualify only after the
// connection has seen that the cluster is working.
func (c *ConnBackend) mayFailWithWrites(r *request.Request) bool {
	return r.Level < wire.Bounded || c.order.serial.stalled
}

// differsInJob reports whether a command must not share a batch of jobs with earlier requests. This
// applies to VEGA VERSION, which would not see their writes, and to commands that are not allowed
// in a transaction, which a job cannot execute.
func differsInJob(cmd request.Command) bool {
	return cmd.Spec.Role == command.RoleRejected || (cmd.Spec.Has(command.Unbatched) && !cmd.Spec.MayWrite())
}

// wouldStall reports whether a new request for a partition's queue would have to wait behind a
// request that is itself waiting. If so, it also makes the connection serial, and the request must
// be resubmitted after the pending requests have completed.
func (c *ConnBackend) wouldStall(r *request.Request, to route, current shape) bool {
	last := c.order.last[to.scope]
	if to.scope < 0 || last == nil || last.prev == nil || last.continuesStream() {
		return false
	}
	// The request has to wait if it is a read behind a streamable write, or a write behind a read.
	alternates := last.mayStream()
	if r.MayWrite() {
		alternates = last.writes == 0
	}
	if !alternates || !c.repliesFitLog() || !c.maySerialize(r, to) {
		return false
	}
	if current != plain || !last.plain {
		c.order.serial.begin(serialCommands)
		return true
	}
	// Each switch between streamable and other requests in the queue is one wait.
	waits := 0
	for f := last; f.prev != nil; f = f.prev {
		if f.streamable != f.prev.streamable {
			waits++
		}
	}
	if waits < maxPlainWaits {
		return false
	}
	c.order.serial.begin(plainSerialCommands)
	return true
}

// streamsRead reports whether a read on a serial connection should join the stream of pending
// writes. Its reply is then stored in the log, which allows the next request to name it as a
// predecessor.
func (c *ConnBackend) streamsRead(r *request.Request) bool {
	o := &c.order
	followsWrites := o.serial.lastWrite != nil && o.last[allPartitions].mayStream()
	return followsWrites && c.repliesFitLog() && c.mayFailWithWrites(r)
}

// repliesFitLog reports whether recent replies have been small enough to be stored for a stream.
func (c *ConnBackend) repliesFitLog() bool { return c.window.Largest <= request.MaxStreamedReplyBytes }

// SerializesMessage reports whether the connection's next PUBLISH should be queued with its other
// requests. If so, the caller passes it to Execute, and the message is delivered after the earlier
// writes have committed. Otherwise, the caller must wait for the pending requests and then publish
// the message itself.
func (c *ConnBackend) SerializesMessage() bool {
	c.resetOldPipeline()
	c.InterruptReads()
	s := &c.order.serial
	if c.pending > 0 && s.shape != message {
		s.begin(1) // keeps the result stable if the caller has to wait and ask again
	}
	return s.remaining > 0
}

// publishIfRejected handles a PUBLISH whose job was rejected by the log, for example because the
// disk is full. It starts a worker that publishes the message directly, and reports whether it did
// so.
func (f *forwardedRequest) publishIfRejected() bool {
	p := &f.parts[0]
	if !f.isMessage || p.executed() || p.mayHaveExecuted || p.err != nil || p.failedTransiently() {
		return false
	}
	f.isMessage = false
	f.complete = completeWithReply
	f.unfinished = 1
	p.phase = retrying
	p.dropReply()
	f.conn.cluster.Start(rejectedMessage{p})
	return true
}

// rejectedMessage is the Task with which publishIfRejected publishes a message directly.
type rejectedMessage struct{ p *partitionRequest }

func (m rejectedMessage) Run() {
	c := m.p.parent.conn
	r := m.p.parent.program
	args := r.Commands[0].Args
	message := wire.Message{Channel: args[1], Payload: args[2]}
	if r.FirstSpec().Tag == command.TagSPublish {
		message.Kind = wire.KindSharded
	}
	receivers, err := c.proxy.Publish(c.ctx, message.Clone())
	var w resp.Writer
	w.Int(receivers)
	m.p.reply.Body = w.Buf
	m.p.err = err
	c.post(m.p)
}
