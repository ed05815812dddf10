package server

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// backupPiece is the maximum number of bytes in one reply.
	backupPiece = 1 << 20
	// backupsPerSession is how many BACKUP requests a session may have in progress. Each needs memory for
	// one piece.
	backupsPerSession = 4
)

var errNoPartition = &wire.Error{Status: wire.InvalidArgument, Text: "there is no partition with this number"}

// nativeBackup handles a BACKUP request on its own goroutine, because it writes a partition to disk and
// limits the speed of reading.
func nativeBackup(s *nativeSession, req *wire.Request) error {
	var body wire.BackupBody
	if err := body.Decode(req.OpFlags, req.Body); err != nil {
		return err
	}
	switch {
	case int(body.Partition) >= s.srv.partitionCount():
		return s.noPartition(int(body.Partition), errNoPartition)
	case s.backups >= backupsPerSession:
		return nodeapi.ErrBackupBusy
	}
	id, end, deadline := req.ID, req.OpFlags&wire.BackupEnd != 0, time.Duration(0)
	if req.Flags&wire.FlagDeadline != 0 {
		deadline = time.Duration(req.DeadlineMs) * time.Millisecond
	}
	s.backups++
	s.async(func(ctx context.Context, w *wait) {
		if deadline > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, deadline)
			defer cancel()
		}
		err := s.srv.backUp(ctx, w, id, &body, end)
		if errors.Is(err, context.DeadlineExceeded) {
			err = errDeadline
		}
		switch {
		case errors.Is(err, nodeapi.ErrBackupGone):
			w.reply.Buf = wire.AppendReply(w.reply.Buf, id, wire.NotFound, 0, nil) // this is a normal answer, so it has no error message
		case err != nil:
			w.answer(nil, err)
		}
	}, func() { s.backups-- })
	return nil
}

// backUp writes the reply to one request into w, or returns an error.
func (s *Server) backUp(ctx context.Context, w *wait, id uint32, body *wire.BackupBody, end bool) error {
	if end {
		s.local.Backups.End(body.Token)
		piece := wire.BackupPiece{Token: body.Token}
		w.reply.Buf = wire.AppendReply(w.reply.Buf, id, wire.OK, 0, piece.AppendHeader(nil))
		return nil
	}
	token, begun := body.Token, false
	if token == 0 {
		info, err := s.local.Backups.Begin(ctx, int(body.Partition))
		if err != nil {
			return err
		}
		token, begun = info.Token, true
	}
	most := int(min(s.limits.MaxFrame-wire.BackupPieceOverhead, backupPiece))
	if body.Most > 0 {
		most = int(min(uint32(most), body.Most))
	}
	buf := make([]byte, most)
	info, n, err := s.local.Backups.Read(ctx, token, int64(body.Offset), buf)
	if err != nil {
		if begun {
			s.local.Backups.End(token) // the client does not know about this backup
		}
		return err
	}
	piece := wire.BackupPiece{Token: token, Size: uint64(info.Size), Index: info.Index, Entries: info.Entries}
	start := len(w.reply.Buf)
	w.reply.Buf = piece.AppendHeader(wire.BeginReply(w.reply.Buf, id, wire.OK, 0))
	w.reply.Buf = append(w.reply.Buf, buf[:n]...)
	wire.FinishFrame(w.reply.Buf, start)
	return nil
}
