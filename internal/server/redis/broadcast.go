package redis

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// Each node has its own subscribers, running scripts, script cache and settings. The client port and the
// router look like one server, so they send a command about these to all nodes, and join the replies.

// broadcastCommand is such a command.
type broadcastCommand struct {
	// executes it for this process; may wait in a cluster, if kills is set
	here func(s *Service, w *resp.Writer, spec *command.Spec, args [][]byte)

	join func(replies [][]byte) []byte
	// everywhere executes it for all nodes, if that takes more than to join their replies.
	everywhere func(ctx context.Context, s *Service, w *resp.Writer, args [][]byte)
	// kills is set for commands that reach all nodes from a Redis Cluster port, too. For the others, clients
	// of Redis Cluster ask each node themselves.
	kills bool
	// lists is set if the reply is a list of channels, of which a user sees only its own.
	lists bool
}

var broadcastCommands = map[string]*broadcastCommand{
	"script|kill":          {here: killScript, join: proxy.Killed, kills: true},
	"function|kill":        {here: killScript, join: proxy.Killed, kills: true},
	"script|flush":         {here: flushScripts, join: proxy.AnyOK},
	"config|set":           {here: setHere, everywhere: setEverywhere},
	"config|get":           {here: getHere, everywhere: getWithNodes},
	"config|rewrite":       {here: rewriteHere, everywhere: rewriteEverywhere},
	"pubsub|channels":      {here: listChannels, join: proxy.Union, lists: true},
	"pubsub|shardchannels": {here: listChannels, join: proxy.Union, lists: true},
	"pubsub|numsub":        {here: countSubscribers, join: proxy.Sum},
	"pubsub|shardnumsub":   {here: countSubscribers, join: proxy.Sum},
	"pubsub|numpat":        {here: countPatterns, join: proxy.Sum},
}

// broadcastOf returns nil for other commands.
func broadcastOf(spec *command.Spec) *broadcastCommand {
	if spec.Kind != command.KindServer {
		return nil
	}
	return broadcastCommands[spec.FullName()]
}

func broadcastHandlers() map[string]handler {
	all := map[string]handler{}
	for name, c := range broadcastCommands {
		if c.everywhere == nil { // the others have their own handlers
			all[name] = handleBroadcast
		}
	}
	return all
}

func handleBroadcast(s *frontEnd, cmd call) {
	toAll := s.conn.UsesProxy() || (broadcastOf(cmd.spec).kills && s.shared.HasProxy())
	if !toAll {
		s.service.Broadcast(s.shared.Ctx, s.out, s.conn.Login.User, cmd.spec, cmd.args, false)
		return
	}
	own, user := request.CloneArgs(cmd.args), s.conn.Login.User
	s.async(cmd.spec, func(ctx context.Context, w *resp.Writer) {
		s.service.Broadcast(ctx, w, user, cmd.spec, own, true)
	}, nil)
}

// Broadcast executes a broadcastCommand on this node, or on all that answer.
func (s *Service) Broadcast(ctx context.Context, w *resp.Writer, user *auth.User,
	spec *command.Spec, args [][]byte, toAll bool,
) {
	c := broadcastOf(spec)
	if user != auth.Everybody() && setsRequirePass(spec.FullName(), args) {
		w.Error(errRequirePassForwarded) // only a node that has stored the password sends it
		return
	}
	if c.lists && !user.Unrestricted() {
		all := resp.Writer{Proto: w.Proto}
		s.Broadcast(ctx, &all, auth.Everybody(), spec, args, toAll)
		w.Buf = append(w.Buf, proxy.Filter(all.Buf, user.SeesChannel)...)
		return
	}
	if !toAll {
		c.here(s, w, spec, args)
		return
	}
	if c.everywhere != nil {
		c.everywhere(ctx, s, w, args)
		return
	}
	if !s.HasNode() {
		c.here(s, &resp.Writer{}, spec, args) // a router has a script cache, too
	}
	replies, err := s.Options.Cluster.ForwardToAll(ctx, commandRequest(w.Proto, args))
	if err != nil {
		proxy.WriteError(w, err)
		return
	}
	w.Buf = append(w.Buf, c.join(replies)...)
}

// commandRequest wraps a command for other nodes, which then reply in this version of RESP.
func commandRequest(proto int, args [][]byte) *wire.Request {
	return &wire.Request{Op: wire.OpCommand, Body: proxy.CommandBody(proto, args)}
}
