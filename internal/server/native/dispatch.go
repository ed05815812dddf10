package native

import (
	"bytes"
	"context"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file is the request loop of a native protocol connection. After the handshake, the input is
// a sequence of frames, each holding one request. Consume splits the input into frames,
// executeFrame checks each request and records its statistics, and serveOp calls the handler for
// its operation. A handler either writes its reply immediately or defers it, in which case the
// request counts toward conn.Queue.Open until it finishes.
//
// A connection is proxied (UsesProxy) if its client sees the cluster as a single server, and this
// process forwards its requests to the right nodes. A router is a process that does only that, and
// stores no data.

// Consume executes the complete frames at the start of data and returns the number of bytes
// consumed. It stops early if the session is paused or closing.
func (s *frontEnd) Consume(data []byte) int {
	s.limits.MaxValue = uint32(s.shared.Live.Current().MaxValueBytes)
	n := 0
	for n < len(data) && !s.conn.Paused() && !s.conn.Closing() && !s.conn.PauseIfOutputFull() {
		if !s.handshakeDone {
			size := s.readHello(data[n:])
			if size == 0 {
				break
			}
			n += size
			continue
		}
		if s.MustWait() {
			s.conn.Pause()
			break
		}
		if size := s.runPrefetched(data[n:]); size > 0 || s.conn.Paused() {
			n += size
			continue
		}
		frame, size, err := wire.ParseFrame(data[n:], s.limits.MaxFrame)
		if err != nil {
			s.WriteFinalError(err)
			s.conn.Fail(metrics.ClosedProtocolError, err)
			return len(data)
		}
		if size == 0 || !s.executeFrame(frame) {
			break
		}
		n += size
	}
	return n
}

// MustWait reports whether the session must stop accepting requests until some of its current ones
// finish. This is the case if too many requests are in flight, or if its waiting reads use too much
// memory.
func (s *frontEnd) MustWait() bool {
	return s.conn.Queue.Open > 0 && (s.conn.Queue.Open >= int(s.limits.MaxInFlight) || s.conn.Backend.Full())
}

// executeFrame executes one request. It returns false if CLIENT PAUSE suspended the session
// instead. In that case the caller must leave the frame in the input, so that later requests cannot
// overtake it.
func (s *frontEnd) executeFrame(frame []byte) (executed bool) {
	conn := s.conn
	req := &s.req
	err := req.Decode(frame)
	if err != nil {
		req.Flags = 0 // the flags of a malformed request cannot be trusted
	} else if s.shared.Connections.Pause.Possible() && s.isPaused(req) {
		if err = conn.WaitForUnpause(); err == nil {
			req.Body = nil
			return false
		}
	}
	conn.EndWaitForUnpause()
	if s.repeated != nil {
		s.repeated.shortenDeadline(req)
	}
	// Save the request ID and the other details that are needed to build the reply.
	s.identify(req)
	s.calls = &conn.Meter.Traffic.Native[req.Op]
	// Native replies may overtake each other. EndUnorderedReply, below, reports whether this one is
	// held back until the log is synced.
	start, until := conn.BeginUnorderedReply()
	if err == nil {
		err = s.admitHeader(req)
	}
	if err == nil && req.Op != wire.OpExchange { // exchange reserves its own memory
		err = s.reserveForRequest(req)
	}
	result := finished
	if err == nil {
		result, err = s.serveOp(req)
	}
	if err != nil && s.awaitMemory(frame, err) {
		result = deferred
		err = nil
	}
	if result == finished {
		conn.Meter.Batch.Count(s.calls)
	}
	if err != nil {
		s.writeFailure(&s.id, err)
		if s.id.isFailure(err) {
			s.countFailure()
		}
	}
	if held := conn.EndUnorderedReply(start, until); held {
		conn.Meter.Batch.MarkLate()
	}
	if req.Op.HasCommands() && time.Since(conn.Meter.Batch.Began) > maxBatchTime {
		conn.ResumeAfter(session.RetryDelay)
	}
	req.Body = nil
	return true
}

// maxBatchTime limits how long slow commands can delay the replies to earlier requests that arrived
// in the same input. After this time, the session pauses briefly so that those replies are sent.
// Without them, the client could not tell that its pipeline is making progress.
const maxBatchTime = 100 * time.Millisecond

// admitHeader performs the checks that require only the request header: the deadline, the server's
// readiness and the user's permission to use the operation.
func (s *frontEnd) admitHeader(req *wire.Request) error {
	if s.conn.Spare.Load() && !isForOperators(req.Op) {
		if err := s.conn.AdmitOnSpare(); err != nil {
			return err
		}
	}
	switch {
	case req.Flags&wire.FlagDeadline != 0 && req.DeadlineMs == 0:
		return request.ErrDeadline
	case !s.conn.Ready && req.Op != wire.OpPing && req.Op != wire.OpStats:
		return session.ErrNativeLoading
	// The client connected before the server had loaded its users. UnlessRemoved replaces the
	// "loading" error if this node has been removed from its cluster and will never load them.
	case s.conn.Login.Early:
		return s.shared.UnlessRemoved(s.authorizeDuringStartup(req))
	// Permissions is nil for an unrestricted default user, who does not need to be checked.
	case s.conn.Login.Permissions != nil && !isTop(req):
		return s.authorizeOp(req.Op)
	}
	return nil
}

// isForOperators reports whether op is allowed on a spare connection. The server accepts a few
// spare connections when it has no memory for more clients, so that operators can still inspect and
// administer it.
func isForOperators(op wire.Op) bool {
	return op == wire.OpPing || op == wire.OpStats || op == wire.OpTopology || op == wire.OpAdmin
}

// An outcome says what became of a request, and therefore when it counts as a call.
type outcome uint8

const (
	// finished means that the request has succeeded or failed. It counts immediately.
	finished outcome = iota
	// deferred means that a pending reply has taken over. The request counts when that completes.
	deferred
	// rejected means that the backend did not admit the request's command. As in RESP, the command
	// counts as an error, but not as a call.
	rejected
)

// serveOp dispatches a request to the handler for its operation. If the handler returns an error,
// the caller writes the error reply.
func (s *frontEnd) serveOp(req *wire.Request) (outcome, error) {
	s.auditOp(req)
	switch req.Op {
	case wire.OpGet, wire.OpPut, wire.OpDelete, wire.OpIncrement, wire.OpExpire, wire.OpPersist:
		return s.serveKey(req)
	case wire.OpGetBatch, wire.OpWriteBatch:
		return s.serveBatch(req)
	case wire.OpCommand:
		return s.serveCommand(req)
	case wire.OpScan, wire.OpCount, wire.OpWatch, wire.OpHistory, wire.OpMemory:
		return s.serveQuery(req)
	case wire.OpFlush:
		s.conn.Login.RecordFlush(req.Op.String())
		return s.serveQuery(req)
	case wire.OpPing:
		return s.servePing(req), nil
	case wire.OpStats:
		if req.OpFlags&wire.StatsOfNodes != 0 && s.conn.Ready && !s.conn.Login.Early && s.conn.UsesProxy() {
			return s.serveQuery(req)
		}
		return finished, serveStats(s, req)
	case wire.OpTopology:
		return finished, serveTopology(s, req)
	case wire.OpPublish:
		return s.publish(req)
	}
	if s.conn.UsesProxy() && !servedByProxy(req) {
		return finished, errNodeOnly
	}
	switch req.Op {
	case wire.OpSnapshot:
		return serveSnapshot(s, req)
	case wire.OpBackup:
		return serveBackup(s, req)
	case wire.OpAdmin:
		return serveAdmin(s, req)
	case wire.OpRouter:
		return serveRouter(s, req)
	case wire.OpExchange:
		return s.exchange(req)
	case wire.OpForward:
		return s.serveForward(req)
	}
	return finished, wire.ErrUnknownOp
}

// errNodeOnly rejects snapshot, backup and admin requests on proxied connections, which present the
// cluster as a single server. The value is shared and must not be modified.
var errNodeOnly = wire.NewError(wire.Unsupported,
	"this operation is not available through a router or a Unix socket; connect to a node's addr instead")

// async runs work on a new goroutine and defers the reply to the current request until it returns.
// work appends the reply body to w.
func (s *frontEnd) async(work func(ctx context.Context, w *resp.Writer) error) *session.PendingReply {
	w := s.conn.InBackground(work)
	*frameIDOf(w) = s.id
	w.Counts = s.calls
	return w
}

// prefetched holds a group of pipelined operations whose keys are loaded into the CPU cache
// together, before any of them is executed.
type prefetched struct {
	ops  [request.PrefetchCommands]request.Op
	ends [request.PrefetchCommands]int // input offset at which each op's frame ends
}

var prefetchPool = sync.Pool{New: func() any { return new(prefetched) }}

// runPrefetched prefetches the keys of the first few frames in data and then executes those frames.
// It returns the number of bytes consumed. It does nothing and returns 0 unless data holds at least
// two complete frames.
func (s *frontEnd) runPrefetched(data []byte) (consumed int) {
	if !s.conn.Backend.WantsPrefetch() {
		return 0
	}
	group := prefetchPool.Get().(*prefetched)
	defer prefetchPool.Put(group)
	var frames [request.PrefetchCommands][]byte
	n := 0
	for off := 0; n < len(frames) && off < len(data); n++ {
		frame, size, err := wire.ParseFrame(data[off:], s.limits.MaxFrame)
		if err != nil || size == 0 {
			break
		}
		off += size
		frames[n] = frame
		group.ends[n] = off
		s.decodeForPrefetch(&group.ops[n], frame)
	}
	if n < 2 {
		return 0
	}
	s.conn.Backend.Prefetch(nil, group.ops[:n])
	for i := range n {
		if s.conn.Paused() || s.conn.Closing() || s.MustWait() || s.conn.PauseIfOutputFull() {
			break
		}
		s.prefetched = nil
		if group.ops[i].Body != nil {
			s.prefetched = group.ops[i : i+1]
		}
		if !s.executeFrame(frames[i]) {
			break
		}
		consumed = group.ends[i]
	}
	s.prefetched = nil
	return consumed
}

// decodeForPrefetch decodes a single-key operation into op. For a COMMAND, it sets op to a GET or PUT of
// the first argument, which is usually the key. Only a valid single-key operation has an op.Body.
func (s *frontEnd) decodeForPrefetch(op *request.Op, frame []byte) {
	var req wire.Request
	valid := req.Decode(frame) == nil
	if valid && decodeOp(op, req.Op, req.OpFlags, req.Body, &s.limits) == nil {
		return
	}
	*op = request.Op{}
	var args wire.CommandArgs
	if valid && req.Op == wire.OpCommand && args.Decode(req.Body) == nil {
		op.Code = wire.OpGet
		if req.Writes() {
			op.Code = wire.OpPut
		}
		_, _, _ = args.Next() // the name
		if key, _, _ := args.Next(); wire.CheckKey(key, &s.limits) == nil {
			op.Key = key
		}
	}
}

// servePing echoes the request body. If a bulk job may be delaying requests on this node, the reply
// also tells proxies how much longer than usual to wait. A PING with a session acknowledges that
// session's replies.
func (s *frontEnd) servePing(req *wire.Request) outcome {
	if req.Flags&wire.FlagSession != 0 && s.conn.Ready && !s.conn.Login.Early {
		if s.conn.UsesProxy() {
			s.forwardAcknowledgment(req)
			return deferred
		}
		if s.shared.HasNode() {
			s.shared.Local.Memory.Acknowledge(req.Session, req.Acknowledged)
		}
	}
	var head wire.Response
	if s.conn.Ready && s.shared.Engine != nil {
		head.RetryAfterMs = uint32(s.shared.Engine.BulkWait().Milliseconds())
	}
	if head.RetryAfterMs > 0 {
		head.Flags = wire.ReplyRetryAfter
	}
	start := len(s.out.Buf)
	s.out.Buf = append(s.out.Buf, req.Body...)
	s.finishFrame(&s.id, &head, start)
	return finished
}

// forwardAcknowledgment sends a PING with a session to all nodes, because the proxy does not know
// which of them have stored the session's replies.
func (s *frontEnd) forwardAcknowledgment(req *wire.Request) {
	ping := *req
	ping.Body = nil
	body := bytes.Clone(req.Body)
	s.async(func(ctx context.Context, w *resp.Writer) error {
		_, _ = s.shared.Cluster.ForwardToAll(ctx, &ping) // at worst, the replies are stored for longer
		w.Raw(body)
		return nil
	})
}
