package native

import (
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// frameID is what a reply needs to know of its request.
type frameID struct {
	id    uint32
	epoch uint64 // the server's, if the client's topology is older; otherwise 0
	// command is set for a COMMAND, reads if it only reads, and repeatable if it has an idempotency key.
	command, reads, repeatable bool
	// searches is set for a HISTORY. Its client asks several nodes until it has found one with the data.
	searches bool
	// withPartitions is set if the reply gets wire.ReplyPartitions.
	withPartitions bool
}

// frameIDOf returns the frameID of a pending reply.
func frameIDOf(w *session.PendingReply) *frameID {
	id, ok := w.Note.(*frameID)
	if !ok {
		id = new(frameID)
		w.Note = id
	}
	return id
}

// identify returns the frameID of a request.
func (s *frontEnd) identify(frame *wire.Request) frameID {
	id := frameID{id: frame.ID, command: frame.Op == wire.OpCommand, repeatable: frame.Flags&wire.FlagSession != 0}
	id.searches = frame.Op == wire.OpHistory
	id.withPartitions = s.wantsPartitions && (frame.Op == wire.OpScan || frame.Op == wire.OpCount)
	if frame.Flags&wire.FlagEpoch != 0 {
		// A client that sees one server needs no new topology.
		if epoch := s.service.epoch.Load(); frame.Epoch < epoch && !s.conn.Status.Proxied.Load() {
			id.epoch = epoch
		}
		frame.Flags &^= wire.FlagEpoch
	}
	return id
}

// finishFrame puts a header in front of the body that begins at start in the output. It reports whether
// the reply is a failure.
func (s *frontEnd) finishFrame(id *frameID, head *wire.Response, start int) (failed bool) {
	size := len(s.out.Buf) - start
	// The client would close the connection, which many requests may share.
	if id.command && size+wire.MaxReplyHeader > int(s.limits.MaxFrame) {
		s.out.Truncate(start)
		if id.reads {
			s.writeFailure(id, request.ErrFrameSize)
		} else {
			s.writeFailure(id, request.ErrReplyTooLarge)
		}
		return true
	}
	if id.withPartitions {
		// The request has been executed, so the topology includes every split that has hidden keys from it.
		topology, _ := s.conn.Topology()
		head.Flags |= wire.ReplyPartitions
		head.Partitions = uint16(len(topology.Partitions))
	}
	var scratch [wire.MaxReplyHeader]byte
	var header []byte
	if head.Flags == 0 && id.epoch == 0 {
		header = wire.BeginReply(scratch[:0], id.id, head.Status, head.Version)
	} else {
		head.Kind = wire.KindReply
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
	case id.command && request.CountError(s.out.Buf[start:]) > 0:
		failed = true
		s.lastFailure = request.ErrorExcerpt(s.out.Buf[start:])
	case head.Status > wire.VersionMismatch:
		failed = true
		s.lastFailure = []byte(head.Status.String())
	}
	buf := append(s.out.Buf, header...)
	copy(buf[start+len(header):], buf[start:start+size])
	copy(buf[start:], header)
	wire.FinishFrame(buf, start)
	s.out.Buf = buf
	return failed
}

// writeReply appends a complete reply to the current request.
func (s *frontEnd) writeReply(body []byte) {
	start := len(s.out.Buf)
	s.out.Raw(body)
	s.finishFrame(&s.id, &wire.Response{}, start)
}

// FinishReply completes a deferred reply whose body begins at start in the output. It reports whether the
// reply is a failure.
func (s *frontEnd) FinishReply(w *session.PendingReply, start int) (failed bool) {
	id := frameIDOf(w)
	if w.Reply.Err != nil {
		s.writeFailure(id, w.Reply.Err)
		status, _ := request.StatusOf(w.Reply.Err)
		elsewhere := status == wire.Compacted || status == wire.NotLeader || status == wire.Unavailable
		failed = !(id.searches && elsewhere)
	} else {
		failed = s.finishFrame(id, &w.Reply.Head, start)
	}
	if failed && w.Counts != nil {
		w.Counts.NoteError(s.lastFailure)
	}
	return failed
}

// countFailure counts the failed reply that was just written for the current request.
func (s *frontEnd) countFailure() {
	s.conn.Meter.Batch.Fail(s.calls)
	s.calls.NoteError(s.lastFailure)
}

// busyRetryMs is the suggested delay in a BUSY reply. By then, the log has written much of its queue.
const busyRetryMs = 5

// writeFailure appends the reply to a request that has failed.
func (s *frontEnd) writeFailure(id *frameID, err error) {
	if denial, ok := err.(*auth.Denial); ok {
		s.conn.Login.NoteDenial(denial, session.AtTopLevel)
		err = wire.NewError(request.StatusOf(denial))
	}
	if own, ok := errors.AsType[*resp.Error](err); ok && id.command { // it is the command's reply
		var reply request.Reply
		if id.repeatable {
			reply.MarkUnrecorded()
		}
		start := len(s.out.Buf)
		s.out.Error(own)
		s.finishFrame(id, &reply.Head, start)
		return
	}
	status, text := request.StatusOf(err)
	s.lastFailure = fmt.Appendf(s.lastFailure[:0], "%s %.200s", status, text)
	if moved, ok := errors.AsType[*request.MovedError](err); ok {
		s.out.Buf = wire.AppendNotLeader(s.out.Buf, id.id, moved.Address, id.epoch, text)
		return
	}
	var retry uint32
	if status == wire.Busy && !errors.Is(err, request.ErrReplyBudgetFull) {
		retry = busyRetryMs
	}
	s.out.Buf = wire.AppendErrorReply(s.out.Buf, id.id, status, retry, text)
}
