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
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// Each node and router has its own clients, subscribers, running scripts, script cache and
// settings. To make the cluster look like one server, commands that concern this state and have
// command.ScopeCluster are broadcast: a node sends the command to all nodes and routers, and merges
// their replies. A router delegates the broadcast to a node, because only nodes know which routers
// exist (routers.go).
//
//	client ─▶ router ─▶ node ─┬─▶ every node, including itself, as a native COMMAND
//	                          └─▶ every router, as the reply to its poll

// A broadcastCommand describes how to execute a command on several processes and merge the results.
type broadcastCommand struct {
	// local executes the command in this process only. In a cluster, it may block for commands such
	// as SCRIPT KILL.
	local func(s *Service, w *resp.Writer, args [][]byte)

	// join merges the replies of all processes into the client's reply.
	join func(replies [][]byte) []byte
	// everywhere executes the command for the whole cluster. It is set only if merging the replies
	// with join is not enough.
	everywhere func(ctx context.Context, s *Service, w *resp.Writer, args [][]byte)
	reach      reach
	// anyPort is set if the command is broadcast even when it arrives on the Redis Cluster port.
	// For other commands, Redis Cluster clients contact each node themselves.
	anyPort bool
	// idempotent is set if the command is safe to run twice. A reach of untilDown implies this.
	idempotent bool
	// oneClient is set if the command targets a single client, so that the broadcast can be skipped
	// if that client is connected to this process.
	oneClient bool
	// listsChannels is set if the reply is a list of channels, which must be filtered by the user's
	// permissions.
	listsChannels bool
	// running limits how many broadcasts of a command with a large reply run at once. The replies of
	// all processes, and the copies made to merge them, exist before their size is known. It is nil
	// for commands with short replies.
	running chan struct{}
}

// maxLargeBroadcasts is the capacity of broadcastCommand.running.
const maxLargeBroadcasts = 2

// reach is a set of flags that determine which processes receive a broadcast and which of them must
// reply. By default, all processes receive it, and all must reply except those that are known to be
// down, since they have no clients.
type reach uint8

const (
	// nodesOnly excludes routers.
	nodesOnly reach = 1 << iota
	// evenIfDown treats a process that is down as an error, because it would come back without the
	// change.
	evenIfDown
	// bestEffort ignores processes that do not reply.
	bestEffort
	// untilDown retries a read-only command until every node has either replied or is known to be
	// down. A failover then delays the command instead of failing it, just as it does for commands
	// on keys.
	untilDown
)

// broadcastCommands returns the broadcast commands, keyed by full name.
func broadcastCommands() map[string]*broadcastCommand {
	findScripts := &broadcastCommand{
		local: findScriptsHere, everywhere: findScriptsEverywhere, anyPort: true, idempotent: true,
	}
	showScript := *findScripts
	all := map[string]*broadcastCommand{
		"client|list":    {local: listClients, join: proxy.Concat, reach: untilDown},
		"client|unblock": {local: unblockClient, join: proxy.Sum, oneClient: true},
		"client|kill":    {local: killClients, join: proxy.Sum, reach: evenIfDown},
		"client|pause":   {local: pauseClients, join: proxy.AnyOK, reach: evenIfDown},
		"client|unpause": {local: unpauseClients, join: proxy.AnyOK, reach: evenIfDown},
		"script|kill": {local: killScript(false), join: proxy.MergeKillReplies,
			reach: nodesOnly, anyPort: true},
		"function|kill": {local: killScript(true), join: proxy.MergeKillReplies,
			reach: nodesOnly, anyPort: true},
		"script|load":          {local: loadScript, anyPort: true, idempotent: true},
		"script|flush":         {local: flushScripts, everywhere: flushEverywhere, anyPort: true},
		"script|exists":        findScripts,
		"script|show":          &showScript,
		"config|set":           {local: setHere, everywhere: setEverywhere, reach: nodesOnly},
		"config|get":           {local: getHere, everywhere: getWithNodes, reach: nodesOnly, idempotent: true},
		"config|rewrite":       {local: rewriteHere, join: proxy.AnyOK, reach: nodesOnly | evenIfDown},
		"pubsub|channels":      {local: listChannels, join: proxy.Union, listsChannels: true, reach: untilDown},
		"pubsub|shardchannels": {local: listChannels, join: proxy.Union, listsChannels: true, reach: untilDown},
		"pubsub|numsub":        {local: countSubscribers, join: proxy.Sum, reach: untilDown},
		"pubsub|shardnumsub":   {local: countSubscribers, join: proxy.Sum, reach: untilDown},
		"pubsub|numpat":        {local: countPatterns, join: proxy.Sum, reach: untilDown},
	}
	for _, name := range []string{"client|list", "script|show", "pubsub|channels", "pubsub|shardchannels"} {
		all[name].running = make(chan struct{}, maxLargeBroadcasts)
	}
	return all
}

func handleBroadcast(s *frontEnd, cmd call) { s.broadcast(cmd, nil) }

// handleSlowBroadcast handles a broadcast command that is slow even within one process, and so
// always runs in the background.
func handleSlowBroadcast(s *frontEnd, cmd call) { s.broadcastInBackground(cmd) }

