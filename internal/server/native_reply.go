package server

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// frameID is what a reply needs to know of its request.
type frameID struct {
	id    uint32
	epoch uint64 // the server's, if the client's topology is older; otherwise 0
	// command is set for a COMMAND, reads if it only reads, and repeatable if it has an idempotency key.
	command, reads, repeatable bool
}

// identify returns the frameID of a request.
func (s *nativeSession) identify(frame *wire.Request) frameID {
	id := frameID{id: frame.ID, command: frame.Op == wire.OpCommand, repeatable: frame.Flags&wire.FlagSession != 0}
	if frame.Flags&wire.FlagEpoch != 0 {
		// The clients of the proxy port know only one node.
		if epoch := s.srv.epoch.Load(); frame.Epoch < epoch && s.proxy == nil {
			id.epoch = epoch
		}
		frame.Flags &^= wire.FlagEpoch
	}
	return id
}

// finishFrame puts a header in front of the body that begins at start in the output. It reports whether
// the reply is a failure.
func (s *nativeSession) finishFrame(id *frameID, head *wire.Response, start int) (failed bool) {
	size := len(s.w.Buf) - start
	if id.reads && size+wire.MaxReplyHeader > int(s.srv.limits.MaxFrame) {
		s.w.Buf = s.w.Buf[:start]
		s.writeFailure(id, request.ErrFrameSize)
		return true
	}
	var room [wire.MaxReplyHeader]byte
	var header []byte
	if head.Flags == 0 && id.epoch == 0 {
		header = wire.BeginReply(room[:0], id.id, head.Status, head.Version)
	} else {
		head.Kind, head.ID = wire.KindReply, id.id
		if head.Version > 0 {
			head.Flags |= wire.ReplyVersion
		}
		if id.epoch > 0 {
			head.Flags |= wire.ReplyEpoch
			head.Epoch = id.epoch
		}
		header = head.AppendHeader(room[:0])
	}
	failed = head.Status > wire.VersionMismatch || id.command && request.CountError(s.w.Buf[start:]) > 0
	buf := append(s.w.Buf, header...)
	copy(buf[start+len(header):], buf[start:start+size])
	copy(buf[start:], header)
	wire.FinishFrame(buf, start)
	s.w.Buf = buf
	return failed
}

// writeReply appends a complete reply to the present request.
func (s *nativeSession) writeReply(body []byte) {
	start := len(s.w.Buf)
	s.w.Buf = append(s.w.Buf, body...)
	s.finishFrame(&s.id, &wire.Response{}, start)
}

// finishWait completes a deferred reply whose body begins at start in the output. It reports whether the
// reply is a failure.
func (s *nativeSession) finishWait(w *wait, start int) (failed bool) {
	if w.reply.Err != nil {
		s.writeFailure(&w.frame, w.reply.Err)
		return true
	}
	return s.finishFrame(&w.frame, &w.reply.Head, start)
}

// busyRetryMs is the suggested delay in a BUSY reply. By then, the log has written much of its queue.
const busyRetryMs = 5

// writeFailure appends the reply to a request that has failed.
func (s *nativeSession) writeFailure(id *frameID, err error) {
	switch err {
	case request.ErrNoPermission:
		err = errMayNot
	case request.ErrKeyDenied:
		err = request.ErrOutsidePrefix
	case request.ErrChannel:
		err = errChannelDenied
	}
	if own, ok := errors.AsType[*resp.Error](err); ok && id.command { // it is the command's reply
		var reply request.Reply
		if id.repeatable {
			reply.MarkUnrecorded()
		}
		start := len(s.w.Buf)
		s.w.Error(own)
		s.finishFrame(id, &reply.Head, start)
		return
	}
	status, text := request.StatusOf(err)
	if moved, ok := errors.AsType[*request.MovedError](err); ok {
		s.w.Buf = wire.AppendNotLeader(s.w.Buf, id.id, moved.Address, id.epoch, text)
		return
	}
	var retry uint32
	if status == wire.Busy && !errors.Is(err, request.ErrNoReplyRoom) {
		retry = busyRetryMs
	}
	s.w.Buf = wire.AppendErrorReply(s.w.Buf, id.id, status, retry, text)
}
