package redis

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// Each node and router has its own clients, subscribers, running scripts, script cache and settings. A command
// with command.ScopeCluster that concerns these is broadcast: a node sends it to all nodes and routers, and joins
// their replies. A router lets one node do that, because only nodes know the routers (routers.go).
//
//	client ─▶ router ─▶ node ─┬─▶ each node, including itself: a native COMMAND
//	                          └─▶ each router: the reply to its poll

// broadcastCommand is such a command.
type broadcastCommand struct {
	// here executes it for this process. SCRIPT KILL and its relatives may wait in a cluster.
	here func(s *Service, w *resp.Writer, args [][]byte)

	join func(replies [][]byte) []byte
	// everywhere executes it for the cluster, if that takes more than to join the replies.
	everywhere func(ctx context.Context, s *Service, w *resp.Writer, args [][]byte)
	reach      reach
	// anyPort is set for commands that are broadcast from a Redis Cluster port, too. For the others, clients
	// of Redis Cluster ask each node themselves.
	anyPort bool
	// idempotent is set if running the command twice does no harm. untilDown implies it.
	idempotent bool
	// oneClient is set if the command concerns a single client, and so need not go on if this process has it.
	oneClient bool
	// lists is set if the reply is a list of channels, of which a user sees only its own.
	lists bool
}

// reach says which processes get a broadcast, and which of them must answer. By default, all get it, and those
// must answer that are not known to be down: they serve no client.
type reach uint8

const (
	// nodesOnly leaves out the routers.
	nodesOnly reach = 1 << iota
	// evenIfDown makes it an error that a process is down, because it would return without the change.
	evenIfDown
	// bestEffort makes it no error that a process does not answer.
	bestEffort
	// untilDown repeats a command that only reads until each node has answered or is known to be down. So a failover
	// delays it, like a command on keys, instead of failing it.
	untilDown
)

// broadcastCommands returns the commands by their full names.
func broadcastCommands() map[string]*broadcastCommand {
	findScripts := &broadcastCommand{
		here: findScriptsHere, everywhere: findScriptsEverywhere, anyPort: true, idempotent: true,
	}
	return map[string]*broadcastCommand{
		"client|list":          {here: listClients, join: proxy.Concat, reach: untilDown},
		"client|unblock":       {here: unblockClient, join: proxy.Sum, oneClient: true},
		"client|kill":          {here: killClients, join: proxy.Sum, reach: evenIfDown},
		"client|pause":         {here: pauseClients, join: proxy.AnyOK, reach: evenIfDown},
		"client|unpause":       {here: unpauseClients, join: proxy.AnyOK, reach: evenIfDown},
		"script|kill":          {here: killScript(false), join: proxy.Killed, reach: nodesOnly, anyPort: true},
		"function|kill":        {here: killScript(true), join: proxy.Killed, reach: nodesOnly, anyPort: true},
		"script|load":          {here: loadScript, everywhere: loadEverywhere, anyPort: true, idempotent: true},
		"script|flush":         {here: flushScripts, everywhere: flushEverywhere, anyPort: true},
		"script|exists":        findScripts,
		"script|show":          findScripts,
		"config|set":           {here: setHere, everywhere: setEverywhere, reach: nodesOnly},
		"config|get":           {here: getHere, everywhere: getWithNodes, reach: nodesOnly, idempotent: true},
		"config|rewrite":       {here: rewriteHere, join: proxy.AnyOK, reach: nodesOnly | evenIfDown},
		"pubsub|channels":      {here: listChannels, join: proxy.Union, lists: true, reach: untilDown},
		"pubsub|shardchannels": {here: listChannels, join: proxy.Union, lists: true, reach: untilDown},
		"pubsub|numsub":        {here: countSubscribers, join: proxy.Sum, reach: untilDown},
		"pubsub|shardnumsub":   {here: countSubscribers, join: proxy.Sum, reach: untilDown},
		"pubsub|numpat":        {here: countPatterns, join: proxy.Sum, reach: untilDown},
	}
}

func handleBroadcast(s *frontEnd, cmd call) { s.broadcast(cmd, nil) }

// handleSlowBroadcast is for a command that takes long even in one process.
func handleSlowBroadcast(s *frontEnd, cmd call) { s.broadcastInBackground(cmd) }

// reachesOthers reports whether the client's broadcastCommand concerns other processes.
func (s *frontEnd) reachesOthers(spec *command.Spec) bool {
	if s.conn.RedisCluster && !s.service.broadcasts[spec.FullName()].anyPort {
		return false
	}
	return s.shared.HasProxy() || len(s.service.routers.all()) > 0
}

