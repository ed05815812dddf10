package redis

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// silence says which replies a connection does not want (CLIENT REPLY).
type silence uint8

const (
	silenceNone silence = iota
	silenceNext         // not the reply to the next command
	silenceAll
)

func handleClientReply(s *frontEnd, _ *command.Spec, args [][]byte) {
	switch strings.ToLower(string(args[2])) {
	case "on":
		s.silence, s.conn.Muted = silenceNone, false
		s.conn.Out.OK()
	case "off":
		s.silence, s.conn.Muted = silenceAll, true
	case "skip":
		if s.silence == silenceNone {
			s.silence = silenceNext
		}
	default:
		s.conn.Out.Error(request.ErrSyntax)
	}
}

// executeSilently executes a command whose reply the client does not want. Messages, and the
// confirmations of SUBSCRIBE and its relatives, are sent all the same.
func (s *frontEnd) executeSilently(spec *command.Spec, args [][]byte, err error) {
	before := s.silence
	s.conn.Muted = spec == nil || spec.Group != "pubsub" || !strings.HasSuffix(spec.Name, "subscribe")
	// otherwise earlier replies may be added, and this one has a pending reply
	mark := len(s.conn.Out.Buf)
	alone := s.conn.Queue.Head == nil
	if before == silenceNext {
		s.silence = silenceNone
	}
	s.dispatch(spec, args, err)
	switch {
	case s.conn.Postponed: // it will be executed later
		s.silence = before
	case s.conn.Muted && alone:
		s.conn.Out.Buf = s.conn.Out.Buf[:mark]
	}
	s.conn.Muted = false
}

// errNoDebugger refuses SCRIPT DEBUG YES.
var errNoDebugger = &resp.Error{Code: "ERR", Text: "there is no debugger for scripts"}

func handleScriptDebug(s *frontEnd, _ *command.Spec, args [][]byte) {
	switch strings.ToLower(string(args[2])) {
	case "no":
		s.conn.Out.OK()
	case "yes", "sync":
		s.conn.Out.Error(errNoDebugger)
	default:
		s.conn.Out.Errorf("ERR", "Use SCRIPT DEBUG YES/SYNC/NO")
	}
}
