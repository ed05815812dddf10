package redis

import (
	"context"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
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

func handleSave(s *frontEnd, spec *command.Spec, _ [][]byte) {
	s.async(spec, func(ctx context.Context, w *resp.Writer) {
		if err := s.shared.Local.Snapshots.Write(ctx); err != nil {
			request.WriteError(w, err)
			return
		}
		w.OK()
	}, nil)
}

// handleRewrite starts snapshots, after which the files have no old deleted values.
func handleRewrite(s *frontEnd, _ *command.Spec, _ [][]byte) {
	if err := s.shared.Local.Snapshots.Erase(); err != nil {
		request.WriteError(s.out, err)
		return
	}
	s.out.Simple("Background append only file rewriting started")
}

func handleBGSave(s *frontEnd, _ *command.Spec, args [][]byte) {
	if len(args) == 2 && resp.EqualFold(args[1], "cancel") {
		if s.shared.Local.Snapshots.Cancel() {
			s.out.Simple("Background saving cancelled")
		} else {
			s.out.Errorf("ERR", "Background saving is currently not in progress or scheduled")
		}
		return
	}
	if len(args) > 2 || len(args) == 2 && !strings.EqualFold(string(args[1]), "schedule") {
		s.out.Error(request.ErrSyntax)
		return
	}
	if s.shared.Local.Snapshots.Status().Running && len(args) == 1 {
		s.out.Errorf("ERR", "Background save already in progress")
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