// reachesOthers reports whether this client's broadcast command must be sent to other processes.
func (s *frontEnd) reachesOthers(spec *command.Spec) bool {
	if s.conn.RedisCluster && !s.service.broadcasts[spec.FullName()].anyPort {
		return false
	}
	return s.shared.HasProxy() || len(s.service.routers.all()) > 0
}

// broadcast executes a broadcast command on behalf of the client. finish, if not nil,
// post-processes the reply (see replyNote).
func (s *frontEnd) broadcast(cmd call, finish func(start int)) {
	// Compiling a long script may have to wait for memory.
	const shortScriptBytes = 1 << 10
	mayWait := cmd.spec.Tag == command.TagScriptLoad && len(cmd.args[2]) > shortScriptBytes
	if mayWait || s.reachesOthers(cmd.spec) {
		noteOf(s.broadcastInBackground(cmd)).finish = finish
		return
	}
	start := len(s.out.Buf)
	s.service.Broadcast(s.shared.Ctx, s.out, s.conn.Login.User, cmd.spec, cmd.args, false)
	if finish != nil {
		finish(start)
	}
}

// broadcastInBackground runs a broadcast command on another goroutine and returns its pending
// reply. The connection executes nothing else until it has finished, unless the command repeats a
// recent successful script lookup (see script_lookups.go).
func (s *frontEnd) broadcastInBackground(cmd call) *session.PendingReply {
	args := request.CloneArgs(cmd.args)
	user := s.conn.Login.User
	toAll := s.reachesOthers(cmd.spec)
	lookup := s.service.lookupKey(cmd.spec, args)
	overlaps := s.repeatsScriptLookup(lookup)
	pending := s.inBackground(func(ctx context.Context, w *resp.Writer) error {
		s.service.Broadcast(ctx, w, user, cmd.spec, args, toAll)
		// SCRIPT EXISTS replies with the integer 0 for each missing script.
		foundAll := lookup != "" && !w.Exceeded() && request.ErrorCode(w.Buf) == "" &&
			!bytes.Contains(w.Buf, []byte(":0"))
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

// Broadcast executes a broadcast command in this process or, if toAll is set, in all processes. The
// caller must have checked that the user may run the command.
func (s *Service) Broadcast(ctx context.Context, w *resp.Writer, user *auth.User,
	spec *command.Spec, args [][]byte, toAll bool,
) {
	if running := s.broadcasts[spec.FullName()].running; toAll && running != nil {
		waitCtx, cancel := context.WithTimeout(ctx, budget.MaxWait)
		defer cancel()
		select {
		case running <- struct{}{}:
			defer func() { <-running }()
		case <-waitCtx.Done():
			request.WriteError(w, cmp.Or(ctx.Err(), budget.ErrWaited))
			return
		}
	}
	s.broadcastNow(ctx, w, user, spec, args, toAll)
}

// broadcastNow is Broadcast without the limit on concurrency.
func (s *Service) broadcastNow(ctx context.Context, w *resp.Writer, user *auth.User,
	spec *command.Spec, args [][]byte, toAll bool,
) {
	c := s.broadcasts[spec.FullName()]
	switch {
	case user != auth.Everybody() && setsRequirePass(spec, args):
		// Only a node that has already stored the password may forward this setting.
		w.Error(errRequirePassForwarded)
	case c.listsChannels && !user.Unrestricted():
		all := resp.Writer{Proto: w.Proto}
		s.broadcastNow(ctx, &all, auth.Everybody(), spec, args, toAll)
		w.Raw(proxy.Filter(all.Buf, user.SeesChannel))
	case !toAll:
		c.local(s, w, args)
	case c.oneClient && s.succeedsHere(ctx, args):
		w.Int(1)
	case spec.Tag == command.TagScriptLoad: // also on a router, which may have to keep the script
		s.loadEverywhere(ctx, w, user, args)
	case !s.process.HasNode() && c.reach&nodesOnly == 0:
		s.delegate(ctx, w, args)
	case c.everywhere != nil:
		c.everywhere(ctx, s, w, args)
	default:
		replies, err := s.sendToAll(ctx, w.Proto, args, c.reach)
		if err != nil {
			w.Error(err)
			return
		}
		w.Raw(c.join(replies))
	}
}

// succeedsHere executes a oneClient command in this process, and reports whether it found the
// target client.
func (s *Service) succeedsHere(ctx context.Context, args [][]byte) bool {
	// The 2 requests a reply in RESP2.
	reply, _ := s.executeHere(ctx, 2, args)
	return string(reply) == ":1\r\n"
}

// delegate forwards a router's command to a node, which broadcasts it.
func (s *Service) delegate(ctx context.Context, w *resp.Writer, args [][]byte) {
	req := commandRequest(w.Proto, args)
	req.OpFlags = wire.CommandToAll
	var reply wire.Response
	err := s.process.Cluster.Forward(ctx, proxy.AnyPartition, req, &reply)
	if err := cmp.Or(err, reply.Err()); err != nil {
		proxy.WriteError(w, err)
	} else {
		w.Raw(reply.Body)
	}
}

// A recipient is a process that receives a broadcast.
type recipient struct {
	name string // used in error messages
	down bool
	send func(ctx context.Context, proto int, args [][]byte) ([]byte, error)
}

// recipients returns the processes that a broadcast with the given reach should be sent to.
func (s *Service) recipients(ctx context.Context, to reach) (all []recipient, err error) {
	if to&nodesOnly == 0 {
		all = s.routers.all()
	}
	isMember := s.process.HasNode() && s.process.HasProxy()
	// A cluster node appears in the member list below. A standalone node or a router has to add
	// itself, although a router is left out of a nodesOnly broadcast.
	if !isMember && (s.process.HasNode() || to&nodesOnly == 0) {
		all = append(all, recipient{name: "this server", send: s.executeHere})
	}
	if !s.process.HasProxy() {
		return all, nil
	}
	members, err := s.process.Cluster.Members(ctx)
	for _, m := range members {
		send := func(ctx context.Context, proto int, args [][]byte) ([]byte, error) {
			if to&untilDown != 0 {
				return s.sendUntilDown(ctx, m, commandRequest(proto, args))
			}
			return m.Forward(ctx, commandRequest(proto, args))
		}
		all = append(all, recipient{"node " + m.Address, m.State == wire.StateDown, send})
	}
	return all, err
}

// sendUntilDown sends a request to a node, retrying until the node replies or ctx is done. It
// returns errDown as soon as the node is known to be down.
func (s *Service) sendUntilDown(ctx context.Context, node proxy.Member, req *wire.Request) ([]byte, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for timeutil.Sleep(ctx, pollRetry) {
			if s.process.HasNode() && s.process.Local.Admin.SeesAsDown(node.ID) {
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

// executeHere executes this process's part of a broadcast and returns the encoded reply.
func (s *Service) executeHere(_ context.Context, proto int, args [][]byte) ([]byte, error) {
	spec, err := s.process.Commands.Resolve(args)
	if err != nil || !s.IsBroadcast(spec) {
		return []byte("-ERR this version does not support the command\r\n"), nil
	}
	w := resp.Writer{Proto: proto}
	s.broadcasts[spec.FullName()].local(s, &w, args)
	return w.Buf, nil
}

// Timeouts for a process's reply to a broadcast. They are shorter than the default request-timeout,
// so that a router receives the error that names the unresponsive process before its own request
// times out.
const (
	broadcastTimeout = 3 * time.Second
	untilDownTimeout = 4 * time.Second // a node is considered down after three seconds of silence
)

var errDown = wire.NewError(wire.Unavailable, "it is down")

// sendToAll sends a command to all recipients and returns the replies that arrive in time. If the
// error is nil, there is at least one reply.
//
// The error names every process that was required to reply but did not, and every process that
// rejected the command while others executed it. A process that did not reply may still execute the
// command.
func (s *Service) sendToAll(ctx context.Context, proto int, args [][]byte, to reach) ([][]byte, *resp.Error) {
	timeout := broadcastTimeout
	if to&untilDown != 0 {
		if s.process.HasNode() && s.process.HasProxy() && !s.process.Local.Ready() {
			return nil, session.ErrLoading // this node would reject every attempt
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
	var wg sync.WaitGroup
	for i, r := range all {
		if r.down {
			errs[i] = errDown
			continue
		}
		wg.Go(func() { replies[i], errs[i] = r.send(ctx, proto, args) })
	}
	var problems []string
	if s.process.HasNode() && s.process.HasProxy() && to&(nodesOnly|bestEffort) == 0 {
		for _, name := range s.missedRouters(ctx) {
			problems = append(problems, "router "+name+": it is not connected to this node")
		}
	}
	recipients := len(all) + len(problems)
	wg.Wait()

	var received [][]byte
	confirmed := 0
	for i, r := range all {
		optional := to&bestEffort != 0 || (errs[i] == errDown && to&evenIfDown == 0)
		if errs[i] != nil {
			if !optional {
				problems = append(problems, r.name+": "+proxy.RESPError(errs[i]).Text)
			}
			continue
		}
		received = append(received, replies[i])
		if request.ErrorCode(replies[i]) == "ERR" {
			problems = append(problems, r.name+": "+errorOfReply(replies[i]).Text)
		} else {
			confirmed++
		}
	}
	switch {
	case len(received) == 0:
		return nil, proxy.RESPError(errors.Join(errs...))
	case confirmed == 0: // for example, a syntax error
		return received, errorOfReply(received[0])
	case len(problems) > 0:
		return received, resp.Errf("only %d of %d %s: %s",
			confirmed, recipients, partialErrorText, strings.Join(problems, "; "))
	}
	return received, nil
}

// partialErrorText is the phrase that identifies the error for a command that reached only some of
// the servers.
const partialErrorText = "servers have confirmed the command"

// commandRequest wraps a RESP command in a native request for another node, which will reply in
// RESP version proto.
func commandRequest(proto int, args [][]byte) *wire.Request {
	return &wire.Request{Op: wire.OpCommand, Body: proxy.CommandBody(proto, args)}
}
