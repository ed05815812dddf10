package redis

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/dumpfile"
)

// This file implements SAVE, BGSAVE and BGREWRITEAOF, and provides the values for LASTSAVE, TIME
// and the uptime. The server persists data in a write-ahead log and in snapshots, so all three
// commands write snapshots of the local node. If the server runs in Redis's place, SAVE and BGSAVE
// also refresh Redis's snapshot file (see package dumpfile).

// A saver is what SAVE and its related commands act on: the node's snapshots or the dump file.
type saver interface {
	Write(context.Context) error
	Cancel() bool
	Status() stats.Snapshot
	Unsaved() uint64
}

func (s *Service) saver() saver {
	if s.process.DumpFile.InUse() {
		return s.process.DumpFile
	}
	return s.process.Local.Snapshots
}

// lastSaveUnix returns the Unix time at which the last save completed, or the server's start time
// if there has been none.
func (s *Service) lastSaveUnix() int64 {
	if at := s.saver().Status().LastOK; !at.IsZero() {
		return at.Unix()
	}
	return s.stats.Counters.StartedAt.Unix()
}

// handleSave executes SAVE. Unlike in Redis, only this connection waits, because s.async runs the
// function on another goroutine. If the function returns an error, the error replaces the OK that
// it has already written.
func handleSave(s *frontEnd, cmd call) {
	s.async(cmd.spec, func(ctx context.Context, w *resp.Writer) error {
		if err := s.shared.DumpFile.Check(ctx); err != nil {
			return err
		}
		w.OK()
		return s.service.saver().Write(ctx)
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
	hasOption := func(name string) bool { return len(cmd.args) == 2 && resp.EqualFold(cmd.args[1], name) }
	switch {
	case hasOption("cancel") && s.service.saver().Cancel():
		s.out.Simple("Background saving cancelled")
	case hasOption("cancel"):
		s.out.Errf("Background saving is currently not in progress or scheduled")
	case len(cmd.args) > 1 && !hasOption("schedule"):
		s.out.Error(request.ErrSyntax)
	default:
		schedule := hasOption("schedule")
		s.async(cmd.spec, func(ctx context.Context, w *resp.Writer) error {
			w.Simple("Background saving started")
			return s.service.startSave(ctx, schedule)
		}, nil)
	}
}

// startSave starts a save in the background. If schedule is true, it may follow a running snapshot.
func (s *Service) startSave(ctx context.Context, schedule bool) error {
	switch err := s.process.DumpFile.Check(ctx); {
	case err != nil:
		return err
	case s.process.DumpFile.InUse():
		return s.process.DumpFile.Start()
	case !schedule && s.process.Local.Snapshots.Status().Running:
		return dumpfile.ErrBusy
	}
	_, err := s.process.Local.Snapshots.Start()
	return err
}

// uptime returns how long the server has been running.
func (s *Service) uptime() time.Duration { return s.process.Clock().Sub(s.stats.Counters.StartedAt) }

// writeTime writes the reply to TIME.
func writeTime(w *resp.Writer, now time.Time) {
	w.Array(2)
	w.BulkInt(now.Unix())
	w.BulkInt(int64(now.Nanosecond() / 1000))
}
