package native

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file serves BACKUP requests, with which a client copies the cluster's data one partition
// (shard) at a time. The request's flags select the step:
//
//	BackupAll   fix one point in time for all partitions, and return a token that identifies the backup
//	(none)      read a piece of one partition's file, starting at body.Offset
//	BackupKeep  keep that file open for another minute without reading from it
//	BackupEnd   release the file

const (
	// maxBackupPiece is the maximum number of file bytes in one BACKUP reply.
	maxBackupPiece = 1 << 20
	// backupsPerSession limits the concurrent BACKUP requests on a connection, because each of them
	// buffers one piece in memory.
	backupsPerSession = 4
)

var errNoPartition = wire.NewError(wire.InvalidArgument, "no partition with this number exists")

// errPartitionUnknown is returned for a partition that a recent split may have created. Its status
// tells the client to retry.
var errPartitionUnknown = wire.NewError(wire.Unavailable, "this node has not learned about the partition yet")

// serveBackup handles a BACKUP request. A client backs up a partition with a series of these
// requests, which share a token and each read one piece of the partition's backup file. The work
// runs on a separate goroutine, because the request may have to write a partition to disk and
// because reads are rate-limited.
func serveBackup(s *frontEnd, req *wire.Request) (outcome, error) {
	var body wire.BackupBody
	if err := body.Decode(req.OpFlags, req.Body); err != nil {
		return finished, err
	}
	partitions := s.shared.PartitionCount()
	backUp := s.service.backUp
	if s.conn.UsesProxy() {
		partitions = s.conn.Backend.Slots().Len()
		backUp = s.service.forwardBackup
	}
	// Splitting a partition creates a new one with the next number, so a number just past the last
	// known partition may be valid. That is possible only in a cluster, which is what HasProxy
	// checks.
	switch excess := int(body.Partition) - partitions; {
	case excess >= 0 && excess < 2 && s.shared.HasProxy():
		return finished, errPartitionUnknown
	case excess >= 0:
		return finished, errNoPartition
	case s.backups >= backupsPerSession:
		return finished, wire.Errorf(wire.Busy, "a connection may have at most %d BACKUP requests in progress; "+
			"wait for a reply",
			backupsPerSession)
	}
	flags := req.OpFlags
	var deadline time.Duration
	if req.Flags&wire.FlagDeadline != 0 {
		deadline = time.Duration(req.DeadlineMs) * time.Millisecond
	}
	s.backups++
	// The background work sets backupGone if the requested backup no longer exists. pending.Then
	// reads it once that work has finished.
	backupGone := false
	pending := s.async(func(ctx context.Context, w *resp.Writer) error {
		if deadline > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, deadline)
			defer cancel()
		}
		var err error
		if flags == 0 { // a piece is read into a buffer, and then copied to the reply
			err = w.Lease().Obtain(ctx, 2*int(s.service.pieceLimit(&body)))
		}
		if err == nil {
			err = backUp(ctx, w, &body, flags)
		}
		backupGone = errors.Is(err, nodeapi.ErrBackupGone)
		switch {
		case backupGone:
			return nil
		case errors.Is(err, context.DeadlineExceeded):
			return request.ErrDeadline
		}
		return err
	})
	pending.Then = func() {
		s.backups--
		if backupGone { // an expected outcome, so there is no error message
			pending.Reply.Head.Status = wire.NotFound
		}
	}
	return deferred, nil
}

// backUp executes one BACKUP request and writes the reply body to w. The flags select the step of
// the backup. Without flags, the request reads data.
func (s *Service) backUp(ctx context.Context, w *resp.Writer, body *wire.BackupBody, flags uint8) (err error) {
	if flags == 0 {
		return s.readBackup(ctx, w, body)
	}
	piece := wire.BackupPiece{Token: body.Token}
	switch {
	case flags&wire.BackupEnd != 0:
		s.process.Local.Backups.End(body.Token, int(body.Partition))
	case flags&wire.BackupKeep != 0:
		err = s.process.Local.Backups.Keep(ctx, body.Token, int(body.Partition))
	default:
		// This is BackupAll. A nonzero body.Token names an abandoned backup, which BeginAll closes.
		var partitions int
		piece.Token, partitions, err = s.process.Local.Backups.BeginAll(ctx, body.Token)
		// This reply reuses Size for the partition count, and Index for the version offset, which
		// nodes add to a log index to form a key's version.
		piece.Size = uint64(partitions)
		piece.Index = uint64(s.process.Local.State.VersionOffset())
	}
	if err == nil {
		w.Buf = piece.AppendHeader(w.Buf)
	}
	return err
}

// forwardBackup is like backUp, but lets the partition's leader execute the request.
func (s *Service) forwardBackup(ctx context.Context, w *resp.Writer, body *wire.BackupBody, flags uint8) error {
	if flags == 0 {
		body.MaxBytes = s.pieceLimit(body)
	}
	var reply wire.Response
	req := wire.Request{Op: wire.OpBackup, OpFlags: flags, Body: body.Append(nil)}
	if err := s.process.Cluster.Forward(ctx, int(body.Partition), &req, &reply); err != nil {
		return err
	}
	if reply.Status == wire.NotFound {
		return nodeapi.ErrBackupGone
	}
	w.Buf = append(w.Buf, reply.Body...)
	return reply.Err()
}

// pieceLimit returns the maximum number of file bytes in the reply to body.
func (s *Service) pieceLimit(body *wire.BackupBody) uint32 {
	inFrame := s.process.Limits.MaxFrame - wire.BackupPieceOverhead
	return min(inFrame, maxBackupPiece, cmp.Or(body.MaxBytes, maxBackupPiece))
}

// readBackup writes one piece of a partition's backup file to w.
func (s *Service) readBackup(ctx context.Context, w *resp.Writer, body *wire.BackupBody) error {
	buf := make([]byte, s.pieceLimit(body))
	info, n, err := s.process.Local.Backups.Read(ctx, body.Token, int(body.Partition), int64(body.Offset), buf)
	if err != nil {
		return err
	}
	piece := wire.BackupPiece{Token: body.Token, Size: uint64(info.Size), Index: info.Index, Entries: info.Entries,
		Timeline: info.Timeline}
	w.Buf = append(piece.AppendHeader(w.Buf), buf[:n]...)
	return nil
}
