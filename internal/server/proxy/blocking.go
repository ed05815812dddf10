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

// A blocking command such as BLPOP is forwarded as an attempt that never blocks at the leader. If the attempt
// finds nothing, the proxy sends a second request (a long poll), which the leader answers when the key has an
// element. Then the proxy makes another attempt. The long poll changes no data. So no element is lost if the
// client disconnects meanwhile, and the poll can be repeated after a failure of the leader.
//
// An attempt that finds nothing is not written to the log (wire.FlagProbe). The first poll ends at the command's
// timeout, and the leader then reports whether the keys were empty. If they were, the client is an idle worker, and
// its next command on the same keys begins with the poll. So an idle worker costs one request per timeout.
//
// An attempt that gets no answer may have taken an element. So it is repeated under its idempotency key for as
// long as the client waits, not only for request-timeout. If the client stops waiting first, or the partition no
// longer knows the key, the reply says that the outcome is unknown.
//
// If this node leads the partition, the command waits in the queues of its engine instead, and makes an
// attempt only when the key has an element. If the node loses the leadership, the command begins to poll the
// new leader.
//
// With keys in several partitions, the proxy asks each of their leaders, and the coordinator executes the
// attempts. But BLPOP a b first tries BLPOP a: if a has an element, b does not matter.

const (
	// awaitTime is how long one request waits at a leader. Then it is sent again, in case the leader has failed
	// without closing the connection.
	awaitTime = 30 * time.Second
	// awaitPause is the backoff after a long poll has failed.
	awaitPause = 50 * time.Millisecond
	// proofTime is how long the timeout of a command may be delayed by the replies to its polls.
	proofTime = request.MaxTimeoutSlack + 100*time.Millisecond
	// withdrawTime is the timeout of the request that cancels a long poll.
	withdrawTime = time.Second
	// forever is the limit of a command that waits without a timeout.
	forever = 100 * 365 * 24 * time.Hour
)

// waiter is a blocking command at a proxy. It implements request.Waiter, and Task for resolveIDs.
type waiter struct {
	conn   *ConnBackend
	cmd    request.Command
	wake   func()
	ctx    context.Context
	cancel context.CancelFunc

	until       time.Time                 // the end of the command's own timeout
	attemptedAt time.Time                 // the start of the latest attempt
	stopsAt     atomic.Pointer[time.Time] // when StopRetrying cancels that attempt; nil before

	// resolving is set while a worker runs resolveIDs. cmd and refusal belong to the worker then.
	resolving atomic.Bool
	// resolved is false while the command has IDs whose meaning depends on the current data, such as the $ of XREAD.
	resolved bool
	refusal  []byte

	// local is the command's entry in the wait queues of this node's engine; nil: it has none.
	local request.Waiter

	// sources has the command's keys by partition, beginning with the partition of the first key.
	// partitionCount is the number of partitions at the time of that grouping.
	sources        []*source
	partitionCount int
	dropSources    context.CancelFunc
	// shortcut is the command with only its leading keys of one partition, such as BLPOP a for BLPOP a b. It
	// needs no coordinator, so it is tried first. nil: there is none.
	shortcut [][]byte

	shortcutDue, commandDue bool // the attempts that Next has yet to return
	tried                   bool // Next has returned the whole command, or has skipped it
	provenEmpty             bool // the leaders have proven that the keys were empty
	// sawElement is set once a leader has reported an element for the command.
	sawElement atomic.Bool
}

// source waits for the keys of one partition. It implements Task.
type source struct {
	waiter *waiter
	ctx    context.Context
	args   [][]byte // the command with only these keys
	key    []byte   // one of them
	// reservesElement is set if the leader reserves an element for this client when it answers the poll. The
	// leader must then be told when the attempt is over, so that another client may take or remove the element.
	reservesElement bool
	attempted       chan struct{} // closed after the attempt; it is replaced before each Run
	state           atomic.Uint32
	polls           int  // counts the calls of Run, including the current one
	endsAtTimeout   bool // the current poll lasts until the command's timeout
}

