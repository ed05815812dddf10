package proxy

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file forwards blocking commands such as BLPOP.
//
// The proxy alternates between two kinds of request. An attempt executes the command at the leader
// without blocking. If it finds nothing, the proxy sends a long poll, to which the leader replies
// when the key has an element, and then makes another attempt. A long poll does not modify data. No
// element is lost if the client disconnects while it is waiting, and the poll can safely be resent
// if the leader fails.
//
// Idle queue workers are cheap. An attempt that finds nothing is not written to the log
// (wire.FlagProbe). The first poll lasts until the command's timeout, and the leader then reports
// whether the keys were empty. If they were, the client's next command on the same keys skips the
// initial attempt and starts with the poll. An idle worker therefore causes only one request per
// timeout period.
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
	// pollBackoff is the delay after a failed long poll.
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

	until       time.Time                 // when the command's own timeout expires
	attemptedAt time.Time                 // when the latest attempt started
	stopsAt     atomic.Pointer[time.Time] // when StopRetrying will cancel it, or nil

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
	tried                   bool // Next has returned or skipped the full command
	provenEmpty             bool // the leaders confirmed that the keys were empty
	// sawElement is set once a leader has reported that an element is available for the command.
	sawElement atomic.Bool
}

// source runs the long poll for a waiter's keys in one partition. It implements Task.
type source struct {
	waiter *waiter
	ctx    context.Context
	args   [][]byte // the command, reduced to this partition's keys
	key    []byte   // one of those keys, used to find the leader
	// reservesElement is set if the element that the leader reserves for this client, when it
	// replies to the poll, has to be released explicitly. The proxy then notifies the leader after
	// the attempt, so that another client can pop or remove the element.
	reservesElement bool
	attempted       chan struct{} // closed after the attempt; replaced before each Run
	state           atomic.Uint32
	polls           int  // number of calls to Run, including the current one
	endsAtTimeout   bool // the current poll lasts until the command's timeout
}

// Values of source.state.
const (
	sourceIdle    = iota
	sourceWaiting // a long poll is in progress
	sourceReady   // the poll has returned, and an attempt is due
	sourceExpired // the command timed out, and the state of the keys is unknown
	sourceEmpty   // the command timed out, and the leader confirmed empty keys
)

// Await implements request.Backend.
func (c *ConnBackend) Await(r *request.Request, wake func()) request.Waiter {
	cmd := r.Commands[0]
	cmd.Args = cmd.Spec.Wait.Simplify(cmd.Args)
	w := &waiter{conn: c, wake: wake, cmd: request.Command{Spec: cmd.Spec, Args: request.CloneArgs(cmd.Args)}}
	w.ctx, w.cancel = context.WithCancel(c.ctx)
	limit, _, _ := cmd.Spec.Wait.Limit(cmd.Args) // already validated by the front end
	w.until = time.Now().Add(cmp.Or(limit, forever))
	isLastID := func(arg []byte) bool { return string(arg) == "$" }
	w.resolved = cmd.Spec.Tag != command.TagXRead || !slices.ContainsFunc(cmd.Args, isLastID)
	// If the previous command timed out on the same keys and they were empty, skip the initial
	// attempt and start with the poll.
	w.tried = c.idleKeys != 0 && c.idleKeys == w.fingerprint()
	w.fastPathDue = !w.tried
	w.commandDue = !w.tried
	c.blocked = w
	return w
}

// fingerprint returns a nonzero hash of the command's keys that does not depend on their order. A
// collision is harmless, and only adds a round trip.
func (w *waiter) fingerprint() uint64 {
	sum := uint64(1)
	for key := range w.cmd.Keys {
		sum += uint64(ring.Slot(key))
	}
	return sum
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
		// Check leadership again after calling Next. The engine reports a leader change only to
		// waiters that are already in its queues, so an earlier check could miss one.
		if args, errReply = w.local.Next(now); w.isForThisNode() {
			if args != nil {
				w.sawElement.Store(true)
			}
			return args, errReply
		}
		w.local.Leave(false)
		w.local = nil
	}
	if slots := w.conn.Slots(); slots.Len() != w.partitionCount {
		w.findSources(slots)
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
		w.tried = true
		return w.cmd.Args, nil
	}
	return nil, nil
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

