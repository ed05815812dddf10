package redis

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/catalog"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// handler executes a command of kind KindServer. It writes the reply to s.w, or starts an asynchronous
// reply.
type handler func(s *frontEnd, spec *command.Spec, args [][]byte)

// handlers holds the handlers by Spec.ID.
type handlers []handler

// serve calls the handler of spec.
func (h handlers) serve(s *frontEnd, spec *command.Spec, args [][]byte) { h[spec.ID](s, spec, args) }

// newHandlers assigns the handlers to the KindServer commands. If a command or a handler has no partner,
// all tests of this package fail.
//
// Without a node (in vega-router), commands about a single node are refused.
func newHandlers(table *command.Table, answers []answer, hasNode bool) handlers {
	named := map[string]handler{}
	for _, group := range []map[string]handler{
		connectionHandlers(),
		databaseHandlers(),
		sentinelHandlers(),
		clientHandlers(),
		trackingHandlers(),
		clientControlHandlers(),
		aclHandlers(),
		serverHandlers(),
		monitoringHandlers(),
		clusterHandlers(),
		pubsubHandlers(),
		transactionHandlers(),
		vegaHandlers(),
		scriptHandlers(),
		broadcastHandlers(),
	} {
		for name, h := range group {
			named[name] = h
		}
	}
	for _, name := range []string{"scan", "keys", "dbsize", "randomkey", "flushall", "flushdb"} {
		named[name] = handleOnBackend
	}
	if !hasNode {
		for name, refusal := range nodeCommands() {
			named[name] = func(s *frontEnd, _ *command.Spec, _ [][]byte) { s.conn.Out.Error(refusal) }
		}
	}
	h := make(handlers, table.MaxID()+1)
	for id := range h {
		spec := table.ByID(uint16(id))
		if spec.Kind != command.KindServer {
			continue
		}
		name := spec.FullName()
		switch {
		case named[name] != nil:
			h[id] = named[name]
			delete(named, name)
		case spec.Parent != nil && spec.Name == "help":
			h[id] = func(s *frontEnd, spec *command.Spec, _ [][]byte) { catalog.WriteHelp(&s.conn.Out, spec.Parent) }
		case answers[id] != nil:
			h[id] = handleQuestion
		case len(spec.Subs) > 0: // Resolve returns one of them, or an error
		default:
			panic(fmt.Sprintf("server: no handler for %s", name))
		}
	}
	for name := range named {
		panic(fmt.Sprintf("server: handler for %s, which is not in the command table", name))
	}
	return h
}

// nodeCommands returns the commands that need a node, with the errors of a process without one.
func nodeCommands() map[string]*resp.Error {
	askANode := &resp.Error{Code: "ERR", Text: "a router does not support this command: connect to a node"}
	return map[string]*resp.Error{
		"save": askANode, "bgsave": askANode, "bgrewriteaof": askANode, "lastsave": askANode,
		"acl|setuser": askANode, "acl|deluser": askANode, "acl|save": askANode,
		"config|rewrite": {Code: "ERR", Text: "The server is running without a config file"},
		"shutdown":       {Code: "ERR", Text: "clients cannot stop a router; send SIGTERM to its process"},
	}
}
