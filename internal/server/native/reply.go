package native

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file encodes replies in the native binary protocol. A reply is a frame that consists of a
// header and a body. Replies may be sent in any order, so the header carries the request's ID. Its
// size varies with the result, so a handler writes the body first and finishFrame then inserts the
// header in front of it.
//
// A COMMAND request wraps a Redis command, and its reply body is that command's RESP reply. A write
// may carry an idempotency key, under which its partition stores the reply until the client
// acknowledges it, so that a retry returns the stored reply instead of executing again.

// frameID holds the details of a request that are needed to build its reply. It is saved with a
// deferred reply, because the request itself is gone by then.
type frameID struct {
	id    uint32
	epoch uint64 // the server's epoch if the client's topology is outdated, otherwise 0
	// command is set for a COMMAND request, reads if that command is read-only, and retryable if
	// the request carries an idempotency key.
	command, reads, retryable bool
	// forwarded is set, along with command, for a FORWARD request. Its reply is a wire.KindResult.
	forwarded bool
	// withResult is set for a script whose reply is also a wire.KindResult.
	withResult bool
	// isHistory is set for a HISTORY request, which reads past changes. The client tries several
	// nodes until it finds one that holds the data, so a miss is not counted as a failure.
	isHistory bool
	// withPartitions is set if the reply must include the partition count (wire.ReplyPartitions).
	withPartitions bool
}

// isFailure reports whether err counts as a failure of the request. It does not if it merely tells
// the sender how to continue. A node or router that forwards a request retries it after a Busy error,
// and counts the failure itself if it gives up.
func (id *frameID) isFailure(err error) bool {
	if id.isHistory {
		status, _ := request.StatusOf(err)
		return status != wire.Compacted && status != wire.NotLeader && status != wire.Unavailable
	}
	return err != request.ErrElementArrived && !(id.forwarded && request.IsBusy(err))
}

// frameIDOf returns the frameID attached to a pending reply, attaching a new one if necessary.
func frameIDOf(w *session.PendingReply) *frameID {
	id, ok := w.Note.(*frameID)
	if !ok {
		id = new(frameID)
		w.Note = id
	}
	return id
}

// identify sets s.id for a request. If the request carries the epoch (the version) of the
// client's topology and that epoch is outdated, the reply will include the current one, so that the
// client refreshes its topology. identify then clears wire.FlagEpoch.
func (s *frontEnd) identify(frame *wire.Request) {
	id := &s.id
	*id = frameID{}
	id.id = frame.ID
	id.command = frame.Op.HasCommands()
	id.retryable = frame.Flags&wire.FlagSession != 0
	id.forwarded = frame.Op == wire.OpForward
	id.isHistory = frame.Op == wire.OpHistory
	id.withPartitions = s.wantsPartitions && (frame.Op == wire.OpScan || frame.Op == wire.OpCount)
	if frame.Flags&wire.FlagEpoch != 0 {
		// A proxied client sees the cluster as a single server, so it never has to refresh its
		// topology.
		if epoch := s.service.epoch.Load(); frame.Epoch < epoch && !s.conn.Status.Proxied.Load() {
			id.epoch = epoch
		}
		frame.Flags &^= wire.FlagEpoch
	}
}

