package redis

import (
	"context"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// lastSaveUnix returns when the last snapshot was completed, or when the server started.
func (s *Service) lastSaveUnix() int64 {
	if at := s.Local.Snapshots.Status().LastOK; !at.IsZero() {
		return at.Unix()
	}
	return s.Counters.StartedAt.Unix()
}

func handleSave(s *frontEnd, cmd call) {
	s.async(cmd.spec, func(ctx context.Context, w *resp.Writer) {
		if err := s.shared.Local.Snapshots.Write(ctx); err != nil {
			request.WriteError(w, err)
			return
		}
		w.OK()
	}, nil)
}

// handleRewrite starts snapshots, after which the files have no old deleted values.
func handleRewrite(s *frontEnd, _ call) {
	if err := s.shared.Local.Snapshots.Erase(); err != nil {
		request.WriteError(s.out, err)
		return
	}
	s.out.Simple("Background append only file rewriting started")
}

func handleBGSave(s *frontEnd, cmd call) {
	if len(cmd.args) == 2 && resp.EqualFold(cmd.args[1], "cancel") {
		if s.shared.Local.Snapshots.Cancel() {
			s.out.Simple("Background saving cancelled")
		} else {
			s.out.Errf("Background saving is currently not in progress or scheduled")
		}
		return
	}
	if len(cmd.args) > 2 || (len(cmd.args) == 2 && !strings.EqualFold(string(cmd.args[1]), "schedule")) {
		s.out.Error(request.ErrSyntax)
		return
	}
	if s.shared.Local.Snapshots.Status().Running && len(cmd.args) == 1 {
		s.out.Errf("Background save already in progress")
		return
	}
	if _, err := s.shared.Local.Snapshots.Start(); err != nil {
		request.WriteError(s.out, err)
		return
	}
	s.out.Simple("Background saving started")
}

// uptime returns how long the server has been running.
func (s *Service) uptime() time.Duration { return s.Options.Clock().Sub(s.Counters.StartedAt) }

// writeTime answers TIME.
func writeTime(w *resp.Writer, now time.Time) {
	w.Array(2)
	w.BulkInt(now.Unix())
	w.BulkInt(int64(now.Nanosecond() / 1000))
}
