package server

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// readLimits returns the limits of a read. Its reply and its scratch memory are also charged to
// the account of its connection.
func (s *Server) readLimits() command.Limits {
	c := s.live.Current()
	return command.Limits{Reply: c.OutputLimit, Scratch: c.BufferLimit, Work: int64(c.WorkLimit)}
}

// writeLimits returns the limits of a write. Every replica executes it, and none may refuse it for
// the state of its own buffers. So its scratch memory is a fixed part of buffer-limit.
func (s *Server) writeLimits() command.Limits {
	l := s.readLimits()
	l.Scratch /= 4
	l.Growth = s.node.GrowthLimit()
	return l
}

// limitCommand completes the entry of one command with limits, if the command needs them.
func (s *Server) limitCommand(entry []byte, spec *command.Spec, args [][]byte) []byte {
	if !spec.NeedsLimits(args) || !s.node.MayLimit() {
		return entry
	}
	return command.AppendLimits(entry, s.writeLimits())
}

// beginReply sets the size limit of the next reply in w. It holds until endReply. account may be nil.
func beginReply(w *resp.Writer, l *resp.Limit, bytes int64, account resp.Account) {
	*l = resp.Limit{Bytes: int(max(bytes, 0)), Account: account}
	w.BeginLimit(l)
}

// endReply replaces a reply that has exceeded its limit with an error.
func endReply(w *resp.Writer, l *resp.Limit) {
	switch size, complete := w.EndLimit(); {
	case complete:
	case size > l.Bytes:
		w.Error(command.ErrReplyLimit)
	default:
		w.Error(command.ErrBufferLimit)
	}
}
