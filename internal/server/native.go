package server

import (
	"context"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// nativeSession is the part of a session that parses and executes native requests. It writes their replies to
// the output of its session.
type nativeSession struct {
	*Session
	greeted    bool // the handshake is complete
	readsSlots bool // the client has wire.FeatureSlots
	backups    int  // BACKUP requests in progress

	// Of the present request.
	req   wire.Request
	id    frameID
	calls *metrics.Calls
	op    [1]request.Op
}

// consume executes the complete frames in data and returns their size.
func (s *nativeSession) consume(data []byte) int {
	n := 0
	for n < len(data) && !s.parked && !s.closing && !s.crowded() {
		if !s.greeted {
			took := s.greet(data[n:])
			if took == 0 {
				break
			}
			n += took
			continue
		}
		if s.native.tooManyWait() {
			s.parked = true
			break
		}
		if took := s.runFramesAhead(data[n:]); took > 0 {
			n += took
			continue
		}
		frame, took, err := wire.ParseFrame(data[n:], s.srv.limits.MaxFrame)
		if err != nil {
			s.lastWords(err)
			return len(data)
		}
		if took == 0 {
			break
		}
		n += took
		s.executeFrame(frame)
	}
	return n
}

// tooManyWait reports whether the client has too many requests in progress, or its waiting reads use too
// much memory.
func (s *nativeSession) tooManyWait() bool {
	return s.queue.open > 0 && (s.queue.open >= int(s.srv.limits.MaxInFlight) || s.backend.Full())
}

// lastWords sends the client the reason before the connection is closed. This reply has no request.
func (s *nativeSession) lastWords(err error) {
	status, text := request.StatusOf(err)
	s.w.Buf = wire.AppendErrorReply(s.w.Buf, 0, status, 0, text)
	s.fail(metrics.ClosedProtocolError, err)
}

// executeFrame executes one request.
func (s *nativeSession) executeFrame(frame []byte) {
	req := &s.req
	err := req.Decode(frame)
	if err != nil {
		req.Flags = 0 // the request could not be decoded, so its flags are unknown
	}
	s.id = s.identify(req)
	s.calls = &s.counts.Native[req.Op]
	pending := s.queue.open
	start, until := s.beginUnorderedReply()
	if err == nil {
		err = s.admitHeader(req)
	}
	if err == nil {
		err = s.makeRoomForRequest(req)
	}
	if err == nil {
		err = s.serveOp(req)
	}
	if s.queue.open == pending {
		s.batch.Count(s.calls) // otherwise emit counts it
	}
	if err != nil {
		s.batch.Fail(s.calls)
		s.writeFailure(&s.id, err)
	}
	if waits := s.endUnorderedReply(start, until); waits {
		s.batch.MarkLate()
	}
	req.Body = nil
}

// Errors of requests. They are shared, so never change them.
var (
	errNotReady = &wire.Error{Status: wire.Loading, Text: "the node is loading its data"}
	errMayNot   = &wire.Error{Status: wire.PermissionDenied, Text: "the user's role does not allow this operation"}
)

// admitHeader checks the header of a request before its body is decoded.
func (s *nativeSession) admitHeader(req *wire.Request) error {
	switch {
	case req.Flags&wire.FlagDeadline != 0 && req.DeadlineMs == 0:
		return request.ErrDeadline
	case !s.ready && req.Op != wire.OpPing && req.Op != wire.OpStats:
		return errNotReady
	case s.login.required:
		return s.permitOp(req.Op)
	}
	return nil
}

func (s *nativeSession) serveOp(req *wire.Request) error {
	if s.srv.hot.Sampling() {
		s.srv.hot.NoteRequest(req, s.now)
	}
	s.auditOp(req)
	switch req.Op {
	case wire.OpGet, wire.OpPut, wire.OpDelete, wire.OpIncrement, wire.OpExpire, wire.OpPersist:
		return s.serveKey(req)
	case wire.OpGetBatch, wire.OpWriteBatch:
		return s.serveBatch(req)
	case wire.OpCommand:
		return s.serveCommand(req)
	case wire.OpScan, wire.OpCount, wire.OpFlush, wire.OpWatch:
		return s.submit(s.newRequest(request.FrameOnly, req))
	case wire.OpPing:
		s.writeReply(req.Body)
		return nil
	case wire.OpStats:
		return nativeStats(s, req)
	case wire.OpTopology:
		return nativeTopology(s, req)
	case wire.OpPublish:
		return s.publish(req)
	}
	if s.usesProxy() {
		return s.srv.errAskANode()
	}
	switch req.Op {
	case wire.OpSnapshot:
		return nativeSnapshot(s, req)
	case wire.OpBackup:
		return nativeBackup(s, req)
	case wire.OpAdmin:
		return nativeAdmin(s, req)
	}
	return wire.ErrUnknownOp
}

// errAskANode refuses operations on a single node. At a proxy port, it names the data port of the same node.
func (s *Server) errAskANode() error {
	text := "this operation is about a single node: connect to that node, not to the router"
	if s.hasNode() {
		text = fmt.Sprintf("this operation is about a single node: connect to the node's data port %d, not to its proxy port", s.addr.Port())
	}
	return &wire.Error{Status: wire.Unsupported, Text: text}
}

// async answers the present request on a goroutine of its own. work appends the body of the reply.
func (s *nativeSession) async(work func(ctx context.Context, w *resp.Writer) error) *wait {
	w := s.inBackground(work)
	w.frame = s.id
	w.counts = s.calls
	return w
}

// runFramesAhead is runAhead for the native protocol.
func (s *nativeSession) runFramesAhead(data []byte) (took int) {
	if !s.ready || !s.backend.WantsPrefetch() {
		return 0
	}
	a := aheadPool.Get().(*ahead)
	defer aheadPool.Put(a)
	var frames [request.PrefetchCommands][]byte
	n := 0
	for off := 0; n < len(frames) && off < len(data); n++ {
		frame, size, err := wire.ParseFrame(data[off:], s.srv.limits.MaxFrame)
		if err != nil || size == 0 {
			break
		}
		off += size
		frames[n], a.ends[n] = frame, off
		s.decodeAhead(&a.ops[n], frame)
	}
	if n < 2 {
		return 0
	}
	s.backend.Prefetch(nil, a.ops[:n])
	for i := range n {
		if s.parked || s.closing || s.tooManyWait() || s.crowded() {
			break
		}
		s.hint = a.ops[i].Hint
		s.executeFrame(frames[i])
		took = a.ends[i]
	}
	s.hint = request.Hint{}
	return took
}

// decodeAhead decodes a GET or PUT for prefetching. For any other request, op has no code.
func (s *nativeSession) decodeAhead(op *request.Op, frame []byte) {
	var req wire.Request
	if req.Decode(frame) != nil || req.Op != wire.OpGet && req.Op != wire.OpPut ||
		decodeOp(op, req.Op, req.OpFlags, req.Body, &s.srv.limits) != nil {
		*op = request.Op{}
	}
}
