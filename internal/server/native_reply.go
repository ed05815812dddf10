package server

import (
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// receiptFlags are the flags with which a client requests additional information in the reply.
const receiptFlags = wire.FlagReceipt | wire.FlagTiming | wire.FlagEpoch | wire.FlagConsistency

// head returns the reply header for req, with the information that its flags request. seal adds the data of
// the partition.
func (s *nativeSession) head(req *wire.Request, status wire.Status, version uint64) wire.Response {
	r := wire.Response{ID: req.ID, Status: status, Version: version, Epoch: newerEpoch(req)}
	if version > 0 {
		r.Flags |= wire.ReplyVersion
	}
	if req.Flags&wire.FlagReceipt != 0 {
		r.Flags |= wire.ReplyReceipt
		r.Consistency, r.Acks, r.Durability = wire.Linearizable, wire.AcksQuorum, s.srv.durability
		if req.Writes() && s.wantsSync(req) {
			r.Durability = wire.DurabilityAlways
		}
	}
	if req.Flags&wire.FlagTiming != 0 {
		r.Flags |= wire.ReplyTiming
	}
	if r.Epoch > 0 {
		r.Flags |= wire.ReplyEpoch
	}
	if sealed(req) {
		r.Flags |= wire.ReplyIndex
	}
	return r
}

// begin appends the header of a reply. The caller appends the body and calls wire.FinishFrame.
func (s *nativeSession) begin(dst []byte, req *wire.Request, status wire.Status, version uint64) []byte {
	if req.Flags&receiptFlags == 0 {
		return wire.BeginReply(dst, req.ID, status, version)
	}
	r := s.head(req, status, version)
	s.time(&r)
	return r.AppendHeader(dst)
}

// time adds how long the session has worked on the request.
func (s *nativeSession) time(r *wire.Response) {
	if r.Flags&wire.ReplyTiming != 0 && !s.began.IsZero() {
		r.ApplyNs, r.SyncNs = uint64(time.Since(s.began)), uint64(s.waited)
	}
}

func (s *nativeSession) startTiming(req *wire.Request) {
	if req.Flags&wire.FlagTiming != 0 {
		s.began = time.Now()
	}
}

// sealed reports whether the reply to req needs data of the partition.
func sealed(req *wire.Request) bool {
	asked := req.Flags&wire.FlagReceipt != 0 || req.Flags&wire.FlagConsistency != 0 && req.Consistency == wire.SessionReads
	return asked && (req.Op < wire.OpPing || req.Op == wire.OpCommand)
}

// seal completes the header of the reply that starts at start in dst. It adds the partition's term and the
// log index that the reply includes. p is nil if there were several partitions. Call seal after the read
// and without locks, so that the index includes everything that was read. A client can use it as the token
// of its session.
func (s *nativeSession) seal(dst []byte, start int, r *wire.Response, req *wire.Request, p *node.Partition, level wire.Consistency) {
	if !sealed(req) {
		return
	}
	if p != nil {
		r.Term, r.Index = s.srv.node.Term(p), max(s.srv.node.Applied(p), r.Version)
		s.depend(p.Latest()) // after a power cut, this index could name another write
	}
	r.Consistency = level
	r.AppendHeader(dst[start:start]) // same length as before, because the flags are the same
	wire.FinishFrame(dst, start)
}

// sealOutput calls seal for the last reply in the session's output.
func (s *nativeSession) sealOutput(start int, req *wire.Request, status wire.Status, version uint64, p *node.Partition, level wire.Consistency) {
	if sealed(req) {
		r := s.head(req, status, version)
		s.time(&r)
		s.seal(s.w.Buf, start, &r, req, p, level)
	}
}

// showReply completes the reply to a read, which starts at start in the output. If the read is no longer
// valid, it replaces the reply with an error.
func (s *nativeSession) showReply(start int, req *wire.Request, status wire.Status, version uint64, p *node.Partition, w *wait) error {
	level := wire.Linearizable
	if w != nil {
		if err := s.reads.endReads(w); err != nil {
			s.w.Buf = s.w.Buf[:start]
			return err
		}
		p, level = s.reads.readPlace(w)
	}
	s.sealOutput(start, req, status, version, p, level)
	return nil
}

// reply appends a complete reply to the output.
func (s *nativeSession) reply(req *wire.Request, status wire.Status, version uint64, body []byte) {
	start := len(s.w.Buf)
	s.w.Buf = append(s.begin(s.w.Buf, req, status, version), body...)
	wire.FinishFrame(s.w.Buf, start)
}

// compareEpochs compares the topology epoch in a request with the server's epoch. If the client's topology
// is outdated, the request keeps its flag and gets the server's epoch. Otherwise the flag is removed,
// because there is no news for the client.
func (s *nativeSession) compareEpochs(req *wire.Request) {
	if epoch := s.srv.epoch.Load(); req.Epoch < epoch && s.proxy == nil {
		req.Epoch = epoch
	} else {
		req.Flags &^= wire.FlagEpoch
	}
}

// newerEpoch returns the server's epoch for the reply, or 0 if the client's topology is up to date. Call
// compareEpochs first.
func newerEpoch(req *wire.Request) uint64 {
	if req.Flags&wire.FlagEpoch == 0 {
		return 0
	}
	return req.Epoch
}

// busyRetryMs is the suggested retry delay in a BUSY reply. By then, the log has written much of its queue.
const busyRetryMs = 5

func appendFailure(dst []byte, req *wire.Request, err error) []byte {
	status, text := statusOf(err)
	var retry uint32
	switch status {
	case wire.NotLeader:
		var elsewhere *node.NotLeaderError
		errors.As(err, &elsewhere)
		return wire.AppendNotLeader(dst, req.ID, elsewhere.Addr, newerEpoch(req), text)
	case wire.Busy:
		if !errors.Is(err, errNoReplyRoom) { // by this, a client knows that it waits for room
			retry = busyRetryMs
		}
	}
	return wire.AppendErrorReply(dst, req.ID, status, retry, text)
}

// nativeResult collects the data for the reply to a write.
type nativeResult struct {
	p       *node.Partition // the partition, if there is only one
	command commandReply
	taken   bool // a result has arrived
	status  wire.Status
	version uint64
}

// take encodes a result after the reply header that begin appends to dst. If the command combines several
// results, take only collects them, and finish creates the reply. Other writes have one result. (There can
// be more if a client repeats a sequence number with a different request.)
func (n *nativeResult) take(dst []byte, req *wire.Request, r *command.Result, begin func(dst []byte) []byte) []byte {
	if n.command.merges() {
		n.command.add(r)
		return dst
	}
	if n.taken {
		return dst
	}
	n.taken = true
	if restores(req.Op, req.OpFlags) {
		put := ofRestore(*r)
		r = &put
	}
	start := len(dst)
	n.status, n.version = n.command.status(r), r.Version
	dst = begin(dst)
	if n.command.spec != nil && n.status == wire.OK {
		dst = n.command.append(dst, r)
	} else {
		dst = appendResultBody(dst, req.Op, req.OpFlags, r)
	}
	wire.FinishFrame(dst, start)
	return dst
}

// finish creates the reply of a command that combines its results.
func (n *nativeResult) finish(dst []byte, begin func(dst []byte) []byte) []byte {
	start := len(dst)
	n.status = n.command.unexecuted
	if exec := n.command.exec; exec != nil && n.status == wire.OK && !exec.complete() {
		n.status = wire.UnknownOutcome
	}
	dst = begin(dst)
	if n.status == wire.OK {
		dst = n.command.append(dst, nil)
	} else {
		dst = append(dst, n.status.Description()...)
	}
	wire.FinishFrame(dst, start)
	return dst
}

func appendResultBody(dst []byte, op wire.Op, opFlags uint8, r *command.Result) []byte {
	switch {
	case r.Status > wire.VersionMismatch:
		return append(dst, r.Status.Description()...)
	case op == wire.OpIncrement:
		return wire.AppendInt(dst, r.Int)
	case (op == wire.OpPut || op == wire.OpDelete) && opFlags&wire.WriteReturnOld != 0:
		return wire.AppendOld(dst, r.Kind == command.ResultBytes, r.Bytes)
	}
	return dst
}

// nativeInline encodes results that arrive before Submit returns.
type nativeInline struct {
	nativeResult
	s     *nativeSession
	start int // start of the reply in the output
}

func (n *nativeInline) begin(dst []byte) []byte {
	return n.s.begin(dst, &n.s.req, n.status, n.version)
}

// Result is called by the node during Submit.
func (n *nativeInline) Result(_ int, r *command.Result) {
	n.start = len(n.s.w.Buf)
	n.s.w.Buf = n.take(n.s.w.Buf, &n.s.req, r, n.begin)
}

// finish completes the reply after Submit has returned.
func (n *nativeInline) finish() {
	s := n.s
	if n.command.merges() {
		n.start = len(s.w.Buf)
		s.w.Buf = n.nativeResult.finish(s.w.Buf, n.begin)
	}
	s.sealOutput(n.start, &s.req, n.status, n.version, n.p, wire.Linearizable)
}

// Later returns false, because the result is written directly into the session's output.
func (n *nativeInline) Later() bool { return false }

// Done is never called.
func (n *nativeInline) Done() {}

// Failed is never called.
func (n *nativeInline) Failed(error) {}

// nativeWait holds the data for the reply of a waiting native request.
type nativeWait struct {
	leaderOnly bool // only the leader has acknowledged the write
	nativeResult
	req   wire.Request // without the body
	batch *writeBatch  // for a WRITEBATCH
	// dropped is set if the reply was too large and is an error now.
	dropped bool
	// atOnce: see wait.Later.
	atOnce bool
}

// result encodes the result of a write that had to wait. The node calls it.
func (n *nativeWait) result(w *wait, _ int, r *command.Result) {
	w.reply.Buf = n.take(w.reply.Buf, &n.req, r, w.begin)
	w.failed = n.status > wire.VersionMismatch
}

// LeaderAcks reports whether only the leader must acknowledge the write.
func (w *wait) LeaderAcks() bool {
	req := &w.native.req
	return w.s.proto == metrics.ProtocolNative && req.Flags&wire.FlagDurability != 0 && req.Acks == wire.AcksLeader
}

// AckedByLeader records that only the leader has acknowledged the write.
func (w *wait) AckedByLeader() { w.native.leaderOnly = true }

// errNoResult is the reply if the node reports a write as done without a result. Never change it.
var errNoResult = &wire.Error{Status: wire.Internal, Text: "the write has no result"}

// begin appends the header of the reply.
func (w *wait) begin(dst []byte) []byte {
	head := w.head()
	return head.AppendHeader(dst)
}

func (w *wait) head() wire.Response {
	n := &w.native
	r := w.s.native.head(&n.req, n.status, n.version)
	if n.leaderOnly && r.Flags&wire.ReplyReceipt != 0 {
		r.Acks = wire.AcksLeader
	}
	r.SyncNs = uint64(time.Since(w.began))
	return r
}

// complete encodes or completes the reply when all results have arrived.
func (n *nativeWait) complete(w *wait) {
	switch {
	case n.batch != nil:
		w.reply.Buf = n.batch.append(w.reply.Buf, &w.s.native, &n.req)
		return
	case n.p == nil || w.native.dropped:
		return
	case n.command.merges():
		w.reply.Buf = n.nativeResult.finish(w.reply.Buf, w.begin)
		w.failed = n.status != wire.OK
	case !n.taken:
		w.fail(errNoResult)
		return
	}
	head := w.head()
	w.s.native.seal(w.reply.Buf, 0, &head, &n.req, n.p, wire.Linearizable)
}

// commandReply creates the reply to a COMMAND that writes. For other requests it is the zero value.
type commandReply struct {
	spec  *command.Spec
	mode  uint8
	proto int
	sum   merge        // for a command that combines its results
	w     resp.Writer  // stored here to avoid an allocation
	exec  *execReplies // for VEGA EXEC; nil: it is one command
	// unexecuted is the status if the session has refused the request, or no longer knows its result.
	unexecuted wire.Status
}

// status returns the status of the request for the result of its write. Errors of the command are in its
// reply, so they do not change the status. Errors of the session do.
func (c *commandReply) status(r *command.Result) wire.Status {
	if c.spec == nil || r.Kind == command.ResultRefused || r.Status == wire.SessionExpired || r.Status == wire.UnknownOutcome {
		return r.Status
	}
	return wire.OK
}

// merges reports whether several results are combined into one reply.
func (c *commandReply) merges() bool {
	return c.exec != nil || c.spec != nil && c.spec.Merge != command.MergeNone
}

// add adds one of several results.
func (c *commandReply) add(r *command.Result) {
	switch status := c.status(r); {
	case c.exec != nil && status == wire.TooLarge: // the session has stored it, so it is the command's reply
		c.exec.tooLarge = true
	case status != wire.OK:
		c.unexecuted = status
	case c.exec != nil:
		c.exec.add(r)
	default:
		c.sum.add(c.spec, r)
	}
}

// append encodes the command's reply, from r or from all added results.
func (c *commandReply) append(dst []byte, r *command.Result) []byte {
	c.w = resp.Writer{Buf: dst, Proto: c.proto}
	switch {
	case c.exec != nil:
		c.exec.write(&c.w)
	case c.merges():
		c.sum.reply(c.spec, &c.w)
	default:
		c.spec.Reply(&c.w, r, c.mode)
	}
	dst, c.w.Buf = c.w.Buf, nil
	return dst
}
