package server

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// Commands that change what other connections, or this one, may do.

func clientControlHandlers() map[string]handler {
	return map[string]handler{
		"client|kill": handleClientKill, "client|pause": handleClientPause, "client|reply": handleClientReply,
		"client|unpause":  func(s *respSession, _ *command.Spec, _ [][]byte) { s.srv.hooks.unpause(); s.w.OK() },
		"client|no-evict": handleClientSwitch, "client|no-touch": handleClientSwitch,
		"monitor": handleMonitor,
	}
}

// handleClientSwitch checks the argument of a command that needs no action: VegaDB disconnects no clients to free memory, and reads change nothing
// but one bit for each key.
func handleClientSwitch(s *respSession, _ *command.Spec, args [][]byte) {
	if !resp.EqualFold(args[2], "on") && !resp.EqualFold(args[2], "off") {
		s.w.Error(request.ErrSyntax)
		return
	}
	s.w.OK()
}

func handleClientPause(s *respSession, _ *command.Spec, args [][]byte) {
	d, err := parseTimeout(args[2])
	all := len(args) == 3 || resp.EqualFold(args[3], "all")
	switch {
	case len(args) > 4:
		s.w.Error(request.ErrSyntax)
	case !all && !resp.EqualFold(args[3], "write"):
		s.w.Errorf("ERR", "CLIENT PAUSE mode must be WRITE or ALL")
	case err != nil:
		s.w.Error(err)
	default:
		s.srv.hooks.pause(d, all)
		s.w.OK()
	}
}

// hasUser reports whether there is a user with this name.
func (s *Server) hasUser(name string) bool {
	if s.users == nil {
		return name == auth.DefaultName
	}
	return s.users.Has(name)
}

func handleClientKill(s *respSession, _ *command.Spec, args [][]byte) {
	old := len(args) == 3 // CLIENT KILL 127.0.0.1:4000
	var filter clientFilter
	if old {
		filter.add(func(c *clientEntry) bool { return shownAddr(c.Remote) == string(args[2]) })
	} else {
		var err *resp.Error
		x := s.clientFilterContext()
		x.badID = errKilledID
		if filter, err = x.parse(args[2:]); err != nil {
			s.w.Error(err)
			return
		}
	}
	killed, suicide := int64(0), false
	for _, other := range s.srv.door.Open() {
		c := other.describe()
		skipped := other == s.Session && !old && filter.skipMe != "no"
		if skipped || other.cut.Load() || !filter.matches(&c) {
			continue
		}
		if killed++; other == s.Session {
			suicide = true
		} else {
			s.srv.cutOff(other, metrics.ClosedKilled, "CLIENT KILL")
		}
	}
	switch {
	case !old:
		s.w.Int(killed)
	case killed == 0:
		s.w.Errorf("ERR", "No such client")
	default:
		s.w.OK()
	}
	if suicide {
		s.fail(metrics.ClosedKilled, errors.New("CLIENT KILL by the client itself"))
	}
}
