package redis

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file implements SAVE, BGSAVE and BGREWRITEAOF, and provides the values for LASTSAVE, TIME
// and the uptime. The server has no RDB or AOF files. It persists data in a write-ahead log and in
// snapshots, so all three commands write snapshots of the local node.

// lastSaveUnix returns the Unix time at which the last snapshot completed, or the server's start
// time if there has been none.
func (s *Service) lastSaveUnix() int64 {
	if at := s.Local.Snapshots.Status().LastOK; !at.IsZero() {
		return at.Unix()
	}
	return s.Counters.StartedAt.Unix()
}

// handleSave executes SAVE. Unlike in Redis, only this connection waits, because s.async runs the
// function on another goroutine. If the function returns an error, the error replaces the OK that
// it has already written.
func handleSave(s *frontEnd, cmd call) {
	s.async(cmd.spec, func(ctx context.Context, w *resp.Writer) error {
		w.OK()
		return s.shared.Local.Snapshots.Write(ctx)
	}, nil)
}

// handleRewrite executes BGREWRITEAOF. It starts snapshots that purge previously deleted values
// from the files on disk.
func handleRewrite(s *frontEnd, _ call) {
	if err := s.shared.Local.Snapshots.Erase(); err != nil {
		request.WriteError(s.out, err)
		return
	}
	s.out.Simple("Background append only file rewriting started")
}

// handleBGSave executes BGSAVE [SCHEDULE | CANCEL].
func handleBGSave(s *frontEnd, cmd call) {
	snapshots := s.shared.Local.Snapshots
	hasOption := func(name string) bool { return len(cmd.args) == 2 && resp.EqualFold(cmd.args[1], name) }
	switch {
	case hasOption("cancel") && snapshots.Cancel():
		s.out.Simple("Background saving cancelled")
	case hasOption("cancel"):
		s.out.Errf("Background saving is currently not in progress or scheduled")
	case len(cmd.args) > 1 && !hasOption("schedule"):
		s.out.Error(request.ErrSyntax)
	case len(cmd.args) == 1 && snapshots.Status().Running:
		s.out.Errf("Background save already in progress")
	default:
		if _, err := snapshots.Start(); err != nil {
			request.WriteError(s.out, err)
			return
		}
		s.out.Simple("Background saving started")
	}
}

// uptime returns how long the server has been running.
func (s *Service) uptime() time.Duration { return s.Clock().Sub(s.Counters.StartedAt) }

// writeTime writes the reply to TIME.
func writeTime(w *resp.Writer, now time.Time) {
	w.Array(2)
	w.BulkInt(now.Unix())
	w.BulkInt(int64(now.Nanosecond() / 1000))
}
