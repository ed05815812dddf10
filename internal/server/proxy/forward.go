package proxy

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// forwardedRequest is a request that the leaders of its partitions execute. It belongs to the connection's
// goroutine. During an attempt, the part belongs to the engine, the Go client or a worker.
type forwardedRequest struct {
	route // of a RESP client's request
	streamLink
	bundle
	conn        *ConnBackend
	clientReply *request.Reply
	proto       int  // the version of RESP
	isRESP      bool // its client speaks RESP

	parts   []partitionRequest // one; for WATCH and native batches, one for each partition
	first   [1]partitionRequest
	missing int // parts without a result
	bytes   int // of the requests of the parts
	// complete makes the client's reply from those of the parts.
	complete func(f *forwardedRequest)

	arrived  time.Time
	deadline time.Time
	// ownDeadline sends the deadline to the node with each attempt.
	ownDeadline bool
	// onWorker is set if the connection's goroutine must not make the attempts.
	onWorker bool
	level    wire.Consistency // of a RESP client's reads

	// program is a script or a transaction; nil: a command.
	program      *request.Copy
	spareProgram *request.Copy // the memory of an earlier program; may be nil
	// written are the keys that a client with a cache writes.
	written [][]byte
	tracker request.Tracker

	skipped bool // it must get no further attempt: see errSkipped
}

// partitionRequest is the request to one partition.
type partitionRequest struct {
	parent    *forwardedRequest
	partition int
	req       wire.Request // with its own copy of the body
	reply     wire.Response
	usedKeys  []byte // what has followed the reply: see request.UsedKeys
	err       error  // why there is no reply
	charged   int    // bytes of reply
	attempts
	local localAttempt
}

// workerBytes is the stack of the goroutine that may have to send a part.
const workerBytes = 8 << 10

var forwardedRequests = sync.Pool{New: func() any { return new(forwardedRequest) }}

// newForwardedRequest returns a forward with n parts, and defers its reply.
func (c *ConnBackend) newForwardedRequest(n int) *forwardedRequest {
	f := forwardedRequests.Get().(*forwardedRequest)
	f.conn = c
	f.arrived = time.Now()
	f.clientReply = c.client.Defer()
	f.clientReply.Memory = n * workerBytes
	f.proto = f.clientReply.W.Proto
	f.parts = f.first[:]
	if n != 1 {
		f.parts = make([]partitionRequest, n)
	}
	for i := range f.parts {
		f.parts[i].parent = f
	}
	f.missing = n
	return f
}

// recycle keeps a forward that has its reply for another request, with its small buffers.
func (f *forwardedRequest) recycle() {
	const keepBytes = 8 << 10
	body, members := f.first[0].req.Body, f.members
	spare := cmp.Or(f.program, f.spareProgram)
	*f = forwardedRequest{}
	if spare != nil && spare.Size() <= keepBytes && len(spare.Commands)+len(spare.Checks) <= maxBundled {
		spare.Caller = request.Caller{}
		f.spareProgram = spare
	}
	if cap(body) <= keepBytes {
		f.first[0].req.Body = body[:0]
	}
	clear(members)
	f.members = members[:0]
	forwardedRequests.Put(f)
}

// countBytes adds the request to those of its connection.
func (f *forwardedRequest) countBytes() {
	for i := range f.parts {
		f.bytes += len(f.parts[i].req.Body)
	}
	if f.program != nil {
		f.bytes += f.program.Size()
	}
	f.conn.pendingBytes += f.bytes
}

// start goes on with a request that waits for no other one. request-timeout begins now, so the time
// behind earlier requests of the connection does not count.
func (f *forwardedRequest) start(now time.Time) {
	c := f.conn
	if f.deadline.IsZero() {
		f.deadline = now.Add(c.cluster.RequestTimeout())
	}
	for i := range f.parts {
		switch p := &f.parts[i]; {
		case p.phase == sent:
		case p.phase == answered:
			p.acceptOrRetry()
		case f.skipped:
			p.phase, p.err = retrying, errSkipped
			c.post(p) // Execute may not have returned yet
		default:
			if f.level == wire.SessionReads {
				c.requireSessionIndex(p)
			}
			p.begin()
		}
	}
}

// completeAndStartNext makes the reply of a request whose parts have their results, and starts the next one.
func (f *forwardedRequest) completeAndStartNext() {
	c := f.conn
	for i := range f.parts {
		p := &f.parts[i]
		if p.charged > 0 {
			c.client.ChargeOutput(&p.charged, 0)
		}
		if f.level == wire.SessionReads {
			c.recordSessionIndex(p)
		}
	}
	c.skipSuccessors(f)
	f.complete(f)
	f.reportKeys()
	f.leaveStream()
	if next := c.order.remove(f); next != nil {
		next.start(time.Now())
	}
	f.deliver()
}

