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

// Commands that change what other connections, or this one, may do.

// handleClientSwitch checks for ON or OFF. CLIENT NO-EVICT needs no more, because VegaDB disconnects no
// clients to free memory.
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

// handleClientCapa records the capabilities of a client for CLIENT LIST, and ignores unknown ones. Valkey
// sends REDIRECT to such clients at a replica; the client port forwards their requests instead.
func handleClientCapa(s *frontEnd, cmd call) {
	for _, capability := range cmd.args[2:] {
		s.followsRedirects = s.followsRedirects || resp.EqualFold(capability, "redirect")
	}
	s.publishInfo()
	s.out.OK()
}

// handleImportSource answers as Valkey does without import-mode, which VegaDB cannot turn on.
func handleImportSource(s *frontEnd, cmd call) {
	if !resp.EqualFold(cmd.args[2], "off") {
		s.out.Errf("Server is not in import mode")
		return
	}
	s.out.OK()
}

// pauseClients executes CLIENT PAUSE for this process.
func pauseClients(s *Service, w *resp.Writer, args [][]byte) {
	d, err := parseTimeout(args[2])
	all := len(args) == 3 || resp.EqualFold(args[3], "all")
	switch {
	case len(args) > 4:
		w.Error(request.ErrSyntax)
	case !all && !resp.EqualFold(args[3], "write"):
		w.Errf("CLIENT PAUSE mode must be WRITE or ALL")
	case err != nil:
		w.Error(err)
	default:
		s.Pause.Start(d, all)
		w.OK()
	}
}

func unpauseClients(s *Service, w *resp.Writer, _ [][]byte) {
	s.Pause.End()
	w.OK()
}

// hasUser reports whether there is a user with this name.
func (s *Service) hasUser(name string) bool { return s.Users.Find(name) != nil }

// handleClientKill lets a broadcast close the other connections. The client's own one is closed after the reply.
func handleClientKill(s *frontEnd, cmd call) {
	filter, err := clients.ParseKill(cmd.args[2:], s.service.clientScope(s.conn.ID))
	if err != nil {
		s.out.Error(err)
		return
	}
	killsItself := filter.Matches(new(Describe(s.conn)))
	old := len(cmd.args) == 3 // CLIENT KILL 127.0.0.1:4000
	if old {
		cmd.args = resp.Args("client", "kill", "addr", string(cmd.args[2]))
	}
	cmd.args = s.exceptCaller(cmd.args)
	s.broadcast(cmd, func(start int) {
		if killsItself {
			defer s.conn.Fail(metrics.ClosedKilled, errors.New("CLIENT KILL by the client itself"))
		}
		reply, _, _ := resp.CutReply(s.out.Buf[start:])
		if reply.Kind != ':' {
			return
		}
		s.out.Truncate(start)
		switch killed := reply.N + int64(boolToInt(killsItself)); {
		case !old:
			s.out.Int(killed)
		case killed == 0:
			s.out.Errf("No such client")
		default:
			s.out.OK()
		}
	})
}

// killClients executes CLIENT KILL for this process, and replies with the number of closed connections.
func killClients(s *Service, w *resp.Writer, args [][]byte) {
	filter, err := clients.ParseKill(args[2:], s.clientScope(0))
	if err != nil {
		w.Error(err)
		return
	}
	killed := 0
	for _, conn := range s.Clients() {
		if filter.Matches(new(Describe(conn))) {
			s.Disconnect(conn, metrics.ClosedKilled, "CLIENT KILL")
			killed++
		}
	}
	w.Count(killed)
}

// replyMode says which replies a connection does not want (CLIENT REPLY).
type replyMode uint8

const (
	replyOn   replyMode = iota
	replySkip           // not the reply to the next command
	replyOff
)

func handleClientReply(s *frontEnd, cmd call) {
	switch strings.ToLower(string(cmd.args[2])) {
	case "on":
		s.replyMode = replyOn
		s.conn.Muted = false
		s.out.OK()
	case "off":
		s.replyMode = replyOff
		s.conn.Muted = true
	case "skip":
		if s.replyMode == replyOn {
			s.replyMode = replySkip
		}
	default:
		s.out.Error(request.ErrSyntax)
	}
}

// executeSilently executes a command whose reply the client does not want. Messages, and the
// confirmations of SUBSCRIBE and its relatives, are sent all the same.
func (s *frontEnd) executeSilently(spec *command.Spec, args [][]byte, err error) {
	before := s.replyMode
	s.conn.Muted = spec == nil || !spec.Has(command.Subscribes)
	// otherwise earlier replies may be added, and this one has a pending reply
	mark := len(s.out.Buf)
	alone := !s.hasPending()
	if before == replySkip {
		s.replyMode = replyOn
	}
	s.dispatch(spec, args, err)
	switch {
	case s.conn.Postponed: // it will be executed later
		s.replyMode = before
	case s.conn.Muted && alone:
		s.out.Truncate(mark)
	}
	s.conn.Muted = false
}

// errNoDebugger refuses SCRIPT DEBUG YES.
var errNoDebugger = resp.Err("there is no debugger for scripts")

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
