package server

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// nativeSession is the part of a session that parses and executes native requests. It writes their replies to
// the output of its session.
type nativeSession struct {
	*Session
	greeted    bool // the handshake is complete
	readsSlots bool // the client has wire.FeatureSlots
	req        wire.Request
	put        wire.PutBody
	inline     nativeInline
	began      time.Time
	// spareBatch is kept for the next WRITEBATCH.
	spareBatch *writeBatch
	backups    int           // BACKUP requests in progress
	waited     time.Duration // time that the present read has waited for permission
	readsWait  bool          // the last read had to wait for permission, so the next ones probably have to
	partAt     partIndex     // buffer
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
	return s.queue.open >= int(s.srv.limits.MaxInFlight) || s.reads.bytes >= maxReadBytes || s.forwards != nil && !s.forwards.roomToForward()
}

// lastWords sends the client the reason before the connection is closed. This reply has no request.
func (s *nativeSession) lastWords(err error) {
	status, text := statusOf(err)
	s.w.Buf = wire.AppendErrorReply(s.w.Buf, 0, status, 0, text)
	s.fail(metrics.ClosedProtocolError, err)
}

// executeFrame executes one request.
func (s *nativeSession) executeFrame(frame []byte) {
	req := &s.req
	err := req.Decode(frame)
	if err != nil {
		req.Flags = 0 // the request could not be decoded, so its flags are unknown
	} else if req.Flags&wire.FlagEpoch != 0 {
		s.compareEpochs(req)
	}
	st, waits := &s.counts.Native[req.Op], s.queue.open
	start, until := s.apart()
	if err == nil {
		err = s.admitRequest(req)
	}
	if err == nil {
		err = s.makeRoomForRequest(req)
	}
	if err == nil {
		err = s.serveOp(req)
	}
	if s.queue.open == waits {
		s.batch.Count(st) // otherwise emit counts it
	}
	if err != nil {
		s.batch.Fail(st)
		s.w.Buf = appendFailure(s.w.Buf, req, err)
	}
	if waits := s.join(start, until); waits {
		s.batch.MarkLate()
	}
	req.Body = nil
}

// Errors of requests. They are shared, so never change them.
var (
	errDeadline     = &wire.Error{Status: wire.Timeout, Text: "the deadline had passed before the request was executed"}
	errNotReady     = &wire.Error{Status: wire.Loading, Text: "the node is loading its data"}
	errUserGone     = &wire.Error{Status: wire.Unauthenticated, Text: "the user was removed; connect again"}
	errNotDurable   = &wire.Error{Status: wire.Unsupported, Text: "an in-memory node cannot provide the requested durability"}
	errPeersPolicy  = &wire.Error{Status: wire.Unsupported, Text: "in a cluster, a write cannot request more durability than the fsync setting provides"}
	errMayNot       = &wire.Error{Status: wire.PermissionDenied, Text: "the user's role does not allow this operation"}
	errKeyForbidden = &wire.Error{Status: wire.PermissionDenied, Text: "the key is outside the user's prefixes"}
	errMemoryLimit  = &wire.Error{Status: wire.MemoryLimit, Text: "the memory limit is reached; delete entries or raise memory-limit"}
)

// admitRequest checks the header of a request before its body is decoded.
func (s *nativeSession) admitRequest(req *wire.Request) error {
	if req.Flags&wire.FlagDeadline != 0 && req.DeadlineMs == 0 {
		return errDeadline
	}
	if !s.ready && req.Op != wire.OpPing && req.Op != wire.OpStats {
		return errNotReady
	}
	if s.forwards == nil && s.wantsSync(req) {
		switch {
		case !s.srv.local.Persistent():
			return errNotDurable
		case s.clustered:
			return errPeersPolicy
		}
	}
	if s.forwards == nil && req.Flags&wire.FlagSession != 0 {
		if err := s.judgeSession(req); err != nil {
			return err
		}
	}
	if !s.login.required {
		return nil
	}
	return s.permitOp(req.Op)
}

