package proxy

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file forwards blocking commands such as BLPOP.
//
// The proxy sends three kinds of request:
//
//   - An attempt executes the command at the leader without blocking. It is not written to the log
//     if it finds nothing (wire.FlagProbe).
//   - A long poll waits at the leader until an element is available. The first poll lasts until the
//     command's timeout, and the leader then usually reports whether the keys were empty.
//   - A peek asks the leader whether an attempt would find an element (request.Request.Peeks). It
//     follows any poll that has ended without an answer.
//
// Only an attempt modifies data, and the network may deliver it long after the client has left. The
// proxy therefore makes an attempt only if a leader has reported an element, or at the start of a
// command whose client is probably busy (see expectsElement). An idle worker causes nothing but
// reads, usually one per timeout period, and is never told that an outcome is unknown.
//
// An attempt that receives no reply may have popped an element. It is retried with the same
// idempotency key for as long as the client is waiting, even beyond request-timeout. If the client
// stops waiting first, or the partition has discarded the idempotency key, the client is told that
// the outcome is unknown.
//
// If this node leads the partition, no poll is needed. The command waits in the local engine's wait
// queues, and makes an attempt only when the key has an element. If the node loses leadership, the
// command switches to polling the new leader.
//
// If the keys span several partitions, the proxy polls each of their leaders, and the coordinator
// executes the attempts. As an optimization, BLPOP a b first tries just BLPOP a, because b is
// irrelevant if a has an element.

const (
	// maxPollTime is the maximum duration of one long poll. The poll is then resent, in case the
	// leader has failed without closing the connection.
	maxPollTime = 30 * time.Second
	// suspectAfter is how long this server may go without reaching a leader before it suspects that
	// an attempt would be stuck in the network. Servers normally reach one every second.
	suspectAfter = 2 * time.Second
	// pollBackoff is the delay after a failed long poll or peek.
	pollBackoff = 50 * time.Millisecond
	// pollGrace is how long after a command's timeout the proxy keeps waiting for the replies to
	// its polls.
	pollGrace = request.MaxTimeoutSlack + 100*time.Millisecond
	// cancelPollTimeout is the timeout for the request that cancels a long poll.
	cancelPollTimeout = time.Second
	// forever is used as the timeout of a command that blocks indefinitely.
	forever = 100 * 365 * 24 * time.Hour
)

// waiter holds the state of one blocking command. It implements request.Waiter, through which the
// front end asks it which attempt to make next. It also implements Task, in order to run resolveIDs
// on a worker.
type waiter struct {
	conn   *ConnBackend
	cmd    request.Command
	wake   func()
	ctx    context.Context
	cancel context.CancelFunc

	until       time.Time // when the command's own timeout expires
	attemptedAt time.Time // when the latest attempt started

	// resolving is set while a worker is running resolveIDs. During that time, the worker owns cmd
	// and errReply.
	resolving atomic.Bool
	// resolved is false as long as the command contains IDs that depend on the current data, such
	// as $ in XREAD.
	resolved bool
	errReply []byte

	// local is the command's entry in the local engine's wait queues, or nil if it is not waiting
	// there.
	local request.Waiter

	// sources holds the command's keys grouped by partition, starting with the first key's
	// partition. partitionCount is the number of partitions at the time they were grouped.
	sources        []*source
	partitionCount int
	cancelSources  context.CancelFunc
	// fastPath is the command reduced to the leading keys that share a partition, such as BLPOP a
	// for BLPOP a b. It is tried first, because it does not need the coordinator. It is nil if no
	// such reduction applies.
	fastPath [][]byte

	fastPathDue, commandDue bool // attempts that Next still has to return
	started                 bool // Next has decided whether to begin with an attempt
}

// waitOutcome describes how a blocking command ended.
type waitOutcome uint8

const (
	neverWaited waitOutcome = iota // the client has not sent a blocking command yet
	waitServed
	waitFailed // the command ended without an element
)

// Await implements request.Backend.
func (c *ConnBackend) Await(r *request.Request, wake func()) request.Waiter {
	cmd := r.Commands[0]
	cmd.Args = cmd.Spec.Wait.Simplify(cmd.Args)
	w := &waiter{conn: c, wake: wake, cmd: request.Command{Spec: cmd.Spec, Args: request.CloneArgs(cmd.Args)}}
	w.ctx, w.cancel = context.WithCancel(c.ctx)
	limit, _, _ := cmd.Spec.Wait.Limit(cmd.Args) // already validated by the front end
	w.until = time.Now().Add(cmp.Or(limit, forever))
	w.resolved = cmd.Spec.Tag != command.TagXRead || !slices.ContainsFunc(cmd.Args, isLastID)
	c.blocked = w
	return w
}

