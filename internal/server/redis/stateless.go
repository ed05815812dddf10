package redis

import (
	"cmp"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/builtin"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A statelessCall is an invocation of a command that needs neither data nor a connection, such as
// PING or TIME. The same function can therefore serve it whether it comes directly from a client,
// from a transaction or from a script.
type statelessCall struct {
	request.Command
	user *auth.User
	now  time.Time // frozen for the duration of a script
	// redisCluster is set if the client is connected to the Redis Cluster port.
	redisCluster bool
}

// A statelessFunc executes a statelessCall and writes the reply to w.
type statelessFunc func(s *Service, w *resp.Writer, q statelessCall)

// newStatelessFuncs returns the stateless functions, indexed by Spec.ID, with nil entries for all
// other commands. Subcommands are named "parent|subcommand" in the table.
//
// Some of these commands, such as WAIT, also have a regular handler, which is used when the command
// arrives directly on a connection and can therefore block or report more.
func newStatelessFuncs(table *command.Table) []statelessFunc {
	byName := map[string]statelessFunc{
		"ping":     func(_ *Service, w *resp.Writer, q statelessCall) { writePing(w, q.Args) },
		"echo":     func(_ *Service, w *resp.Writer, q statelessCall) { w.Bulk(q.Args[1]) },
		"time":     func(_ *Service, w *resp.Writer, q statelessCall) { writeTime(w, q.now) },
		"unwatch":  func(_ *Service, w *resp.Writer, _ statelessCall) { w.OK() },
		"lastsave": func(s *Service, w *resp.Writer, _ statelessCall) { w.Int(s.lastSaveUnix()) },
		// WAIT and WAITAOF cannot block in a transaction or a script, so they report zero replicas
		// without querying other nodes.
		"wait": func(_ *Service, w *resp.Writer, _ statelessCall) { w.Int(0) },
		"waitaof": func(s *Service, w *resp.Writer, _ statelessCall) {
			t, _ := s.process.Local.Topology()
			// The first number is the count of local copies on disk. It is known to be 1 only on a
			// single node that syncs every write.
			w.List(boolToInt(s.process.Durability == wire.DurabilityAlways && len(t.Nodes) <= 1), 0)
		},
		"info": func(s *Service, w *resp.Writer, q statelessCall) {
			writeInfo(w, q.Args, infoView{Service: s, asCluster: q.redisCluster}, infoSections(s))
		},
		"lolwut": func(s *Service, w *resp.Writer, _ statelessCall) {
			w.BulkString("VegaDB ver. " + s.process.Version + "\n")
		},
		"memory|stats":  replyMemoryStats,
		"memory|doctor": replyMemoryDoctor,
		"cluster|myid":  func(s *Service, w *resp.Writer, _ statelessCall) { w.BulkString(s.MyRedisID()) },
		"cluster|keyslot": func(_ *Service, w *resp.Writer, q statelessCall) {
			w.Int(int64(request.SlotOfKey(q.Args[2])))
		},
	}
	// Broadcast commands are sent to every node, so they need no connection state either.
	for name := range broadcastCommands() {
		byName[name] = func(s *Service, w *resp.Writer, q statelessCall) {
			s.Broadcast(s.process.Ctx, w, q.user, q.Spec, q.Args, s.process.HasProxy())
		}
	}
	funcs := make([]statelessFunc, table.MaxID()+1)
	for name, fn := range byName {
		funcs[table.Find(name).ID] = fn
	}
	// The HELP subcommands and the COMMAND family are served from the command catalog.
	for id := range funcs {
		switch spec := table.ByID(uint16(id)); {
		case spec.Tag == command.TagHelp:
			funcs[id] = func(_ *Service, w *resp.Writer, _ statelessCall) { builtin.WriteHelp(w, spec.Parent) }
		case cmp.Or(spec.Parent, spec).Tag == command.TagCommand:
			funcs[id] = replyCommand
		}
	}
	return funcs
}

// handleStateless is the handler for commands that are implemented only by a statelessFunc.
func handleStateless(s *frontEnd, cmd call) {
	// Limit the reply's size, because each name in a COMMAND request adds kilobytes to it.
	s.limit = resp.Limit{Bytes: int(s.settings().OutputLimit)}
	s.out.BeginLimit(&s.limit)
	q := statelessCall{
		Command: request.Command{Spec: cmd.spec, Args: cmd.args},
		user:    s.conn.Login.User,
		now:     s.shared.Time(),

		redisCluster: s.conn.RedisCluster,
	}
	s.service.stateless[cmd.spec.ID](s.service, s.out, q)
	if size, _ := s.out.EndLimit(); size > s.limit.Bytes {
		s.out.Error(command.ErrReplyLimit)
	}
}

// replyCommand is the statelessFunc for COMMAND and its subcommands.
func replyCommand(s *Service, w *resp.Writer, q statelessCall) {
	builtin.WriteCommand(s.process.Commands, w, q.Args)
}