// States of a source.
const (
	sourceIdle     = iota
	sourceWaiting  // its request is in progress
	sourceAnswered // the waiter has not made an attempt since the answer
	sourceExpired  // the command has timed out without a proof
	sourceEmpty    // the command has timed out, and the leader has proven that the keys were empty
)

// Await implements request.Backend.
func (c *ConnBackend) Await(r *request.Request, wake func()) request.Waiter {
	cmd := r.Commands[0]
	w := &waiter{conn: c, wake: wake, cmd: request.Command{Spec: cmd.Spec, Args: request.CloneArgs(cmd.Args)}}
	w.ctx, w.cancel = context.WithCancel(c.ctx)
	limit, _, _ := cmd.Spec.Wait.Limit(cmd.Args) // the front end has checked it
	w.until = time.Now().Add(cmp.Or(limit, forever))
	isLastID := func(arg []byte) bool { return string(arg) == "$" }
	w.resolved = cmd.Spec.Tag != command.TagXRead || !slices.ContainsFunc(cmd.Args, isLastID)
	w.tried = c.idleKeys != 0 && c.idleKeys == w.fingerprint()
	w.shortcutDue = !w.tried
	w.commandDue = !w.tried
	c.blocked = w
	return w
}

// fingerprint identifies the command's keys in any order, and is never 0. A collision only costs a round trip.
func (w *waiter) fingerprint() uint64 {
	sum := uint64(1)
	for key := range w.cmd.Keys {
		sum += uint64(ring.Slot(key))
	}
	return sum
}

// Next implements request.Waiter.
func (w *waiter) Next(now int64) (args [][]byte, refusal []byte) {
	switch {
	case w.resolving.Load():
		return nil, nil
	case w.refusal != nil:
		return nil, w.refusal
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
		// The check comes last, because the engine reports a change of leader only to waiters that are already
		// in its queues.
		if args, refusal = w.local.Next(now); w.isForThisNode() {
			if args != nil {
				w.sawElement.Store(true)
			}
			return args, refusal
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
	case w.shortcutDue && w.shortcut != nil:
		w.shortcutDue = false
		return w.shortcut, nil
	case w.commandDue:
		w.shortcutDue = false
		w.commandDue = false
		w.tried = true
		return w.cmd.Args, nil
	}
	return nil, nil
}

// isForThisNode reports whether all keys are in one partition, which this node leads.
func (w *waiter) isForThisNode() bool {
	own := w.conn.nodeBackend
	if own == nil {
		return false
	}
	r := request.Request{Commands: []request.Command{w.cmd}}
	partition, spans := r.Locate(own.Slots())
	return partition != AnyPartition && !spans && own.Leads(partition)
}

// findSources groups the keys by partition, at the beginning and after a split.
func (w *waiter) findSources(slots *ring.Table) {
	if w.dropSources != nil {
		w.dropSources()
	}
	var ctx context.Context
	ctx, w.dropSources = context.WithCancel(w.ctx)
	w.partitionCount = slots.Len()
	w.sources = nil
	spec := w.cmd.Spec
	args := w.cmd.Args
	keys := spec.KeysOf(args)
	if keys.Len() == 0 {
		return // the first attempt ends with an error
	}
	r := request.Request{Commands: []request.Command{w.cmd}}
	_, spans := r.Locate(slots)
	if !spans {
		// The leader notices the attempt of a write by itself, but not that of XREAD.
		isRead := spec.Kind == command.KindRead
		w.sources = []*source{{waiter: w, ctx: ctx, args: args, key: keys.At(0), reservesElement: isRead}}
		return
	}
	var groups [][]int
	groupOf := map[int]int{}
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
		for leading < len(groups[0]) && groups[0][leading] == leading {
			leading++
		}
		w.shortcut = spec.Wait.Narrow(keys, groups[0][:leading])
	}
}