// Next implements request.Waiter. It returns the arguments for the next attempt, or an error reply
// that ends the command. If both are nil, the caller waits until it is woken.
func (w *waiter) Next(now int64) (args [][]byte, errReply []byte) {
	switch {
	case w.resolving.Load():
		return nil, nil
	case w.errReply != nil:
		return nil, w.errReply
	case !w.resolved:
		w.resolved = true
		w.resolving.Store(true)
		w.conn.cluster.Start(w)
		return nil, nil
	}
	if w.local == nil && w.partitionCount == 0 && w.isForThisNode() {
		w.local = w.conn.nodeBackend.Await(&request.Request{Commands: []request.Command{w.cmd}}, w.wake)
	}
	if w.local != nil {
		w.started = true
		// Check leadership again after calling Next. The engine reports a leader change only to
		// waiters that are already in its queues, so an earlier check could miss one.
		if args, errReply = w.local.Next(now); w.isForThisNode() {
			return args, errReply
		}
	}
	w.findSources()
	if !w.started {
		w.started = true
		// A command without keys is invalid, which its attempt will report.
		w.commandDue = len(w.sources) == 0 || w.expectsElement()
		w.fastPathDue = w.commandDue
	}
	if !w.commandDue {
		w.pollSources()
	}
	switch {
	case w.fastPathDue && w.fastPath != nil:
		w.fastPathDue = false
		return w.fastPath, nil
	case w.commandDue:
		w.fastPathDue = false
		w.commandDue = false
		return w.cmd.Args, nil
	}
	return nil, nil
}

// expectsElement reports whether the command should begin with an attempt rather than a poll, which
// saves a busy worker a round trip.
func (w *waiter) expectsElement() bool {
	c := w.conn
	switch {
	case c.lastWait == waitFailed, c.proxy.SinceLastProbe() > suspectAfter:
		return false
	// The attempt would be divided into parts that each take a round trip.
	case len(w.cmd.Args) > request.KeysPerAttempt:
		return false
	case c.lastWait == waitServed, c.nodeBackend == nil:
		return true
	}
	// This is the client's first blocking command, so consult the local replica.
	exists := []byte("exists")
	for _, key := range w.cmd.Spec.Wait.SourcesOf(w.cmd.Spec, w.cmd.Args) {
		r := request.Request{Form: request.Single}
		r.Commands = []request.Command{{Spec: c.proxy.Commands.Lookup(exists), Args: [][]byte{exists, key}}}
		r.Level = wire.Local
		r.Now = c.proxy.NowMs()
		out := request.Reply{W: new(resp.Writer), Lease: c.client.Lease()}
		if !c.nodeBackend.TryRead(&r, &out) || !isInt(out.W.Buf, 0) {
			return true
		}
	}
	return false
}

// isForThisNode reports whether all of the command's keys are in a single partition that this node
// leads.
func (w *waiter) isForThisNode() bool {
	local := w.conn.nodeBackend
	if local == nil {
		return false
	}
	r := request.Request{Commands: []request.Command{w.cmd}}
	partition, spans := r.Locate(local.Slots())
	return partition != AnyPartition && !spans && local.Leads(partition)
}

