package native

import (
	"context"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// Consume executes the complete frames in data and returns their size.
func (s *frontEnd) Consume(data []byte) int {
	n := 0
	for n < len(data) && !s.conn.Paused && !s.conn.Closing && !s.conn.PauseIfOutputFull() {
		if !s.handshakeDone {
			took := s.readHello(data[n:])
			if took == 0 {
				break
			}
			n += took
			continue
		}
		if s.MustWait() {
			s.conn.Paused = true
			break
		}
		if took := s.runPrefetched(data[n:]); took > 0 || s.conn.Paused {
			n += took
			continue
		}
		frame, took, err := wire.ParseFrame(data[n:], s.limits.MaxFrame)
		if err != nil {
			s.WriteFinalError(err)
			s.conn.Fail(metrics.ClosedProtocolError, err)
			return len(data)
		}
		if took == 0 || !s.executeFrame(frame) {
			break
		}
		n += took
	}
	return n
}

// MustWait reports whether the client has too many requests in progress, or its waiting reads use too
// much memory.
func (s *frontEnd) MustWait() bool {
	return s.conn.Queue.Open > 0 && (s.conn.Queue.Open >= int(s.limits.MaxInFlight) || s.conn.Backend.Full())
}

// executeFrame executes one request. It returns false if CLIENT PAUSE has suspended the session instead. The frame
// must then stay in the input, so that later requests cannot overtake it.
func (s *frontEnd) executeFrame(frame []byte) (executed bool) {
	conn := s.conn
	req := &s.req
	err := req.Decode(frame)
	if err != nil {
		req.Flags = 0 // the request could not be decoded, so its flags are unknown
	} else if s.shared.Pause.Possible() && s.isPaused(req) {
		if err = conn.WaitForUnpause(); err == nil {
			req.Body = nil
			return false
		}
	}
	conn.EndWaitForUnpause()
	s.id = s.identify(req)
	s.calls = &conn.Meter.Traffic.Native[req.Op]
	pending := conn.Queue.Open
	start, until := conn.BeginUnorderedReply()
	if err == nil {
		err = s.admitHeader(req)
	}
	if err == nil {
		err = s.reserveForRequest(req)
	}
	if err == nil {
		err = s.serveOp(req)
	}
	if conn.Queue.Open == pending {
		conn.Meter.Batch.Count(s.calls) // otherwise emit counts it
	}
	if err != nil {
		s.writeFailure(&s.id, err)
		s.countFailure()
	}
	if waits := conn.EndUnorderedReply(start, until); waits {
		conn.Meter.Batch.MarkLate()
	}
	if req.Op == wire.OpCommand && time.Since(conn.Meter.Batch.Began) > maxBatchTime {
		conn.ResumeAfter(session.RetryDelay)
	}
	req.Body = nil
	return true
}

// maxBatchTime is how long slow commands may keep the earlier replies of their batch from being sent. The
// client needs these replies to see that its pipeline makes progress.
const maxBatchTime = 100 * time.Millisecond

// admitHeader checks the header of a request before its body is decoded.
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
	case s.conn.Login.Early:
		return s.shared.UnlessRemoved(s.authorizeGuest(req))
	case s.conn.Login.Rights != nil:
		return s.authorizeOp(req.Op)
	}
	return nil
}

// isForOperators reports whether a spare connection may use an operation.
func isForOperators(op wire.Op) bool {
	return op == wire.OpPing || op == wire.OpStats || op == wire.OpTopology || op == wire.OpAdmin
}

func (s *frontEnd) serveOp(req *wire.Request) error {
	if s.shared.HotKeySampler.Sampling() && s.conn.Meter.OfClient() {
		s.shared.HotKeySampler.NoteRequest(req, s.conn.Now)
	}
	s.auditOp(req)
	switch req.Op {
	case wire.OpGet, wire.OpPut, wire.OpDelete, wire.OpIncrement, wire.OpExpire, wire.OpPersist:
		return s.serveKey(req)
	case wire.OpGetBatch, wire.OpWriteBatch:
		return s.serveBatch(req)
	case wire.OpCommand:
		return s.serveCommand(req)
	case wire.OpScan, wire.OpCount, wire.OpFlush, wire.OpWatch, wire.OpHistory, wire.OpMemory:
		return s.serveQuery(req)
	case wire.OpPing:
		s.servePing(req)
		return nil
	case wire.OpStats:
		if req.OpFlags&wire.StatsOfNodes != 0 && s.conn.Ready && !s.conn.Login.Early && s.conn.UsesProxy() {
			return s.serveQuery(req)
		}
		return serveStats(s, req)
	case wire.OpTopology:
		return serveTopology(s, req)
	case wire.OpPublish:
		return s.publish(req)
	}
	if s.conn.UsesProxy() && !servedByProxy(req) {
		return errAskANode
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
	}
	return wire.ErrUnknownOp
}

// errAskANode refuses snapshots, backups and administration to a client that sees one server. Never change it.
var errAskANode = wire.NewError(wire.Unsupported,
	"a router or a Unix socket does not serve this operation: connect to the addr of a node instead")

// async answers the current request on a new goroutine. work appends the body of the reply.
func (s *frontEnd) async(work func(ctx context.Context, w *resp.Writer) error) *session.PendingReply {
	w := s.conn.InBackground(work)
	*frameIDOf(w) = s.id
	w.Counts = s.calls
	return w
}

// prefetched holds the ops whose keys are prefetched together.
type prefetched struct {
	ops  [request.PrefetchCommands]request.Op
	ends [request.PrefetchCommands]int // of each in the input
}

var prefetchPool = sync.Pool{New: func() any { return new(prefetched) }}

// runPrefetched prefetches the keys of the first frames in data, and executes these. It returns how many
// bytes they had, or 0 if there are not at least two complete frames.
func (s *frontEnd) runPrefetched(data []byte) (took int) {
	if !s.conn.Backend.WantsPrefetch() {
		return 0
	}
	a := prefetchPool.Get().(*prefetched)
	defer prefetchPool.Put(a)
	var frames [request.PrefetchCommands][]byte
	n := 0
	for off := 0; n < len(frames) && off < len(data); n++ {
		frame, size, err := wire.ParseFrame(data[off:], s.limits.MaxFrame)
		if err != nil || size == 0 {
			break
		}
		off += size
		frames[n] = frame
		a.ends[n] = off
		s.decodeForPrefetch(&a.ops[n], frame)
	}
	if n < 2 {
		return 0
	}
	s.conn.Backend.Prefetch(nil, a.ops[:n])
	for i := range n {
		if s.conn.Paused || s.conn.Closing || s.MustWait() || s.conn.PauseIfOutputFull() {
			break
		}
		s.conn.Hint = a.ops[i].Hint
		if !s.executeFrame(frames[i]) {
			break
		}
		took = a.ends[i]
	}
	s.conn.Hint = request.Hint{}
	return took
}

// decodeForPrefetch decodes a GET or PUT for prefetching. For any other request, op has no code.
func (s *frontEnd) decodeForPrefetch(op *request.Op, frame []byte) {
	var req wire.Request
	isGetOrPut := req.Decode(frame) == nil && (req.Op == wire.OpGet || req.Op == wire.OpPut)
	if !isGetOrPut || decodeOp(op, req.Op, req.OpFlags, req.Body, s.limits) != nil {
		*op = request.Op{}
	}
}

// servePing echoes the body, and tells proxies of a bulk job.
func (s *frontEnd) servePing(req *wire.Request) {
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
}
