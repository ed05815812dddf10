package proxy

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// forward is a request that other nodes execute. It implements request.Step.
//
// The connection's goroutine creates it, and later makes the reply. In between, each part belongs to
// the worker that sends it.
type forward struct {
	ordered
	conn  *Conn
	later *request.Reply
	proto int // the version of RESP

	parts   []part // one for each partition
	first   [1]part
	missing atomic.Int32 // parts without a reply
	bytes   int          // of the requests of the parts
	// complete makes the client's reply from those of the parts.
	complete func(f *forward)

	started  time.Time
	deadline time.Time
	// ownDeadline sends the deadline to the node. Otherwise the Go client checks request-timeout itself,
	// which is cheaper than a timer for each request.
	ownDeadline bool
	// sessionReads is set for a RESP client at the level SessionReads.
	sessionReads bool

	// program is a script or a transaction. It is encoded only when it is sent, because an earlier EVAL
	// may bring the source of its script. nil: the parts have their bodies.
	program *request.Copy
	// written are the keys that a client with a cache writes.
	written []writtenKey
	tracker request.Tracker

	joining
	skipped bool // it must not be sent: see errSkipped
}

// writtenKey is a stored key with its partition.
type writtenKey struct {
	key       []byte
	partition int
}

// part is the request to one partition. It implements Job.
type part struct {
	forward   *forward
	partition int
	req       wire.Request // with its own copy of the body
	reply     wire.Response
	usedKeys  []byte // what has followed the reply: see request.UsedKeys
	err       error  // why there is no reply
	charged   int    // bytes of reply
}

// workerBytes is the stack of the goroutine that sends one part.
const workerBytes = 8 << 10

// newForward returns a forward with n parts, and defers its reply.
func (c *Conn) newForward(n int) *forward {
	f := &forward{conn: c, later: c.client.Defer()}
	f.later.Step = f
	f.later.Memory = n * workerBytes
	f.proto = f.later.W.Proto
	f.parts = f.first[:]
	if n != 1 {
		f.parts = make([]part, n)
	}
	for i := range f.parts {
		f.parts[i].forward = f
	}
	f.missing.Store(int32(n))
	return f
}

// countBytes adds the request to those of its connection.
func (f *forward) countBytes() {
	for i := range f.parts {
		f.bytes += len(f.parts[i].req.Body)
	}
	if f.program != nil {
		f.bytes += f.program.Size()
	}
	f.conn.pendingBytes += f.bytes
}

// start sends the parts to their partitions. request-timeout begins now, so the time behind earlier
// requests of the connection does not count.
func (f *forward) start() {
	c := f.conn
	if f.deadline.IsZero() {
		f.started = time.Now()
		f.deadline = f.started.Add(c.cluster.RequestTimeout())
	}
	if f.joins == joinsScripts { // each also waits for the joined scripts before it
		f.deadline = f.deadline.Add(2 * c.scriptTime * time.Duration(len(f.joined)))
	}
	for i := range f.parts {
		p := &f.parts[i]
		if f.skipped {
			p.err = errSkipped
		}
		if f.sessionReads {
			c.askForSeen(p)
		}
		c.cluster.Start(p)
	}
}

// Run sends the part, and waits for its reply.
func (p *part) Run() {
	f := p.forward
	switch {
	case p.err != nil:
	case len(f.joined) > 0:
		p.sendJoined()
	case f.program != nil:
		p.sendProgram()
	default:
		p.send()
		if p.scattered() {
			p.divideAgain()
		}
	}
	// A large reply counts against buffer-limit until the connection takes it.
	client := f.conn.client
	if len(p.reply.Body) > request.SmallReplyBytes && !client.ChargeOutput(&p.charged, len(p.reply.Body)) {
		client.ChargeOutput(&p.charged, 0)
		p.reply = wire.Response{}
		p.err = request.ErrReplyDropped
	}
	if f.missing.Add(-1) == 0 {
		f.later.Done()
	}
}

// errLate is the error of a request whose time is up before a further attempt. Never change it.
var errLate = &wire.Error{Status: wire.Timeout, Text: wire.Timeout.Description()}

// send sends req, and sets reply or err.
func (p *part) send() {
	f := p.forward
	ctx := f.conn.ctx
	p.reply = wire.Response{}
	if f.ownDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, f.deadline)
		defer cancel()
	} else if time.Now().After(f.deadline) {
		p.err = errLate
		return
	}
	p.err = f.conn.cluster.Forward(ctx, p.partition, &p.req, &p.reply)
	const newFlags = wire.CommandUsedKeys | wire.CommandWatch
	if p.err != nil || p.req.Op != wire.OpCommand || p.req.OpFlags&newFlags == 0 {
		return
	}
	if p.reply.Status == wire.Unsupported { // a node of an older version has executed nothing
		older := p.req
		older.OpFlags &^= newFlags
		p.err = f.conn.cluster.Forward(ctx, p.partition, &older, &p.reply)
	}
	if reply, rest, ok := resp.CutValue(p.reply.Body); ok && f.tracker != nil && p.failure() == nil {
		p.reply.Body, p.usedKeys = reply, rest
	}
}