// findSources ends any wait in the local engine, and groups the command's keys by partition. It
// groups them again after a partition split.
func (w *waiter) findSources() {
	if w.local != nil {
		w.local.Leave(false)
		w.local = nil
	}
	slots := w.conn.Slots()
	if slots.Len() == w.partitionCount {
		return
	}
	if w.cancelSources != nil {
		w.cancelSources()
	}
	var ctx context.Context
	ctx, w.cancelSources = context.WithCancel(w.ctx)
	w.partitionCount = slots.Len()
	w.sources = nil
	spec := w.cmd.Spec
	args := w.cmd.Args
	keys := spec.KeysOf(args)
	if keys.Len() == 0 {
		return
	}
	r := request.Request{Commands: []request.Command{w.cmd}}
	_, spans := r.Locate(slots)
	if !spans {
		// The leader releases the reservation when it sees the attempt of a write. It does not do
		// so for a read such as XREAD.
		isRead := spec.Kind == command.KindRead
		w.sources = []*source{{waiter: w, ctx: ctx, args: args, key: keys.At(0), reservesElement: isRead}}
		return
	}
	// The command waits only on its first Wait.Sources keys, or on all keys if that is 0. For
	// example, BLMOVE does not wait on its destination.
	groups := groupByPartition(slots, keys, cmp.Or(spec.Wait.Sources, keys.Len()))
	for _, group := range groups {
		s := &source{waiter: w, ctx: ctx, args: spec.Wait.Narrow(keys, group), key: keys.At(group[0])}
		s.reservesElement = true
		w.sources = append(w.sources, s)
	}
	if spec.Wait.UsesOneKey() {
		leading := 0
		// Count the leading keys that are in the first key's partition. A later key of that
		// partition cannot be included, because a key before it has priority.
		for leading < len(groups[0]) && groups[0][leading] == leading {
			leading++
		}
		w.fastPath = spec.Wait.Narrow(keys, groups[0][:leading])
	}
}

// groupByPartition returns the indexes of the first n keys, with one group for each partition. The
// groups are in the order of their first keys.
func groupByPartition(slots *ring.Table, keys command.KeyList, n int) (groups [][]int) {
	groupOf := map[int]int{}
	for i := range n {
		partition := slots.Of(keys.At(i))
		if _, known := groupOf[partition]; !known {
			groupOf[partition] = len(groups)
			groups = append(groups, nil)
		}
		groups[groupOf[partition]] = append(groups[groupOf[partition]], i)
	}
	return groups
}

// pollSources schedules an attempt if a leader has reported an element. Otherwise it starts a long
// poll for each source that does not have one, unless the command has timed out.
func (w *waiter) pollSources() {
	for i, s := range w.sources {
		if s.state.CompareAndSwap(sourceReady, sourceIdle) {
			w.fastPathDue = w.fastPathDue || i == 0
			w.commandDue = true
		}
	}
	if w.commandDue || !time.Now().Before(w.until) {
		return
	}
	for _, s := range w.sources {
		if state := s.state.Load(); state == sourceIdle || state == sourceFailed {
			s.start(true)
		}
	}
}

// Attempted implements request.Waiter.
func (w *waiter) Attempted() {
	w.attemptedAt = time.Now()
	if w.local != nil {
		w.local.Attempted()
	}
}

// StopRetrying implements request.Waiter. The current attempt is not canceled immediately. It still
// gets the usual request-timeout, measured from when it started.
func (w *waiter) StopRetrying() {
	c := w.conn
	cancel := w.cancel
	stop := w.attemptedAt.Add(c.cluster.RequestTimeout())
	c.pipeline.StopWaiting(stop)
	c.scheduleTick()
	time.AfterFunc(time.Until(stop), func() {
		if wait := c.bulkWait(); wait > 0 && !c.client.State().HungUp.Load() {
			time.AfterFunc(wait, cancel)
		} else {
			cancel()
		}
	})
}

// isAuthorized reports whether the client is still permitted to run the command. An attempt can be
// retried indefinitely, so it must not rely on the permissions that the user had when it started.
func (w *waiter) isAuthorized() bool {
	return w.conn.client.CurrentUser().Authorize(w.cmd.Spec, w.cmd.Args, auth.AnyDatabase) == nil
}

// Waits implements request.Waiter.
func (w *waiter) Waits() bool {
	if w.local != nil {
		return w.local.Waits()
	}
	return w.started
}

// Emptiness implements request.Waiter. It uses only reads to find out, and asks for a last attempt
// only if a leader has reported an element.
func (w *waiter) Emptiness(now int64) (_ request.Emptiness, errReply []byte) {
	if w.local != nil {
		if emptiness, _ := w.local.Emptiness(now); emptiness == request.EmptinessProven {
			return emptiness, nil
		}
	}
	w.findSources()
	isReady := func(s *source) bool { return s.state.Load() == sourceReady }
	if w.commandDue || len(w.sources) == 0 || slices.ContainsFunc(w.sources, isReady) {
		return request.EmptinessUnknown, nil
	}
	result := request.EmptinessProven
	for _, s := range w.sources {
		switch state := s.state.Load(); {
		case s.wasEmpty.Load():
			continue
		case state == sourceFailed:
			return request.EmptinessUnknown, errorReply(s.err)
		case state == sourceIdle:
			s.start(false)
		// The poll will not end by itself, or CLIENT UNBLOCK has ended the wait early.
		case !s.endsAtTimeout || time.Now().Before(w.until):
			s.endPoll()
		}
		result = request.EmptinessPending
	}
	return result, nil
}