func (s *nativeSession) serveOp(req *wire.Request) error {
	if s.srv.hot.Sampling() {
		s.srv.hot.NoteRequest(req, s.now)
	}
	s.auditOp(req)
	if s.forwards != nil && req.Op != wire.OpPing && req.Op != wire.OpStats && req.Op != wire.OpTopology {
		return s.forwards.request(req)
	}
	switch req.Op {
	case wire.OpGet, wire.OpGetBatch, wire.OpScan:
		return s.read(req)
	case wire.OpPut, wire.OpDelete, wire.OpIncrement, wire.OpExpire, wire.OpPersist:
		return s.write(req)
	case wire.OpWriteBatch:
		return s.writeBatch(req)
	case wire.OpCount:
		return s.count(req)
	case wire.OpWatch:
		return s.watch(req)
	case wire.OpPing:
		s.reply(req, wire.OK, 0, req.Body)
		return nil
	case wire.OpStats:
		return nativeStats(s, req)
	case wire.OpTopology:
		return nativeTopology(s, req)
	case wire.OpSnapshot:
		return nativeSnapshot(s, req)
	case wire.OpFlush:
		return nativeFlush(s, req)
	case wire.OpBackup:
		return nativeBackup(s, req)
	case wire.OpCommand:
		return s.command(req)
	case wire.OpAdmin:
		return nativeAdmin(s, req)
	case wire.OpPublish:
		return s.publish(req)
	}
	return wire.ErrUnknownOp
}

// async runs work on its own goroutine. then is called on the session's goroutine, before the reply
// in w.reply is sent.
func (s *nativeSession) async(work func(ctx context.Context, w *wait), then func()) {
	w := s.newWait()
	w.asyncFn = then
	if s.greeted {
		w.native.req = s.req
		w.native.req.Body = nil
	}
	s.srv.background.Add(1)
	go func() {
		defer s.srv.background.Done()
		work(s.srv.ctx, w)
		w.Done()
	}()
}

// wantsSync reports whether a write needs a stricter durability than the node's fsync policy. Then it is
// applied at once, and its reply waits for the disk.
func (s *nativeSession) wantsSync(req *wire.Request) bool {
	return req.Flags&wire.FlagDurability != 0 && req.Durability != wire.DurabilityDefault && req.Durability < s.srv.durability
}

// waitFor is newWait for a native request.
func (s *nativeSession) waitFor(req *wire.Request) *wait {
	w := s.newWait()
	w.native = nativeWait{req: *req}
	w.native.req.Body = nil
	return w
}

// runFramesAhead is runAhead for the native protocol.
func (s *nativeSession) runFramesAhead(data []byte) (took int) {
	if !s.muchData() || !s.ready {
		return 0
	}
	var frames [aheadCommands][]byte
	var ends [aheadCommands]int
	var places [aheadCommands]place
	n := 0
	for off := 0; n < aheadCommands && off < len(data); n++ {
		frame, k, err := wire.ParseFrame(data[off:], s.srv.limits.MaxFrame)
		if err != nil || k == 0 {
			break
		}
		off += k
		frames[n], ends[n], places[n] = frame, off, s.placeOfFrame(frame)
	}
	if n < 2 {
		return 0
	}
	if !s.readsWait { // otherwise the memory would leave the cache again before the reads have permission
		fetch(places[:n])
	}
	for i := range n {
		if s.parked || s.closing || s.native.tooManyWait() || s.crowded() {
			break
		}
		s.place = places[i]
		s.executeFrame(frames[i])
		s.place = place{}
		took = ends[i]
	}
	return took
}

// placeOfFrame returns the location of the key of a GET or PUT, and an empty place for other requests.
func (s *nativeSession) placeOfFrame(frame []byte) place {
	var req wire.Request
	if req.Decode(frame) != nil {
		return place{}
	}
	switch {
	case req.Op == wire.OpGet:
		return s.placeOf(req.Body)
	case req.Op == wire.OpPut && !s.clustered:
		var put wire.PutBody
		if put.Decode(req.OpFlags, req.Body, &s.srv.limits) == nil {
			return s.placeOf(put.Key)
		}
	}
	return place{}
}
