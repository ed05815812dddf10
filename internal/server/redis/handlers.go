package redis

import (
	"fmt"
	"maps"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// A handler executes a KindServer command, which is one that concerns the connection or the server
// rather than individual keys. It either writes the reply to s.out or starts an asynchronous reply.
type handler func(s *frontEnd, cmd call)

// A call is a command as the client sent it. args[0] is the command name.
type call struct {
	spec *command.Spec
	args [][]byte
}

// newHandlers returns the handlers of all KindServer commands, indexed by Spec.ID. It panics if a
// command has no handler or a handler has no command.
//
// If hasNode is false, as it is in vega-router, the commands that concern a single node get
// handlers that reject them.
func newHandlers(table *command.Table, stateless []statelessFunc, hasNode bool) []handler {
	named := basicHandlers()
	for _, group := range []map[string]handler{
		aclHandlers(), clusterHandlers(), monitoringHandlers(), sentinelHandlers(),
		commandLogHandlers(), hotKeysHandlers(),
	} {
		maps.Copy(named, group)
	}
	for _, name := range []string{"scan", "keys", "dbsize", "randomkey"} {
		named[name] = handleOnBackend
	}
	broadcasts := broadcastCommands()
	h := make([]handler, table.MaxID()+1)
	for id := range h {
		spec := table.ByID(uint16(id))
		if spec.Kind != command.KindServer {
			continue
		}
		name := spec.FullName()
		switch {
		case !hasNode && spec.Tag == command.TagShutdown:
			h[id] = rejectWith("clients cannot stop a router; send SIGTERM to its process")
		case !hasNode && spec.Has(command.NeedsNode):
			h[id] = rejectWith("a router does not support this command: connect to a node")
		case named[name] != nil:
			h[id] = named[name]
		case broadcasts[name] != nil:
			h[id] = handleBroadcast
		case stateless[id] != nil:
			h[id] = handleStateless
		case len(spec.Subs) > 0: // a container, for which Resolve returns a subcommand or an error
		default:
			panic(fmt.Sprintf("server: no handler for %s", name))
		}
		delete(named, name)
	}
	// The loop above deleted every name that it found in the table, so any remaining handler has no
	// command.
	for name := range named {
		panic(fmt.Sprintf("server: handler for %s, which is not in the command table", name))
	}
	restrictToClusterPort(table, h, stateless)
	return h
}

// basicHandlers returns the handlers that are not part of a larger group.
func basicHandlers() map[string]handler {
	return map[string]handler{
		// The connection
		"ping": handlePing,
		"auth": handleAuth, "hello": handleHello, "quit": handleQuit, "reset": handleReset,

		// Databases
		"select":   handleSelect,
		"move":     handleMove,
		"swapdb":   handleSwap,
		"flushall": handleFlush, "flushdb": handleFlush,

		// CLIENT and MONITOR
		"client|setname": handleSetName,
		"client|setinfo": handleSetInfo,
		"client|getname": handleGetName,
		"client|id":      func(s *frontEnd, _ call) { s.out.Int(int64(s.conn.ID)) },
		"client|info": func(s *frontEnd, _ call) {
			s.publishActivity()
			own := Describe(s.conn)
			s.out.Verbatim("txt", own.Line(s.shared.NowMs()))
		},
		"client|list":     handleClientList,
		"client|tracking": handleTracking,
		"client|caching": func(s *frontEnd, cmd call) {
			writeOKOr(s.out, s.tracker.Choose(cmd.args[2]))
		},
		"client|trackinginfo": func(s *frontEnd, _ call) { s.tracker.WriteInfo(s.out) },
		"client|getredir":     func(s *frontEnd, _ call) { s.out.Int(s.tracker.Redirect()) },
		"client|kill":         handleClientKill, "client|reply": handleClientReply,
		"client|no-evict": handleClientSwitch, "client|no-touch": handleClientNoTouch,
		"client|capa": handleClientCapa, "client|import-source": handleImportSource,
		"monitor": handleMonitor,

		// The server and its settings
		"save": handleSave, "bgsave": handleBGSave,
		"info":           handleInfo,
		"config|get":     handleConfigGet,
		"config|set":     handleConfigSet,
		"config|rewrite": handleSlowBroadcast,
		"bgrewriteaof":   handleRewrite,
		"module|list":    func(s *frontEnd, _ call) { writeModules(s.out) },
		"config|resetstat": func(s *frontEnd, _ call) {
			s.shared.Stats.Counters.Reset()
			s.out.OK()
		},
		"shutdown": handleShutdown,
		"replconf": func(s *frontEnd, cmd call) { s.download.Configure(s.out, cmd.args) },
		"sync":     func(s *frontEnd, _ call) { s.download.Begin(s.conn) },

		// Channels
		"subscribe": subscribeHandler(pubsub.Channel), "unsubscribe": unsubscribeHandler(pubsub.Channel),
		"psubscribe": subscribeHandler(pubsub.Pattern), "punsubscribe": unsubscribeHandler(pubsub.Pattern),
		"ssubscribe": subscribeHandler(pubsub.Sharded), "sunsubscribe": unsubscribeHandler(pubsub.Sharded),
		"publish": publishHandler(pubsub.Channel), "spublish": publishHandler(pubsub.Sharded),

		// Transactions
		"multi": handleMulti, "exec": handleExec, "discard": handleDiscard,
		"watch": handleWatch, "unwatch": handleUnwatch,

		// VEGA
		"vega|consistency": handleVegaConsistency,
		"vega|info":        handleVegaInfo,
		"vega|trace":       handleVegaTrace,

		// Scripts
		"script|debug": handleScriptDebug,
		"script|load":  handleSlowBroadcast,
	}
}

// rejectWith returns a handler that always replies with the given error text.
func rejectWith(text string) handler {
	return func(s *frontEnd, _ call) { s.out.Error(resp.Err(text)) }
}