// Resume implements request.Step. It makes the reply, and sends the requests that have waited for it.
func (f *forward) Resume(*request.Reply, int64) (complete bool) {
	c := f.conn
	for i := range f.parts {
		c.client.ChargeOutput(&f.parts[i].charged, 0)
		if f.sessionReads {
			c.noteSeen(&f.parts[i])
		}
	}
	if len(f.joined) > 0 {
		f.completeJoined()
	} else {
		f.complete(f)
		f.reportKeys(f.parts)
	}
	for _, twin := range f.twins {
		twin.setReply(f.later.W.Buf)
		twin.finishWith()
	}
	f.finish()

	if f.joins == joinsScripts {
		c.scriptTime = time.Since(f.started) / time.Duration(1+len(f.joined))
	}
	c.skipFollowers(f)
	for _, next := range c.order.remove(f, nil) {
		next.start()
	}
	return true
}

// finish ends the counting of a request that has its reply.
func (f *forward) finish() {
	c := f.conn
	c.finish()
	c.pendingBytes -= f.bytes
	c.window.Note(len(f.later.W.Buf))
}

// finishWith completes a request that was answered together with an earlier one.
func (f *forward) finishWith() {
	f.finish()
	f.later.Step = nil
	f.conn.client.Complete(f.later)
}

// setReply sets the bytes of the client's reply. Several requests may get the same ones.
func (f *forward) setReply(reply []byte) {
	w := f.later.W
	if len(reply) > request.SmallReplyBytes { // the connection does not use a large buffer again
		w.Buf = reply
		return
	}
	w.Buf = append(w.Buf[:0], reply...)
}

// reportKeys passes the keys that a request has used to its client, if that has a cache. parts have the
// replies, and belong to another forward if f was joined to it.
func (f *forward) reportKeys(parts []part) {
	for i := range parts {
		p := &parts[i]
		for _, w := range f.written {
			if len(parts) == 1 || w.partition == p.partition {
				f.tracker.Wrote(w.key, p.reply.Version)
			}
		}
		if f.tracker == nil || p.req.OpFlags&wire.CommandUsedKeys == 0 {
			continue
		}
		if refused := p.failure() != nil || request.ErrorCode(p.reply.Body) != ""; !refused || len(p.usedKeys) > 0 {
			request.ReportUsedKeys(p.usedKeys, f.tracker)
		}
	}
}

// failure returns the error of a part: no node has answered, or a node has refused the request.
func (p *part) failure() error {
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
	return &wire.Error{Status: p.reply.Status, Text: text}
}

var (
	errEmptyReply = &resp.Error{Code: "ERR", Text: "the node's reply was empty"}
	errMoving     = &resp.Error{Code: "TRYAGAIN", Text: "the key's partition is moving; nothing was executed"}
)

// replyInRESP returns the reply to a COMMAND, or its failure as an error reply.
func (p *part) replyInRESP() []byte {
	err := p.failure()
	switch code := request.ErrorCode(p.reply.Body); {
	case err != nil:
	case len(p.reply.Body) == 0:
		err = errEmptyReply
	case (code == "MOVED" || code == "ASK") && p.forward.program == nil: // a script may return any error
		err = errMoving
	default:
		return p.reply.Body
	}
	var w resp.Writer
	WriteError(&w, err)
	return w.Buf
}

// CommandBody returns the body of a native COMMAND.
func CommandBody(proto int, args [][]byte) []byte {
	size := 5
	for _, arg := range args {
		size += 4 + len(arg)
	}
	body := wire.BeginCommand(make([]byte, 0, size), uint8(proto))
	for _, arg := range args {
		body = wire.AppendCommandArg(body, arg)
	}
	wire.FinishCommand(body, 0, len(args))
	return body
}

// commandOf is the reverse of CommandBody.
func (c *Conn) commandOf(body []byte) (cmd request.Command, err error) {
	var in wire.CommandArgs
	if err := in.Decode(body); err != nil {
		return cmd, err
	}
	for {
		arg, ok, err := in.Next()
		if err != nil {
			return cmd, err
		}
		if !ok {
			break
		}
		cmd.Args = append(cmd.Args, arg)
	}
	cmd.Spec, err = c.proxy.Commands.Resolve(cmd.Args)
	return cmd, err
}