// deliver passes the reply to the client.
func (f *forwardedRequest) deliver() {
	c, later := f.conn, f.clientReply
	c.pendingBytes -= f.bytes
	c.releasePending(1 + len(f.members))
	c.window.Note(len(later.W.Buf))
	c.client.Complete(later)
	for _, member := range f.members {
		c.window.Note(len(member.W.Buf))
		c.client.Complete(member)
	}
	f.recycle()
}

// setReply sets the bytes of the client's reply. Several requests may get the same ones.
func setReply(w *resp.Writer, reply []byte) {
	if len(reply) > request.SmallReplyBytes { // the connection does not use a large buffer again
		w.Buf = reply
		return
	}
	w.Buf = append(w.Buf[:0], reply...)
}

// reportKeys passes the keys that a request has used to its client, if that has a cache. After a job, the
// node lists them. Any other request uses only its declared keys, and its reply has a version if it has
// changed one.
func (f *forwardedRequest) reportKeys() {
	p := &f.parts[0]
	switch {
	case f.tracker == nil:
	case len(p.usedKeys) > 0:
		request.ReportUsedKeys(p.usedKeys, f.tracker)
	case p.reply.Version != 0:
		index := p.reply.Version
		if f.crossPartition { // each partition of a single node has another one
			index = 0
		}
		for _, key := range f.written {
			f.tracker.Wrote(key, index)
		}
	}
}

// failure returns the error of a part: no node has answered, or a node has refused the request.
func (p *partitionRequest) failure() error {
	if p.err != nil || p.reply.Status < wire.InvalidArgument {
		return p.err
	}
	text := string(p.reply.Body)
	switch {
	case p.reply.Status.Retry() == wire.RetryUnknown && p.req.Writes():
		text = wire.UnknownText(text)
	case text == "":
		text = p.reply.Status.Description()
	}
	return wire.NewError(p.reply.Status, text)
}

var (
	errEmptyReply = resp.Err("the node's reply was empty")
	errMoving     = resp.NewError("TRYAGAIN", "the key's partition is moving; nothing was executed")
)

// replyInRESP returns the reply to a COMMAND, or its failure as an error reply.
func (p *partitionRequest) replyInRESP() []byte {
	err := p.failure()
	switch code := request.ErrorCode(p.reply.Body); {
	case p.refusedAsCrossSlot():
		err = request.ErrCrossSlot
	case err != nil:
	case len(p.reply.Body) == 0:
		err = errEmptyReply
	case (code == "MOVED" || code == "ASK") && p.parent.program == nil: // a script may return any error
		err = errMoving
	default:
		return p.reply.Body
	}
	var w resp.Writer
	WriteError(&w, err)
	return w.Buf
}

// CommandBody returns the body of a native COMMAND.
func CommandBody(proto int, args [][]byte) []byte { return encodeCommand(nil, proto, args) }

// encodeCommand is CommandBody with a buffer whose contents it replaces.
func encodeCommand(buffer []byte, proto int, args [][]byte) []byte {
	size := 5
	for _, arg := range args {
		size += 4 + len(arg)
	}
	return wire.AppendCommand(slices.Grow(buffer[:0], size), uint8(proto), args)
}

// commandOf is the reverse of CommandBody. It appends the arguments to args.
func (c *ConnBackend) commandOf(body []byte, args [][]byte) (cmd request.Command, err error) {
	cmd.Args, err = decodeArgs(body, args)
	if err == nil {
		cmd.Spec, err = c.proxy.Commands.Resolve(cmd.Args)
	}
	return cmd, err
}

func decodeArgs(body []byte, args [][]byte) ([][]byte, error) {
	var in wire.CommandArgs
	if err := in.Decode(body); err != nil {
		return args, err
	}
	args = slices.Grow(args, in.Len())
	for {
		arg, ok, err := in.Next()
		if err != nil || !ok {
			return args, err
		}
		args = append(args, arg)
	}
}

// refusedAsCrossSlot reports whether a node has refused a part because its keys are in several partitions.
// Example: a split has separated the keys for which a client is blocked.
func (p *partitionRequest) refusedAsCrossSlot() bool {
	refusal := request.ErrOnePartition
	return p.err == nil && p.reply.Status == refusal.Status && string(p.reply.Body) == refusal.Text
}