// broadcast executes a broadcastCommand for the client. For finish, see replyNote.
func (s *frontEnd) broadcast(cmd call, finish func(start int)) {
	if s.reachesOthers(cmd.spec) {
		noteOf(s.broadcastInBackground(cmd)).finish = finish
		return
	}
	start := len(s.out.Buf)
	s.service.Broadcast(s.shared.Ctx, s.out, s.conn.Login.User, cmd.spec, cmd.args, false)
	if finish != nil {
		finish(start)
	}
}

func (s *frontEnd) broadcastInBackground(cmd call) *session.PendingReply {
	args := request.CloneArgs(cmd.args)
	user := s.conn.Login.User
	toAll := s.reachesOthers(cmd.spec)
	lookup := s.service.lookupKey(cmd.spec, args)
	overlaps := s.repeatsScriptLookup(lookup)
	pending := s.conn.InBackground(func(ctx context.Context, w *resp.Writer) error {
		s.service.Broadcast(ctx, w, user, cmd.spec, args, toAll)
		foundAll := lookup != "" && request.ErrorCode(w.Buf) == "" && !bytes.Contains(w.Buf, []byte(":0"))
		if foundAll {
			s.service.lookups.add(lookup, s.shared.NowMs())
		}
		return nil
	})
	s.enqueue(pending, cmd.spec)
	if !overlaps {
		s.stopUntil(pending, nil)
	}
	return pending
}

// Broadcast executes a broadcastCommand in this process, or in all. The caller has checked the user's right to it.
func (s *Service) Broadcast(ctx context.Context, w *resp.Writer, user *auth.User,
	spec *command.Spec, args [][]byte, toAll bool,
) {
	c := s.broadcasts[spec.FullName()]
	switch {
	case user != auth.Everybody() && setsRequirePass(spec, args):
		w.Error(errRequirePassForwarded) // only a node that has stored the password sends it
	case c.lists && !user.Unrestricted():
		all := resp.Writer{Proto: w.Proto}
		s.Broadcast(ctx, &all, auth.Everybody(), spec, args, toAll)
		w.Raw(proxy.Filter(all.Buf, user.SeesChannel))
	case !toAll:
		c.here(s, w, args)
	case c.oneClient && s.succeedsHere(ctx, args):
		w.Int(1)
	case !s.HasNode() && c.reach&nodesOnly == 0:
		s.delegate(ctx, w, args)
	case c.everywhere != nil:
		c.everywhere(ctx, s, w, args)
	default:
		replies, err := s.askAll(ctx, w.Proto, args, c.reach)
		if err != nil {
			w.Error(err)
			return
		}
		w.Raw(c.join(replies))
	}
}

// succeedsHere executes a command for this process, and reports whether it has found its client.
func (s *Service) succeedsHere(ctx context.Context, args [][]byte) bool {
	reply, _ := s.executeHere(ctx, 2, args)
	return string(reply) == ":1\r\n"
}

// delegate lets a node broadcast a router's command.
func (s *Service) delegate(ctx context.Context, w *resp.Writer, args [][]byte) {
	req := commandRequest(w.Proto, args)
	req.OpFlags = wire.CommandToAll
	var reply wire.Response
	err := s.Cluster.Forward(ctx, proxy.AnyPartition, req, &reply)
	if err := cmp.Or(err, reply.Err()); err != nil {
		proxy.WriteError(w, err)
	} else {
		w.Raw(reply.Body)
	}
}

// recipient is a process that gets a broadcast.
type recipient struct {
	name string // for errors
	down bool
	ask  func(ctx context.Context, proto int, args [][]byte) ([]byte, error)
}

// recipients returns the processes that a broadcast from this one can reach.
func (s *Service) recipients(ctx context.Context, to reach) (all []recipient, err error) {
	if to&nodesOnly == 0 {
		all = s.routers.all()
	}
	isMember := s.HasNode() && s.HasProxy()
	if !isMember && (s.HasNode() || to&nodesOnly == 0) {
		all = append(all, recipient{name: "this server", ask: s.executeHere})
	}
	if !s.HasProxy() {
		return all, nil
	}
	members, err := s.Cluster.Members(ctx)
	for _, m := range members {
		ask := func(ctx context.Context, proto int, args [][]byte) ([]byte, error) {
			if to&untilDown != 0 {
				return s.askUntilDown(ctx, m, commandRequest(proto, args))
			}
			return m.Forward(ctx, commandRequest(proto, args))
		}
		all = append(all, recipient{"node " + m.Address, m.State == wire.NodeDown, ask})
	}
	return all, err
}