// finishFrame completes a reply whose body has already been written to the output at offset start,
// by inserting the header in front of it. It reports whether the reply counts as a failure.
func (s *frontEnd) finishFrame(id *frameID, head *wire.Response, start int) (failed bool) {
	size := len(s.out.Buf) - start
	// An oversized frame would make the client close the connection, which many other requests may
	// be sharing. Fail only this request instead.
	if id.command && size+wire.MaxReplyHeader > int(s.limits.MaxFrame) {
		s.out.Truncate(start)
		// A read simply fails. A write has already been executed, which its error must tell the
		// client.
		if id.reads {
			s.writeFailure(id, request.ErrFrameSize)
		} else {
			s.writeFailure(id, request.ErrReplyTooLarge)
		}
		return true
	}
	if id.withPartitions {
		// The topology is read after the request has executed, so the count reflects every split
		// that could have hidden keys from the request.
		topology, _ := s.conn.Topology()
		head.Flags |= wire.ReplyPartitions
		head.Partitions = uint16(len(topology.Partitions))
	}
	var scratch [wire.MaxReplyHeader]byte
	var header []byte
	// A COMMAND has no field for an unrecorded reply. The protocol signals it with a retry delay.
	if head.Result.Unrecorded && !id.forwarded {
		head.Flags |= wire.ReplyRetryAfter
		head.Result.Unrecorded = false
	}
	isResult := id.forwarded || id.withResult || head.Result.Reason == wire.LeaseExceeded
	if head.Flags == 0 && id.epoch == 0 && !isResult {
		header = wire.BeginReply(scratch[:0], id.id, head.Status, head.Version)
	} else {
		head.Kind = wire.KindReply
		if isResult {
			head.Kind = wire.KindResult
			head.Result.Effect = max(head.Result.Effect, wire.EffectOf(head.Status))
		}
		head.ID = id.id
		if head.Version > 0 {
			head.Flags |= wire.ReplyVersion
		}
		if id.epoch > 0 {
			head.Flags |= wire.ReplyEpoch
			head.Epoch = id.epoch
		}
		header = head.AppendHeader(scratch[:0])
	}
	switch {
	// The statuses up to VersionMismatch, such as NotFound, are normal outcomes. Higher ones are
	// errors.
	case head.Status > wire.VersionMismatch:
		failed = true
		s.lastFailure = fmt.Appendf(s.lastFailure[:0], "%s %.200s", head.Status, s.out.Buf[start:])
	case id.command && request.CountError(s.out.Buf[start:]) > 0:
		failed = true
		s.lastFailure = request.ErrorExcerpt(s.out.Buf[start:])
		s.conn.Meter.Traffic.ErrorCodes.Count(s.lastFailure)
	}
	// Grow the buffer, move the body back, and put the header in front of it.
	buf := append(s.out.Buf, header...)
	copy(buf[start+len(header):], buf[start:start+size])
	copy(buf[start:], header)
	wire.FinishFrame(buf, start)
	s.out.Buf = buf
	return failed
}

// writeReply writes a successful reply to the current request.
func (s *frontEnd) writeReply(body []byte) {
	start := len(s.out.Buf)
	s.out.Raw(body)
	s.finishFrame(&s.id, &wire.Response{}, start)
}

// FinishReply completes a deferred reply whose body begins at offset start in the output. It
// reports whether the reply counts as a failure.
func (s *frontEnd) FinishReply(w *session.PendingReply, start int) (failed bool) {
	id := frameIDOf(w)
	if w.Reply.Err != nil {
		s.writeFailure(id, w.Reply.Err)
		failed = id.isFailure(w.Reply.Err)
	} else {
		failed = s.finishFrame(id, &w.Reply.Head, start)
	}
	if failed && w.Counts != nil {
		w.Counts.RecordError(s.lastFailure)
	}
	return failed
}

// countFailure updates the error statistics after an error reply has been written for the current
// request.
func (s *frontEnd) countFailure() {
	s.conn.Meter.Batch.Fail(s.calls)
	s.calls.RecordError(s.lastFailure)
}

// writeFailure writes the error reply for a failed request.
func (s *frontEnd) writeFailure(id *frameID, err error) {
	if denial, ok := err.(*auth.Denial); ok {
		s.conn.Login.NoteDenial(denial, session.AtTopLevel)
		err = wire.NewError(request.StatusOf(denial))
	}
	start := len(s.out.Buf)
	reply := request.Reply{W: s.out}
	reply.SetRejection(err, id.command, id.retryable)
	s.finishFrame(id, &reply.Head, start)
}
