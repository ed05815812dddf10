package redis

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// commandLogHandlers returns the handlers for COMMANDLOG and SLOWLOG. SLOWLOG is equivalent to
// COMMANDLOG with the type "slow".
func commandLogHandlers() map[string]handler {
	handlers := map[string]handler{}
	for name, execute := range map[string]func(s *frontEnd, log *metrics.CommandLog, args [][]byte){
		"get": writeCommandLog,
		"len": func(s *frontEnd, log *metrics.CommandLog, _ [][]byte) { s.out.Count(len(log.Commands())) },
		"reset": func(s *frontEnd, log *metrics.CommandLog, _ [][]byte) {
			log.Reset()
			if log == &s.shared.Stats.SlowLog.CommandLog {
				s.shared.Stats.SlowLog.Forwarded.Reset()
			}
			s.out.OK()
		},
	} {
		handlers["slowlog|"+name] = func(s *frontEnd, cmd call) {
			execute(s, &s.shared.Stats.SlowLog.CommandLog, cmd.args[2:])
		}
		handlers["commandlog|"+name] = func(s *frontEnd, cmd call) {
			// The log type is the last argument, as in COMMANDLOG GET 10 slow.
			last := len(cmd.args) - 1
			if log := s.service.commandLog(cmd.args[last]); log != nil {
				execute(s, log, cmd.args[2:last])
			} else {
				s.out.Errf("type should be one of the following: slow, large-request, large-reply")
			}
		}
	}
	return handlers
}

// commandLog returns the log with the given name, or nil if there is none.
func (s *Service) commandLog(name []byte) *metrics.CommandLog {
	switch strings.ToLower(string(name)) {
	case "slow":
		return &s.stats.SlowLog.CommandLog
	case "large-request":
		return &s.stats.LargeRequests
	case "large-reply":
		return &s.stats.LargeReplies
	}
	return nil
}

// writeCommandLog writes the most recent entries of a log. args holds the optional count argument.
func writeCommandLog(s *frontEnd, log *metrics.CommandLog, args [][]byte) {
	count := int64(10)
	if len(args) > 0 {
		n, ok := resp.ParseInt(args[0])
		if !ok || n < -1 || len(args) > 1 {
			s.out.Errf("count should be greater than or equal to -1")
			return
		}
		count = n
	}
	all := log.Commands()
	// A count of -1 returns all entries.
	if count >= 0 && count < int64(len(all)) {
		all = all[:count]
	}
	s.out.Array(len(all))
	for _, c := range all {
		// Hide the parts of the entry that this user may not see.
		session.RestrictSlowRequest(&c.SlowRequest, s.conn.Login.User)
		// The third field is a size in bytes, or a duration in microseconds for an entry of the
		// slow log.
		amount := c.Bytes
		if amount == 0 {
			amount = int64(c.Seconds * 1e6)
		}
		s.out.List(c.ID, c.At/1000, amount, c.Words(), c.Remote, c.Name)
	}
}