// findSources groups the command's keys by partition. It runs before the first attempt, and again
// after a partition split.
func (w *waiter) findSources(slots *ring.Table) {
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
		return // the first attempt will return an error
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
	var groups [][]int
	groupOf := map[int]int{}
	// The command waits only on its first Wait.Sources keys, or on all keys if that is 0. For
	// example, BLMOVE does not wait on its destination.
	for i := range cmp.Or(spec.Wait.Sources, keys.Len()) {
		partition := slots.Of(keys.At(i))
		if _, known := groupOf[partition]; !known {
			groupOf[partition] = len(groups)
			groups = append(groups, nil)
		}
		groups[groupOf[partition]] = append(groups[groupOf[partition]], i)
	}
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

// pollSources schedules an attempt if any source's poll has returned. Otherwise it starts a long
// poll for each idle source.
func (w *waiter) pollSources() {
	for i, s := range w.sources {
		if s.state.CompareAndSwap(sourceReady, sourceIdle) {
			w.fastPathDue = w.fastPathDue || i == 0
			w.commandDue = true
		}
	}
	if w.commandDue {
		return
	}
	for _, s := range w.sources {
		if !s.state.CompareAndSwap(sourceIdle, sourceWaiting) {
			continue
		}
		if s.attempted != nil {
			close(s.attempted)
		}
		if s.reservesElement {
			s.attempted = make(chan struct{})
		}
		s.polls++
		s.endsAtTimeout = s.polls == 1 && time.Until(w.until) < maxPollTime
		w.conn.cluster.Start(s)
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
	w.stopsAt.Store(&stop)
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
// It is safe to call concurrently during an attempt.
func (w *waiter) isAuthorized() bool {
	return w.conn.client.CurrentUser().Authorize(w.cmd.Spec, w.cmd.Args, auth.AnyDatabase) == nil
}

// Waits implements request.Waiter.
func (w *waiter) Waits() bool { return w.tried || (w.local != nil && w.local.Waits()) }

// Emptiness implements request.Waiter.
func (w *waiter) Emptiness(now int64) request.Emptiness {
	if w.local != nil {
		return w.local.Emptiness(now)
	}
	if len(w.sources) == 0 {
		return request.EmptinessUnknown
	}
	result := request.EmptinessProven
	for _, s := range w.sources {
		switch state := s.state.Load(); {
		case state == sourceWaiting && s.endsAtTimeout:
			result = request.EmptinessPending
		case state != sourceEmpty:
			return request.EmptinessUnknown
		}
	}
	w.provenEmpty = result == request.EmptinessProven
	return result
}

// MerelyWaits reports whether the client's blocking command is only waiting, meaning that its keys
// were empty as far as this server last knew. Such a command can still make attempts, for example
// when it starts, after a failed poll and at its timeout. foundNothing indicates that one of these
// attempts has returned nil.
func (c *ConnBackend) MerelyWaits(foundNothing bool) bool {
	w := c.blocked
	switch {
	case w == nil, w.sawElement.Load():
		return false
	case foundNothing, c.lastWaitFailed:
		return true
	case c.nodeBackend == nil:
		return false
	}
	// Check the local replica, which must confirm that none of the keys exists.
	exists := []byte("exists")
	for _, key := range w.cmd.Spec.Wait.SourcesOf(w.cmd.Spec, w.cmd.Args) {
		r := request.Request{Form: request.Single}
		r.Commands = []request.Command{{Spec: c.proxy.Commands.Lookup(exists), Args: [][]byte{exists, key}}}
		r.Level = wire.Local
		r.Now = c.proxy.NowMs()
		out := request.Reply{W: new(resp.Writer)}
		if !c.nodeBackend.TryRead(&r, &out) || string(out.W.Buf) != ":0\r\n" {
			return false
		}
	}
	return true
}

// Leave implements request.Waiter.
func (w *waiter) Leave(served bool) {
	if w.local != nil {
		w.local.Leave(served)
	}
	w.conn.blocked = nil
	w.conn.lastWaitFailed = !served
	w.conn.idleKeys = 0
	if w.provenEmpty {
		w.conn.idleKeys = w.fingerprint()
	}
	w.cancel()
}

// Run implements Task. It resolves the command's stream IDs and then wakes the connection.
func (w *waiter) Run() {
	if err := w.resolveIDs(); err != nil {
		var reply resp.Writer
		WriteError(&reply, err)
		w.errReply = reply.Buf
	}
	w.resolving.Store(false)
	w.wake()
}

// Run implements Task. It performs one long poll and then wakes the connection. The poll returns
// when the leader has an element for the command, when the command times out, or after maxPollTime.
func (s *source) Run() {
	w := s.waiter
	attempted := s.attempted
	endsAtTimeout := s.endsAtTimeout
	req := newCommandRequest(wire.CommandReads|wire.CommandAwait, s.args)
	req.Flags = wire.FlagSession // only identifies the poll, so that it can be canceled
	req.Sequence = 1
	rand.Read(req.Session[8:])
	if s.polls == 1 { // later polls follow an attempt, which would have reported any error
		req.Flags |= wire.FlagProbe
	}
	timeout := maxPollTime
	if endsAtTimeout {
		left := max(time.Until(w.until), 0)
		// FlagTimeLimit prevents the Go client from replacing the deadline.
		req.Flags |= wire.FlagDeadline | wire.FlagTimeLimit
		req.DeadlineMs = uint32((left + request.AwaitMargin).Milliseconds() + 1)
		timeout = left + pollGrace
	}
	reply, err := w.send(s.ctx, timeout, s.key, req)
	abandoned := err != nil && (endsAtTimeout || s.ctx.Err() != nil)
	if err != nil && !abandoned {
		time.Sleep(pollBackoff) // the partition may be between leaders
	}
	// The leader replies with the integer 1 when an element is available.
	hasElement := err == nil && string(reply) == ":1\r\n"
	if hasElement {
		w.sawElement.Store(true)
	}
	switch {
	case err == nil && endsAtTimeout && request.IsNull(reply):
		s.state.Store(sourceEmpty)
	case !hasElement && endsAtTimeout && !time.Now().Before(w.until):
		s.state.Store(sourceExpired)
	default:
		s.state.Store(sourceReady)
	}
	w.wake()
	if hasElement && s.reservesElement {
		select {
		case <-attempted:
		case <-s.ctx.Done():
		}
	} else if !abandoned {
		return
	}
	// Cancel the poll, so that the leader releases any element that it has reserved for this
	// client. The error can be ignored, because the reservation eventually expires.
	req.Flags = wire.FlagSession
	// The leader treats a request with the poll's session ID and a nonzero Acknowledged as a
	// cancellation.
	req.Sequence = 2
	req.Acknowledged = 1
	spec := w.cmd.Spec
	// One key is enough to route the request to the leader.
	req.Body = CommandBody(2, spec.Wait.Group(spec.KeysOf(s.args), 0, 1))
	_, _ = w.send(w.conn.cluster.ctx, cancelPollTimeout, s.key, req)
}

func newCommandRequest(flags uint8, args [][]byte) wire.Request {
	// The 2 requests a reply in RESP2.
	return wire.Request{Op: wire.OpCommand, OpFlags: flags, Body: CommandBody(2, args)}
}

// resolveIDs replaces each $ in an XREAD with the current last ID of that stream, so that every
// later attempt sees all entries added after this point.
func (w *waiter) resolveIDs() error {
	args := w.cmd.Args
	keys := w.cmd.Spec.KeysOf(args)
	for i := range keys.Len() {
		// XREAD ends with "STREAMS key... id...", so the last keys.Len() arguments are the IDs.
		id := &args[len(args)-keys.Len()+i]
		if string(*id) != "$" {
			continue
		}
		last := resp.Args("XREVRANGE", string(keys.At(i)), "+", "-", "COUNT", "1")
		req := newCommandRequest(wire.CommandReads, last)
		reply, err := w.send(w.ctx, w.conn.cluster.RequestTimeout(), keys.At(i), req)
		if err != nil {
			return err
		}
		// If the stream is empty, every future entry is new.
		*id = []byte("0-0")
		for r, rest, ok := resp.CutReply(reply); ok; r, rest, ok = resp.CutReply(rest) {
			if r.Kind == '$' { // the ID is the first string in [[id, fields]]
				*id = r.Bulk
				break
			}
		}
	}
	return nil
}

// send forwards a read-only command to the leader of key's partition and waits for the reply.
func (w *waiter) send(ctx context.Context, timeout time.Duration, key []byte, req wire.Request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cluster := w.conn.cluster
	if cluster.awaitView(ctx) == nil {
		return nil, cluster.notConnected()
	}
	p := partitionRequest{req: req}
	p.err = cluster.Forward(ctx, w.conn.Slots().Of(key), &p.req, &p.reply)
	return p.reply.Body, p.failure()
}