// pollSources schedules attempts if a source has been answered. Otherwise it starts a long poll for each idle source.
func (w *waiter) pollSources() {
	for i, s := range w.sources {
		if s.state.CompareAndSwap(sourceAnswered, sourceIdle) {
			w.shortcutDue = w.shortcutDue || i == 0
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
		s.endsAtTimeout = s.polls == 1 && time.Until(w.until) < awaitTime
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

// StopRetrying implements request.Waiter. The attempt keeps the request-timeout that any request has.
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

// isAuthorized reports whether the client may still run the command. An attempt can be retried for any time, so it
// must not keep the rights of its start. It is safe for concurrent use during an attempt.
func (w *waiter) isAuthorized() bool {
	return w.conn.client.PresentUser().Authorize(w.cmd.Spec, w.cmd.Args, auth.AnyDatabase) == nil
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

// MerelyWaits reports whether the keys of the client's blocking command were empty when this server last knew their
// state. Such a command may make attempts anyway: at its start, after a failed poll, and at its timeout.
// foundNothing is set if one of them has returned nil.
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

// Run implements Task.
func (w *waiter) Run() {
	if err := w.resolveIDs(); err != nil {
		var reply resp.Writer
		WriteError(&reply, err)
		w.refusal = reply.Buf
	}
	w.resolving.Store(false)
	w.wake()
}

// Run implements Task. The source is answered when the leader has something for the command, at the command's
// timeout, or after awaitTime.
func (s *source) Run() {
	w := s.waiter
	attempted := s.attempted
	endsAtTimeout := s.endsAtTimeout
	req := newCommandRequest(wire.CommandReads|wire.CommandAwait, s.args)
	req.Flags = wire.FlagSession // the session only identifies the poll, so that it can be canceled
	req.Sequence = 1
	rand.Read(req.Session[8:])
	if s.polls == 1 { // later polls follow an attempt, which has reported any error
		req.Flags |= wire.FlagProbe
	}
	timeout := awaitTime
	if endsAtTimeout {
		left := max(time.Until(w.until), 0)
		req.Flags |= wire.FlagDeadline | wire.FlagTimeLimit // so the Go client does not replace the deadline
		req.DeadlineMs = uint32((left + request.AwaitMargin).Milliseconds() + 1)
		timeout = left + proofTime
	}
	reply, err := w.send(s.ctx, timeout, s.key, req)
	abandoned := err != nil && (endsAtTimeout || s.ctx.Err() != nil)
	if err != nil && !abandoned {
		time.Sleep(awaitPause) // the partition may have no leader at present
	}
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
		s.state.Store(sourceAnswered)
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
	// Cancel the poll, so that the leader no longer reserves an element for this client. If this request fails,
	// the reservation expires.
	req.Flags = wire.FlagSession
	req.Sequence = 2
	req.Acknowledged = 1
	spec := w.cmd.Spec
	req.Body = CommandBody(2, spec.Wait.Group(spec.KeysOf(s.args), 0, 1)) // one key is enough to find the leader
	_, _ = w.send(w.conn.cluster.ctx, withdrawTime, s.key, req)
}

func newCommandRequest(flags uint8, args [][]byte) wire.Request {
	return wire.Request{Op: wire.OpCommand, OpFlags: flags, Body: CommandBody(2, args)}
}

// resolveIDs replaces the IDs $ of an XREAD with the last IDs of the streams, so that later attempts find
// all entries that were added since.
func (w *waiter) resolveIDs() error {
	args := w.cmd.Args
	keys := w.cmd.Spec.KeysOf(args)
	for i := range keys.Len() {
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
		*id = []byte("0-0")
		for r, rest, ok := resp.CutReply(reply); ok; r, rest, ok = resp.CutReply(rest) {
			if r.Kind == '$' { // the first string of [[id, fields]]
				*id = r.Bulk
				break
			}
		}
	}
	return nil
}

// send sends a command that changes nothing to the leader of a key.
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
