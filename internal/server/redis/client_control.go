package redis

import (
	"errors"
	"strings"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/redis/clients"
)

// This file implements the commands that control what this connection or others may do, such as
// CLIENT PAUSE, CLIENT KILL and CLIENT REPLY.

// handleClientSwitch replies with OK if the argument is ON or OFF. That is all that CLIENT NO-EVICT
// needs, because VegaDB does not disconnect clients to free memory for data.
func handleClientSwitch(s *frontEnd, cmd call) {
	if !resp.EqualFold(cmd.args[2], "on") && !resp.EqualFold(cmd.args[2], "off") {
		s.out.Error(request.ErrSyntax)
		return
	}
	s.out.OK()
}

func handleClientNoTouch(s *frontEnd, cmd call) {
	if on := resp.EqualFold(cmd.args[2], "on"); on || resp.EqualFold(cmd.args[2], "off") {
		s.noTouch = on
		s.publishInfo()
	}
	handleClientSwitch(s, cmd)
}

// handleClientCapa records a client's capabilities for CLIENT LIST and ignores unknown ones. A
// Valkey replica sends REDIRECT errors to clients with the redirect capability, but the client port
// forwards their requests instead.
func handleClientCapa(s *frontEnd, cmd call) {
	for _, capability := range cmd.args[2:] {
		s.followsRedirects = s.followsRedirects || resp.EqualFold(capability, "redirect")
	}
	s.publishInfo()
	s.out.OK()
}

// handleImportSource replies as Valkey does when import-mode is off. VegaDB has no import mode.
func handleImportSource(s *frontEnd, cmd call) {
	if !resp.EqualFold(cmd.args[2], "off") {
		s.out.Errf("Server is not in import mode")
		return
	}
	s.out.OK()
}

// pauseClients executes CLIENT PAUSE in this process.
func pauseClients(s *Service, w *resp.Writer, args [][]byte) {
	d, err := parseTimeout(args[2])
	// The syntax is CLIENT PAUSE timeout [WRITE | ALL], and ALL is the default.
	all := len(args) == 3 || resp.EqualFold(args[3], "all")
	switch {
	case len(args) > 4:
		w.Error(request.ErrSyntax)
	case !all && !resp.EqualFold(args[3], "write"):
		w.Errf("CLIENT PAUSE mode must be WRITE or ALL")
	case err != nil:
		w.Error(err)
	default:
		s.connections.Pause.Start(d, all)
		w.OK()
	}
}

func unpauseClients(s *Service, w *resp.Writer, _ [][]byte) {
	s.connections.Pause.End()
	w.OK()
}

// hasUser reports whether a user with the given name exists.
func (s *Service) hasUser(name string) bool { return s.process.Users.Find(name) != nil }

// handleClientKill executes CLIENT KILL. Other connections are closed by a broadcast. If the filter
// also matches the caller, its connection is closed after the reply.
func handleClientKill(s *frontEnd, cmd call) {
	filter, err := clients.ParseKill(cmd.args[2:], s.service.clientScope(s.conn.ID))
	if err != nil {
		s.out.Error(err)
		return
	}
	killsItself := filter.Matches(new(Describe(s.conn)))
	oldSyntax := len(cmd.args) == 3 // the old syntax: CLIENT KILL 127.0.0.1:4000
	if oldSyntax {
		cmd.args = resp.Args("client", "kill", "addr", string(cmd.args[2]))
	}
	cmd.args = s.exceptCaller(cmd.args)
	s.broadcast(cmd, func(start int) {
		if killsItself {
			defer s.conn.Fail(metrics.ClosedKilled, errors.New("CLIENT KILL by the client itself"))
		}
		// The broadcast's count excludes the caller, so replace it with the final reply. An error,
		// which is not an integer (':'), is left as it is.
		reply, _, _ := resp.CutReply(s.out.Buf[start:])
		if reply.Kind != ':' {
			return
		}
		s.out.Truncate(start)
		switch killed := reply.N + int64(boolToInt(killsItself)); {
		case !oldSyntax:
			s.out.Int(killed)
		case killed == 0:
			s.out.Errf("No such client")
		default:
			s.out.OK()
		}
	})
}

// killClients executes CLIENT KILL in this process, and replies with the number of connections that
// it closed.
func killClients(s *Service, w *resp.Writer, args [][]byte) {
	filter, err := clients.ParseKill(args[2:], s.clientScope(0))
	if err != nil {
		w.Error(err)
		return
	}
	killed := 0
	for _, conn := range s.connections.Clients() {
		if filter.Matches(new(Describe(conn))) {
			s.connections.Disconnect(conn, metrics.ClosedKilled, "CLIENT KILL")
			killed++
		}
	}
	w.Count(killed)
}

// replyMode is the mode set by CLIENT REPLY, which lets a client suppress replies.
type replyMode uint8

const (
	replyOn   replyMode = iota
	replySkip           // suppress the reply to the next command
	replyOff
)

func handleClientReply(s *frontEnd, cmd call) {
	switch strings.ToLower(string(cmd.args[2])) {
	case "on":
		s.replyMode = replyOn
		s.conn.SetMuted(false)
		s.out.OK()
	case "off":
		s.replyMode = replyOff
		s.conn.SetMuted(true)
	case "skip":
		if s.replyMode == replyOn {
			s.replyMode = replySkip
		}
	default:
		s.out.Error(request.ErrSyntax)
	}
}

// silence holds the state from before a command whose reply is suppressed.
type silence struct {
	mode        replyMode
	mark        int // length of the output
	nonePending bool
}

// beginSilence starts suppressing the reply to a command, and returns the argument for endSilence.
// Messages and the confirmations of the subscribe and unsubscribe commands are still sent.
func (s *frontEnd) beginSilence(spec *command.Spec) silence {
	before := silence{mode: s.replyMode, mark: len(s.out.Buf), nonePending: !s.hasPending()}
	s.conn.SetMuted(spec == nil || !spec.Has(command.Subscribes))
	if s.replyMode == replySkip {
		s.replyMode = replyOn
	}
	return before
}

// endSilence discards the reply to the command that has been executed since beginSilence.
func (s *frontEnd) endSilence(before silence) {
	switch {
	case s.conn.Postponed(): // it will be executed later
		s.replyMode = before.mode
	// The reply can be truncated from the output only if no earlier replies were pending. Otherwise,
	// they could be appended after the mark, and the command has a muted pending reply instead.
	case s.conn.Muted() && before.nonePending:
		s.out.Truncate(before.mark)
	}
	s.conn.SetMuted(false)
}

// errNoDebugger is the reply to SCRIPT DEBUG YES.
var errNoDebugger = resp.Err("script debugging is not supported")

func handleScriptDebug(s *frontEnd, cmd call) {
	switch strings.ToLower(string(cmd.args[2])) {
	case "no":
		s.out.OK()
	case "yes", "sync":
		s.out.Error(errNoDebugger)
	default:
		s.out.Errf("Use SCRIPT DEBUG YES/SYNC/NO")
	}
}
