package proxy

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// The queues of the partitions are cheap and independent, but some sequences of commands have to wait in them:
// a long read between writes, a push after a write to another partition, or a command next to a script. If such
// commands alternate, each of them would cost a round trip. One rule prevents that:
//
//	Once a connection has to wait for its own requests, or sends one that may use any partition, it becomes serial:
//	all its commands go into the queue of allPartitions, until they have stopped alternating.
//
// Nothing waits twice in that queue, because a job (package engine/optimistic) can execute any mixture of commands:
//
//   - While a write is pending, all requests form one stream of jobs, including the reads (stream.go).
//   - Otherwise the reads that wait form one bundle, which needs no log entry (bundle.go).
//
//	HSET h f 1; HGETALL h; HSET h f 2; HGETALL h; EVAL ...; GET a
//
//	partition 1:     HSET ─▶ HGETALL
//	all partitions:                  ─▶ [HSET, HGETALL] EVAL [GET]
//
// Jobs cost more CPU time than direct writes, and their commands fail together. So a connection stays serial only
// while that saves round trips, and a failure ends it. See docs/decisions/0163.

const (
	// serialCommands is the number of consecutive commands of one shape after which a connection is no longer serial.
	serialCommands = 256
	// A pipeline of short reads and writes waits only around long runs of reads, and is much cheaper without jobs.
	// So it becomes serial only if maxPlainWaits are ahead of it in one queue, and then stays so for
	// plainSerialCommands.
	maxPlainWaits       = 4
	plainSerialCommands = 4096
)

// serialState decides whether a connection is serial. It is cleared when the connection is idle, and after a failure.
type serialState struct {
	left  int   // how many further commands of this shape are serial
	shape shape // of the last serial command, or plain
	// wrote is set once a write was sent. The first write goes to its own partition, so that a cluster which cannot
	// commit does not take the reads of a pipeline down with it.
	wrote bool
	// stalled is set once the connection has waited for all its requests, none of which has failed.
	stalled bool
	// localWaits counts the waits of tryLocalRead.
	localWaits int

	lastWrite *forwardedRequest // the newest pending write in the queue of allPartitions, or nil
}

// begin makes the connection serial for at least n commands.
func (s *serialState) begin(n int) { s.left = max(s.left, n) }

// shape is a class of commands. Any number of consecutive commands of one shape can be in flight together without
// being serial. The shape of a short write is its command.PushKind.
type shape uint8

const (
	plain     = shape(command.NoPush) // a short read, or a short write that is not a push
	longRead  = shape(command.PushKinds) + iota
	longWrite // its reply or its work can be large, as for LPOP with a count
	message   // PUBLISH
	program   // a script or a transaction
)

func shapeOf(r *request.Request) shape {
	if r.Form != request.Single {
		return program
	}
	switch cmd := &r.Commands[0]; {
	case cmd.Spec.Kind == command.KindRead && readsOf(cmd) <= request.MaxReadsInEntry:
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

// serialize moves a request into the queue of allPartitions if its connection is serial.
func (c *ConnBackend) serialize(r *request.Request, to *route) {
	s := &c.order.serial
	if to.scope <= exclusive || (to.scope >= 0 && s.left == 0) {
		s.shape = plain
		return
	}
	current := shapeOf(r)
	// A long run of messages leaves the queue, because they need no log entries on their own.
	if current != s.shape || (to.scope == allPartitions && current != message) {
		s.begin(serialCommands)
	}
	s.shape = current
	s.left = max(s.left-1, 0)
	if c.maySerialize(r, *to) {
		to.scope = allPartitions
		to.serial = true
	}
}

// maySerialize reports whether a request may share the jobs and the failures of requests for other partitions.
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

// mayFailWithWrites reports whether a read may depend on a leader. At the levels bounded and local, it may do so
// only after the connection has seen that the cluster works.
func (c *ConnBackend) mayFailWithWrites(r *request.Request) bool {
	return r.Level < wire.Bounded || c.order.serial.stalled
}

// differsInJob reports whether a command must not share a batch with earlier requests. VEGA VERSION would
// not see their writes, and a job cannot execute the commands that a transaction cannot contain.
func differsInJob(cmd request.Command) bool {
	return cmd.Spec.Role == command.RoleRefused || (cmd.Spec.Has(command.Unbatched) && !cmd.Spec.MayWrite())
}

// stalls reports whether a new request for the queue of a partition would wait behind a request that is itself
// waiting. If so, it makes the connection serial, and the request must be submitted again after the earlier replies.
func (c *ConnBackend) stalls(r *request.Request, to route, current shape) bool {
	last := c.order.last[to.scope]
	if to.scope < 0 || last == nil || last.prev == nil || last.continuesStream() {
		return false
	}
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

// streamsRead reports whether a serial read joins the stream of the pending writes. Its reply is then stored in the
// log, so that the next request can follow it.
func (c *ConnBackend) streamsRead(r *request.Request) bool {
	o := &c.order
	followsWrites := o.serial.lastWrite != nil && o.last[allPartitions].mayStream()
	return followsWrites && c.repliesFitLog() && c.mayFailWithWrites(r)
}

// repliesFitLog reports whether the recent replies are small enough to be stored for a stream.
func (c *ConnBackend) repliesFitLog() bool { return c.window.Largest <= request.MaxStreamedReplyBytes }

// jobsTakeAnything reports whether all nodes limit the replies of a bundle that runs as a job, reject a marked
// request whose blocked clients they cannot know (handover.go), and accept a job without keys in a stream.
func (c *ConnBackend) jobsTakeAnything() bool {
	return c.cluster.Version().Current() >= clusterversion.V4
}

// SerializesMessage reports whether the connection's next PUBLISH belongs in the queue of its other requests. If so,
// the caller passes it to Execute, and it is delivered when the earlier writes are committed. Otherwise the caller
// must wait for the pending requests, and send the message itself.
func (c *ConnBackend) SerializesMessage() bool {
	c.forgetOldPipeline()
	c.InterruptReads()
	s := &c.order.serial
	if c.pending > 0 && s.shape != message {
		s.begin(1) // so that the result is the same if the caller has to wait
	}
	return s.left > 0 && c.jobsTakeAnything()
}

// publishIfRejected sends the message of a PUBLISH without a job if the log has rejected that job, for example
// because the disk is full. It reports whether a worker has taken the request.
func (f *forwardedRequest) publishIfRejected() bool {
	p := &f.parts[0]
	if !f.isMessage || p.executed() || p.mayHaveExecuted || p.err != nil || p.failedTransiently() {
		return false
	}
	f.isMessage = false
	f.complete = completeWithReply
	f.missing = 1
	p.phase = retrying
	p.dropReply()
	f.conn.cluster.Start(rejectedMessage{p})
	return true
}

// rejectedMessage is the Task of publishIfRejected.
type rejectedMessage struct{ p *partitionRequest }

func (m rejectedMessage) Run() {
	c := m.p.parent.conn
	r := m.p.parent.program
	args := r.Commands[0].Args
	message := wire.Message{Channel: args[1], Payload: args[2]}
	if r.FirstSpec().Tag == command.TagSPublish {
		message.Kind = wire.KindSharded
	}
	receivers, err := c.proxy.Publish(c.ctx, r.Publisher, message.Clone())
	var w resp.Writer
	w.Int(receivers)
	m.p.reply.Body = w.Buf
	m.p.err = err
	c.post(m.p)
}
