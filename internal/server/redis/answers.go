package redis

import (
	"cmp"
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
	// redisCluster is set for a client of the Redis Cluster port.
	redisCluster bool
}

// answer writes the reply to a question.
type answer func(s *Service, w *resp.Writer, q question)

// newAnswers returns the answers by Spec.ID; nil for other commands. Some of these commands also have a
// handler, because they can wait or say more if a connection sends them. Example: WAIT.
func newAnswers(table *command.Table) []answer {
	named := map[string]answer{
		"ping":     func(_ *Service, w *resp.Writer, q question) { writePing(w, q.Args) },
		"echo":     func(_ *Service, w *resp.Writer, q question) { w.Bulk(q.Args[1]) },
		"time":     func(_ *Service, w *resp.Writer, q question) { writeTime(w, q.now) },
		"unwatch":  func(_ *Service, w *resp.Writer, _ question) { w.OK() },
		"lastsave": func(s *Service, w *resp.Writer, _ question) { w.Int(s.lastSaveUnix()) },
		// These two cannot ask other nodes here, so they know of no replica.
		"wait": func(_ *Service, w *resp.Writer, _ question) { w.Int(0) },
		"waitaof": func(s *Service, w *resp.Writer, _ question) {
			t, _ := s.Local.Topology()
			w.List(boolToInt(s.Durability == wire.DurabilityAlways && len(t.Nodes) <= 1), 0)
		},
		"info": func(s *Service, w *resp.Writer, q question) {
			writeInfo(w, q.Args, infoView{Service: s, asCluster: q.redisCluster}, infoSections(s))
		},
		"lolwut": func(s *Service, w *resp.Writer, _ question) {
			w.BulkString("VegaDB ver. " + s.Version + "\n")
		},
		"memory|stats":  answerMemoryStats,
		"memory|doctor": answerMemoryDoctor,
		"cluster|myid":  func(s *Service, w *resp.Writer, _ question) { w.BulkString(s.MyRedisID()) },
		"cluster|keyslot": func(_ *Service, w *resp.Writer, q question) {
			w.Int(int64(request.SlotOfKey(q.Args[2])))
		},
	}
	for name := range broadcastCommands() {
		named[name] = func(s *Service, w *resp.Writer, q question) {
			s.Broadcast(s.Ctx, w, q.user, q.Spec, q.Args, s.HasProxy())
		}
	}
	all := make([]answer, table.MaxID()+1)
	for name, a := range named {
		all[table.Find(name).ID] = a
	}
	for id := range all {
		switch spec := table.ByID(uint16(id)); {
		case spec.Tag == command.TagHelp:
			all[id] = func(_ *Service, w *resp.Writer, _ question) { catalog.WriteHelp(w, spec.Parent) }
		case cmp.Or(spec.Parent, spec).Tag == command.TagCommand:
			all[id] = answerCommand
		}
	}
	return all
}

// handleQuestion is the handler of the commands that have only an answer.
func handleQuestion(s *frontEnd, cmd call) {
	// The reply to COMMAND grows by kilobytes with each name in the request.
	request.BeginLimit(s.out, &s.limit, s.settings().OutputLimit, s.conn.Client())
	q := question{
		Command: request.Command{Spec: cmd.spec, Args: cmd.args},
		user:    s.conn.Login.User,
		now:     s.shared.Clock(),

		redisCluster: s.conn.RedisCluster,
	}
	s.service.answers[cmd.spec.ID](s.service, s.out, q)
	request.EndLimit(s.out, &s.limit)
}

func answerCommand(s *Service, w *resp.Writer, q question) {
	catalog.WriteCommand(s.Commands, w, q.Args)
}