// Leave implements request.Waiter.
func (w *waiter) Leave(served bool) {
	if w.local != nil {
		w.local.Leave(served)
	}
	w.conn.blocked = nil
	w.conn.lastWait = waitFailed
	if served {
		w.conn.lastWait = waitServed
	}
	w.cancel()
}

// Run implements Task. It resolves the command's stream IDs and then wakes the connection.
func (w *waiter) Run() {
	if err := w.resolveIDs(); err != nil {
		w.errReply = errorReply(err)
	}
	w.resolving.Store(false)
	w.wake()
}

func errorReply(err error) []byte {
	var reply resp.Writer
	WriteError(&reply, err)
	return reply.Buf
}

// CommandBody encodes args as the body of a native COMMAND request. proto is the RESP version for
// the reply.
func CommandBody(proto int, args [][]byte) []byte { return wire.AppendCommand(nil, uint8(proto), args) }

func newCommandRequest(flags uint8, args [][]byte) wire.Request {
	// The 2 requests a reply in RESP2.
	return wire.Request{Op: wire.OpCommand, OpFlags: flags, Body: CommandBody(2, args)}
}

func isLastID(arg []byte) bool { return string(arg) == "$" }

// resolveIDs replaces each $ in an XREAD with the current last ID of that stream, so that every
// later attempt sees all entries added after this point. It asks all partitions in parallel.
func (w *waiter) resolveIDs() error {
	args := w.cmd.Args
	keys := w.cmd.Spec.KeysOf(args)
	// XREAD ends with "STREAMS key... id...", so the last keys.Len() arguments are the IDs.
	ids := args[len(args)-keys.Len():]
	groups := groupByPartition(w.conn.Slots(), keys, keys.Len())
	errs := make([]error, len(groups))
	var requests sync.WaitGroup
	for i, group := range groups {
		group = slices.DeleteFunc(group, func(n int) bool { return !isLastID(ids[n]) })
		if len(group) > 0 {
			requests.Go(func() { errs[i] = w.resolveGroup(keys, ids, group) })
		}
	}
	requests.Wait()
	return cmp.Or(errs...)
}

// resolveGroup sets the IDs with the given indexes to the last IDs of their streams.
func (w *waiter) resolveGroup(keys command.KeyList, ids [][]byte, group []int) error {
	args := resp.Args("XREAD", "COUNT", "1", "STREAMS")
	for _, i := range group {
		args = append(args, keys.At(i))
	}
	args = append(args, slices.Repeat(resp.Args("+"), len(group))...) // + selects the last entry
	req := newCommandRequest(wire.CommandReads, args)
	body, err := w.send(w.ctx, w.conn.cluster.RequestTimeout(), keys.At(group[0]), req)
	if isTransient(err) {
		return err
	}
	var reply resp.Value
	if err == nil {
		reply, err = resp.NewReplyReader(bytes.NewReader(body)).ReadValue()
	}
	if reply.Kind == '-' {
		code, text, _ := strings.Cut(string(reply.Bulk), " ")
		err = resp.NewError(code, text)
	}
	// The entries may be too large for one reply, so a request that fails is halved.
	if half := len(group) / 2; half > 0 && err != nil {
		if err := w.resolveGroup(keys, ids, group[:half]); err != nil {
			return err
		}
		return w.resolveGroup(keys, ids, group[half:])
	}
	// The reply contains [key, [[id, fields]]] for each stream that has an entry.
	last := map[string][]byte{}
	for _, stream := range reply.Elements {
		last[string(stream.Elements[0].Bulk)] = stream.Elements[1].Elements[0].Elements[0].Bulk
	}
	for _, i := range group {
		_, name := database.Split(keys.At(i))
		ids[i] = last[string(name)]
		if ids[i] == nil { // in an empty stream, every future entry is new
			ids[i] = []byte("0-0")
		}
	}
	return err
}

// send forwards a read-only command to the leader of key's partition and waits for the reply.
func (w *waiter) send(ctx context.Context, timeout time.Duration, key []byte, req wire.Request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cluster := w.conn.cluster
	if cluster.awaitView(ctx) == nil {
		return nil, cluster.notConnected()
	}
	return cluster.read(ctx, w.conn.Slots().Of(key), &req)
}
