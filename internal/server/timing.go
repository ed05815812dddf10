package server

import (
	"math"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/otlp"
)

// endBatch adds the commands of the session's batch to the counters.
func (s *Session) endBatch() {
	var each time.Duration
	if runs := s.batch.Runs(); len(runs) > 0 {
		took := time.Since(s.batch.Began)
		each = s.batch.Each(took)
		s.postpone(runs, each)
		if took > metrics.SlowAfter || took > s.srv.slowLimit() || s.srv.tracer != nil {
			s.noteBatch(runs, took)
		}
	}
	s.batch.End(s.counts, each)
}

// trace sends a span for commands of the session that end now.
func (s *Session) trace(c metrics.Traced) {
	c.Client = s.remote.Addr()
	s.srv.tracer.Trace(c)
}

// slowLimit returns the duration from which on a command is logged.
func (s *Server) slowLimit() time.Duration {
	if limit := s.live.Current().SlowAfter; limit >= 0 {
		return time.Duration(limit) * time.Microsecond
	}
	return math.MaxInt64
}

// timesEach reports whether each command is timed by itself.
func timesEach(c *config.Server) bool {
	return c.SlowAfter >= 0 && c.SlowAfter < config.DefaultSlowAfter
}

// noteSlow logs a command of a session. args may be nil.
func (s *Server) noteSlow(ses *Session, command string, args []string, took time.Duration) {
	now := s.nowMs()
	s.slow.Keep(metrics.SlowCommand{
		At: now, Command: command, Args: args, Seconds: took.Seconds(),
		Client: ses.id, Remote: shownAddr(ses.remote), Name: ses.meta.info.Load().Name,
	}, s.live.Current().SlowKept, s.buffers.Limit()/16)
	if took < metrics.SlowAfter {
		return // only SLOWLOG has it
	}
	if skipped, ok := s.slow.MayLog(now); ok { // without the arguments, which may be secret
		s.logger.Warn("slow command", "command", command, "took", took.Round(time.Millisecond),
			"client", ses.id, "remote", ses.remote, "others_not_logged", skipped)
	}
}

// timesEach reports whether each command of the session is timed by itself: those of the native protocol are not.
func (s *Session) timesEach() bool {
	return s.proto == metrics.ProtocolRESP && timesEach(s.srv.live.Current())
}

// serveTimed is serve with a clock.
func (s *respSession) serveTimed(spec *command.Spec, args [][]byte) {
	began, last := time.Now(), s.queue.tail
	s.serve(spec, args)
	switch w := s.queue.tail; {
	case w != nil && w != last: // the reply comes later: see emit
		w.words, w.began = metrics.SlowWords(spec, args), began
	case time.Since(began) >= s.srv.slowLimit():
		s.srv.noteSlow(s.Session, spec.FullName(), metrics.SlowWords(spec, args), time.Since(began))
	}
}

// noteBatch logs commands that were executed together, if they were slow, and traces them.
func (s *Session) noteBatch(runs []metrics.Run, took time.Duration) {
	var names []string
	calls, errors := uint64(0), uint64(0)
	for i := range runs {
		name := runs[i].Command.Name()
		if runs[i].Calls == 0 || name == "vega|trace" { // late, or no work
			continue
		}
		names = append(names, name)
		calls, errors = calls+runs[i].Calls, errors+runs[i].Errors
	}
	if len(names) == 0 {
		return
	}
	if took > s.srv.slowLimit() && !s.timesEach() {
		s.srv.noteSlow(s, strings.Join(names, " "), nil, took)
	}
	if s.srv.tracer.Wants(s.parent, calls, took) {
		s.trace(metrics.Traced{
			Name: strings.Join(names, " "), Calls: calls, Took: took,
			Failed: errors > 0, Parent: s.parent,
		})
	}
}

// handleVegaTrace sets the trace that the next commands of the connection belong to.
func handleVegaTrace(s *respSession, _ *command.Spec, args [][]byte) {
	var parent *otlp.Parent
	if len(args) == 3 {
		var err error
		if parent, err = otlp.ParseParent(string(args[2])); err != nil {
			s.w.Error(&resp.Error{Code: "ERR", Text: err.Error()})
			return
		}
	}
	s.endBatch() // what came before belongs to the old trace
	s.parent = parent
	s.batch.Begin()
	s.w.OK()
}
