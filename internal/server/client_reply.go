package server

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

func handleClientReply(s *respSession, _ *command.Spec, args [][]byte) {
	switch strings.ToLower(string(args[2])) {
	case "on":
		s.silence, s.muted = silenceNone, false
		s.w.OK()
	case "off":
		s.silence, s.muted = silenceAll, true
	case "skip":
		if s.silence == silenceNone {
			s.silence = silenceNext
		}
	default:
		s.w.Error(request.ErrSyntax)
	}
}

// executeSilently executes a command whose reply the client does not want. Messages, and the confirmations of SUBSCRIBE and its relatives, are sent all the same.
func (s *respSession) executeSilently(spec *command.Spec, args [][]byte, err error) {
	before := s.silence
	s.muted = spec == nil || spec.Group != "pubsub" || !strings.HasSuffix(spec.Name, "subscribe")
	mark, alone := len(s.w.Buf), s.queue.head == nil // otherwise earlier replies may be added, and this one has a wait
	if before == silenceNext {
		s.silence = silenceNone
	}
	s.dispatch(spec, args, err)
	switch {
	case s.held.full: // it will be executed later
		s.silence = before
	case s.muted && alone:
		s.w.Buf = s.w.Buf[:mark]
	}
	s.muted = false
}

// errNoDebugger refuses SCRIPT DEBUG YES.
var errNoDebugger = &resp.Error{Code: "ERR", Text: "there is no debugger for scripts"}

func handleScriptDebug(s *respSession, _ *command.Spec, args [][]byte) {
	switch strings.ToLower(string(args[2])) {
	case "no":
		s.w.OK()
	case "yes", "sync":
		s.w.Error(errNoDebugger)
	default:
		s.w.Errorf("ERR", "Use SCRIPT DEBUG YES/SYNC/NO")
	}
}
