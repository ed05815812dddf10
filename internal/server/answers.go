package server

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/catalog"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// question is a command that needs neither data nor a connection. So a client, a transaction and a
// script get its reply from the same function.
type question struct {
	request.Command
	user *auth.User
	now  time.Time // it stands still while a script runs
}

// answer writes the reply to a question.
type answer func(s *Server, w *resp.Writer, q question)

// newAnswers returns the answers by Spec.ID; nil for other commands. Some of these commands also have a
// handler, because they can wait or say more if a connection sends them. Example: WAIT.
func newAnswers(table *command.Table) []answer {
	named := map[string]answer{
		"ping":     func(_ *Server, w *resp.Writer, q question) { writePing(w, q.Spec, q.Args) },
		"echo":     func(_ *Server, w *resp.Writer, q question) { w.Bulk(q.Args[1]) },
		"time":     func(_ *Server, w *resp.Writer, q question) { writeTime(w, q.now) },
		"unwatch":  func(_ *Server, w *resp.Writer, _ question) { w.OK() },
		"lastsave": func(s *Server, w *resp.Writer, _ question) { w.Int(s.lastSaveUnix()) },
		"wait":     func(s *Server, w *resp.Writer, _ question) { w.Int(s.replicasWith()) },
		"waitaof": func(s *Server, w *resp.Writer, _ question) {
			synced := int64(BoolInt(s.durability == wire.DurabilityAlways))
			writeOnDisk(w, synced, synced*s.replicasWith())
		},
		"info": func(s *Server, w *resp.Writer, q question) {
			writeInfo(w, q.Args, &Session{srv: s}, infoSections(s))
		},
		"cluster|keyslot": func(_ *Server, w *resp.Writer, q question) {
			w.Int(int64(request.SlotOfKey(q.Args[2])))
		},
		"script|load":   func(s *Server, w *resp.Writer, q question) { s.loadScript(w, string(q.Args[2])) },
		"script|exists": answerScriptExists,
	}
	for name, c := range broadcastCommands {
		if !c.ownHandler {
			named[name] = func(s *Server, w *resp.Writer, q question) {
				s.broadcast(s.ctx, w, q.user, q.Spec, q.Args, s.local.Clustered())
			}
		}
	}
	all := make([]answer, table.MaxID()+1)
	for name, a := range named {
		all[table.Find(name).ID] = a
	}
	introspection := table.Find("command")
	for _, spec := range append([]*command.Spec{introspection}, introspection.Subs...) {
		if spec.Name != "help" {
			all[spec.ID] = answerCommand
		}
	}
	return all
}

// handleQuestion is the handler of the commands that have only an answer.
func handleQuestion(s *respSession, spec *command.Spec, args [][]byte) {
	// The reply to COMMAND grows by kilobytes with each name in the request.
	request.BeginLimit(&s.w, &s.limit, s.srv.live.Current().OutputLimit, backendClient{s.Session})
	q := question{Command: request.Command{Spec: spec, Args: args}, user: s.login.user, now: s.srv.opts.Clock()}
	s.srv.answers[spec.ID](s.srv, &s.w, q)
	request.EndLimit(&s.w, &s.limit)
}

func answerCommand(s *Server, w *resp.Writer, q question) { catalog.WriteCommand(s.table, w, q.Args) }
