package redis

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// commandLogHandlers returns COMMANDLOG, and SLOWLOG, which is its log of slow commands.
func commandLogHandlers() map[string]handler {
	handlers := map[string]handler{}
	for name, execute := range map[string]func(w *resp.Writer, log *metrics.CommandLog, args [][]byte){
		"get": writeCommandLog,
		"len": func(w *resp.Writer, log *metrics.CommandLog, _ [][]byte) { w.Count(len(log.Commands())) },
		"reset": func(w *resp.Writer, log *metrics.CommandLog, _ [][]byte) {
			log.Reset()
			w.OK()
		},
	} {
		handlers["slowlog|"+name] = func(s *frontEnd, cmd call) {
			execute(s.out, &s.shared.SlowLog.CommandLog, cmd.args[2:])
		}
		handlers["commandlog|"+name] = func(s *frontEnd, cmd call) {
			last := len(cmd.args) - 1
			if log := s.service.commandLog(cmd.args[last]); log != nil {
				execute(s.out, log, cmd.args[2:last])
			} else {
				s.out.Errf("type should be one of the following: slow, large-request, large-reply")
			}
		}
	}
	return handlers
}

// commandLog returns the log with a name, or nil.
func (s *Service) commandLog(name []byte) *metrics.CommandLog {
	switch strings.ToLower(string(name)) {
	case "slow":
		return &s.SlowLog.CommandLog
	case "large-request":
		return &s.LargeRequests
	case "large-reply":
		return &s.LargeReplies
	}
	return nil
}

// writeCommandLog writes the newest commands of a log. args may have their number.
func writeCommandLog(w *resp.Writer, log *metrics.CommandLog, args [][]byte) {
	count := int64(10)
	if len(args) > 0 {
		n, ok := resp.ParseInt(args[0])
		if !ok || n < -1 || len(args) > 1 {
			w.Errf("count should be greater than or equal to -1")
			return
		}
		count = n
	}
	all := log.Commands()
	if count >= 0 && count < int64(len(all)) {
		all = all[:count]
	}
	w.Array(len(all))
	for _, c := range all {
		words := c.Args
		if words == nil {
			words = strings.Fields(c.Command)
		}
		amount := c.Bytes
		if amount == 0 {
			amount = int64(c.Seconds * 1e6)
		}
		w.List(c.ID, c.At/1000, amount, words, c.Remote, c.Name)
	}
}