// askUntilDown sends a request to a node until it answers. It returns errDown as soon as the node is known to be down.
func (s *Service) askUntilDown(ctx context.Context, node proxy.Member, req *wire.Request) ([]byte, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for timeutil.Sleep(ctx, pollRetry) {
			if s.HasNode() && s.Local.Admin.SeesAsDown(node.ID) {
				cancel(errDown)
			}
		}
	}()
	for {
		reply, err := node.Forward(ctx, req)
		if err == nil {
			return reply, nil
		}
		if timeutil.Sleep(ctx, pollRetry) {
			continue
		}
		if context.Cause(ctx) == errDown {
			return nil, errDown
		}
		return nil, err
	}
}

// executeHere executes the share of this process in a broadcast.
func (s *Service) executeHere(_ context.Context, proto int, args [][]byte) ([]byte, error) {
	spec, err := s.Commands.Resolve(args)
	if err != nil || !s.IsBroadcast(spec) {
		return []byte("-ERR this version does not know the command\r\n"), nil
	}
	w := resp.Writer{Proto: proto}
	s.broadcasts[spec.FullName()].here(s, &w, args)
	return w.Buf, nil
}

// A process has these times for its reply. With the default of request-timeout, the error that names the process
// reaches a router before that gives up.
const (
	broadcastTimeout = 3 * time.Second
	untilDownTimeout = 4 * time.Second // a node counts as down after three seconds of silence
)

var errDown = wire.NewError(wire.Unavailable, "it is down")

// askAll sends a command to other processes, and returns the replies that arrive in time. Unless it also returns an
// error, there is at least one. The error names each process that must answer and has not, or that has refused a
// command which another has executed. A process that has not answered may still execute the command.
func (s *Service) askAll(ctx context.Context, proto int, args [][]byte, to reach) ([][]byte, *resp.Error) {
	timeout := broadcastTimeout
	if to&untilDown != 0 {
		if s.HasNode() && s.HasProxy() && !s.Local.Ready() {
			return nil, session.ErrLoading // this node would refuse each attempt
		}
		timeout = untilDownTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	all, err := s.recipients(ctx, to)
	if err != nil {
		return nil, proxy.RESPError(err)
	}
	replies := make([][]byte, len(all))
	errs := make([]error, len(all))
	var asking sync.WaitGroup
	for i, r := range all {
		if r.down {
			errs[i] = errDown
			continue
		}
		asking.Go(func() { replies[i], errs[i] = r.ask(ctx, proto, args) })
	}
	var problems []string
	if s.HasNode() && s.HasProxy() && to&(nodesOnly|bestEffort) == 0 {
		for _, name := range s.missedRouters(ctx) {
			problems = append(problems, "router "+name+": it does not reach this node")
		}
	}
	recipients := len(all) + len(problems)
	asking.Wait()

	var arrived [][]byte
	confirmed := 0
	for i, r := range all {
		excused := to&bestEffort != 0 || (errs[i] == errDown && to&evenIfDown == 0)
		if errs[i] != nil {
			if !excused {
				problems = append(problems, r.name+": "+proxy.RESPError(errs[i]).Text)
			}
			continue
		}
		arrived = append(arrived, replies[i])
		if request.ErrorCode(replies[i]) == "ERR" {
			problems = append(problems, r.name+": "+errorOfReply(replies[i]).Text)
		} else {
			confirmed++
		}
	}
	switch {
	case len(arrived) == 0:
		return nil, proxy.RESPError(errors.Join(errs...))
	case confirmed == 0: // for example, a syntax error
		return arrived, errorOfReply(arrived[0])
	case len(problems) > 0:
		return arrived, resp.Errf("only %d of %d %s: %s",
			confirmed, recipients, confirmedWords, strings.Join(problems, "; "))
	}
	return arrived, nil
}

// confirmedWords identify the error of a command that has not reached all servers.
const confirmedWords = "servers have confirmed the command"

// commandRequest wraps a command for other nodes, which then reply in this version of RESP.
func commandRequest(proto int, args [][]byte) *wire.Request {
	return &wire.Request{Op: wire.OpCommand, Body: proxy.CommandBody(proto, args)}
}
