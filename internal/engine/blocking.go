package engine

import (
	"bytes"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/keyqueue"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A blocking command, such as BLPOP, never waits in the log. It first looks at its keys, with their
// stripes locked. If they have nothing for it, it gets a place in their queues (package keyqueue). A
// change of a key wakes the first place, and the command looks again. If it finds something, it is
// executed like any other write. So an element is acknowledged in the same way as that of an LPOP.

// blockedCommand is a blocking command on this node. It implements request.Waiter.
type blockedCommand struct {
	conn   *Conn
	queued keyqueue.Waiter
	cmd    request.Command
	// observes is set once the node reports changes of keys, so that the waiter may enter the queues.
	observes bool
	// tried is set after an attempt. Keys of other types then count as empty, as in Redis.
	tried   bool
	lockErr atomic.Pointer[error] // see awaitsBatch
	// due wakes the command at command.Found.At; nil: there is no such time.
	due *time.Timer
}

// Await implements request.Backend.
func (c *Conn) Await(r *request.Request, wake func()) request.Waiter {
	w := new(blockedCommand)
	w.init(c, &r.Commands[0], wake)
	w.queued.KeepsOrder = c.engine.Node.Clustered() && w.cmd.Spec.Kind == command.KindWrite
	return w
}

func (w *blockedCommand) init(c *Conn, cmd *request.Command, wake func()) {
	w.conn = c
	w.cmd = request.Command{Spec: cmd.Spec, Args: request.CloneArgs(cmd.Args)}
	w.queued.Wake = wake
	// A command that Wait.Narrow has made names its source as the destination.
	keys, sources := cmd.Spec.KeysOf(w.cmd.Args), cmd.Spec.Wait.Sources
	if sources > 0 && keys.Len() > sources && !bytes.Equal(keys.At(sources), keys.At(0)) {
		w.queued.Target = keys.At(sources)
	}
}

// failChecksOfTargets lets the checks of the keys fail to which a woken BLMOVE is about to move an element.
// Redis serves that command before any other, so an EXEC after the push must not overtake it.
func (e *Engine) failChecksOfTargets(checks []request.Check) {
	const noVersion = request.FirstAbsenceToken - 1
	for i := range checks {
		if e.queues.IsTarget(checks[i].Key) {
			checks[i].Version = noVersion
		}
	}
}

// Next implements request.Waiter.
func (w *blockedCommand) Next(now int64) (args [][]byte, refusal []byte) {
	if waits, refusal := w.awaitsBatch(); waits {
		return nil, refusal
	}
	args, refusal = w.look(now)
	if args == nil && refusal == nil && !w.observes {
		w.observe()
		args, refusal = w.look(now)
	}
	w.tried = w.tried || args != nil
	return args, refusal
}

func (w *blockedCommand) observe() {
	w.observes = true
	w.conn.engine.Node.Observation().Interest(1)
}

// look returns the command that would find something now. Otherwise the waiter enters the queues.
func (w *blockedCommand) look(now int64) (args [][]byte, refusal []byte) {
	e := w.conn.engine
	rd := &w.conn.reader
	spec := w.cmd.Spec
	if spec.Kind == command.KindWrite && e.Node.IsStandby() { // so a worker leaves the old site after a switch
		return nil, errorReply(dataset.ClientError(standby.ErrReadOnly, request.NoSlot))
	}
	rd.out = &rd.unused
	rd.now = now
	rd.slots = e.Slots.Load()
	rd.counts = false
	rd.only = dataset.KeyLocation{}
	rd.addLocks(&w.cmd)
	rd.locks.Lock()
	defer rd.unlock()
	rd.commandCall().SetCheckpoint(nil)

	w.stopTimer()
	found, refusal := rd.commandCall().Ready(spec, w.cmd.Args, rd, now, w.observes || w.tried)
	if found.Args != nil && e.queues.Take(&w.queued, spec.Wait.Kind, found.Key, found.N) {
		return found.Args, nil
	}
	if found.Later != nil {
		w.cmd.Args = found.Later
	}
	if refusal != nil || !w.observes {
		return nil, refusal
	}
	e.queues.Wait(&w.queued, spec.Wait.Kind, spec.Wait.SourcesOf(spec, w.cmd.Args))
	if found.Args == nil && found.N > 0 {
		e.queues.Decline(&w.queued, found.N)
	}
	if found.At != 0 {
		const longest = int64(time.Hour / time.Millisecond) // more could overflow a Duration
		w.due = time.AfterFunc(time.Duration(min(found.At-now, longest))*time.Millisecond, w.queued.Wake)
	}
	return nil, nil
}

func (w *blockedCommand) stopTimer() {
	if w.due != nil {
		w.due.Stop()
		w.due = nil
	}
}

// Attempted implements request.Waiter.
func (w *blockedCommand) Attempted() { w.conn.engine.queues.WakeNext(&w.queued) }

// Args implements request.Waiter.
func (w *blockedCommand) Args() [][]byte { return w.cmd.Args }

// Waits implements request.Waiter.
func (w *blockedCommand) Waits() bool { return w.observes }

// Leave implements request.Waiter.
func (w *blockedCommand) Leave(served bool) {
	w.conn.engine.queues.Leave(&w.queued, !served)
	w.stopObserving()
}

func (w *blockedCommand) stopObserving() {
	w.stopTimer()
	if w.observes {
		w.observes = false
		w.conn.engine.Node.Observation().Interest(-1)
	}
}

// await is a native COMMAND with the flag CommandAwait: a proxy or the Go client wants to know when a
// blocking command would find something. The reply is 1, or 0 when the deadline is near. The request
// changes nothing, so it can be repeated after any failure. It implements request.Step.
type await struct {
	blockedCommand
	later *request.Reply
	timer *time.Timer
	name  awaitName // zero: it has none

	delivered atomic.Bool // later is on its way to the connection's goroutine
	keeps     atomic.Bool // it is answered, and its ticket keeps an element
	stopped   atomic.Bool // by the deadline or by Interrupt
	ended     bool
}

// awaitName is the session and sequence number of an await. A later one that acknowledges this number
// withdraws it. A proxy does that when its client has left or has timed out. Otherwise the next element
// would be kept for each such client in turn. It also does that after a command on several partitions,
// which does not pass attemptArrived.
type awaitName struct {
	session  [16]byte
	sequence uint64
}

var errNoAwait = wire.NewError(wire.InvalidArgument,
	"only commands such as BLPOP can wait, and the request needs a deadline")

// keepTime returns how long an element is kept for a client that was told of it. An await without a
// name cannot be withdrawn, so its client may have left long ago.
func (a *await) keepTime() time.Duration {
	if a.name == (awaitName{}) {
		return 20 * time.Millisecond
	}
	return 100 * time.Millisecond
}

func (c *Conn) startAwait(r *request.Request, out *request.Reply) (pending bool) {
	const margin = 10 * time.Millisecond // for the way back
	cmd := &r.Commands[0]
	if cmd.Spec.Wait == nil || r.Timeout == 0 {
		out.Err = errNoAwait
		return false
	}
	key, named := r.IdempotencyKey()
	if named && key.Acked > 0 {
		if earlier, ok := c.engine.namedAwaits.Load(awaitName{key.ID, key.Acked}); ok {
			earlier.(*await).withdraw()
		}
		out.W.Int(0)
		return false
	}
	a := &await{later: c.client.Defer()}
	a.init(c, cmd, a.deliver)
	a.queued.KeepsOrder = cmd.Spec.Kind == command.KindWrite
	a.later.Step = a
	a.later.Waited = true
	a.observe()
	limit := max(r.Timeout-margin, time.Millisecond)
	a.timer = time.AfterFunc(limit, a.stop)
	c.awaits.add(a)
	if named {
		a.name = awaitName{key.ID, key.Seq}
		c.engine.namedAwaits.Store(a.name, a)
	}
	c.countAwaits(1)
	if c.client.State().HungUp.Load() || c.engine.draining.Err() != nil {
		a.stop()
	} else if a.poll(r.Now) {
		a.deliver()
	}
	return true
}

func (c *Conn) countAwaits(change int64) {
	state := c.client.State()
	state.Waiting.Add(change)
	if !state.FromNode { // otherwise the forwarding node counts its client
		c.engine.awaiting.Add(change)
	}
}

// AwaitingClients returns the number of native requests that wait for keys.
func (e *Engine) AwaitingClients() int64 { return e.awaiting.Load() }

// AwaitedKeys returns for how many keys commands wait, and for how many of them as a value of a kind.
func (e *Engine) AwaitedKeys(kind uint8) (all, ofKind int) { return e.queues.Keys(kind) }

func (a *await) deliver() {
	if !a.delivered.Swap(true) {
		a.later.Done()
	}
}

func (a *await) stop() {
	a.stopped.Store(true)
	a.deliver()
}

// withdraw ends the waiting, or gives the kept element to the next waiter. It is safe for concurrent use.
func (a *await) withdraw() {
	a.stopped.Store(true) // first, so that poll sees it if it has not set keeps yet
	if a.keeps.Load() {
		a.release()
	} else {
		a.deliver()
	}
}

// release ends the keeping of an element. It is safe for concurrent use.
func (a *await) release() {
	e := a.conn.engine
	e.namedAwaits.CompareAndDelete(a.name, a)
	e.queues.Leave(&a.queued, true)
}

// Resume implements request.Step.
func (a *await) Resume(_ *request.Reply, now int64) (complete bool) {
	if !a.ended {
		a.delivered.Store(false)
		// If another goroutine has delivered the reply again meanwhile, it is complete only then.
		if !a.poll(now) || a.delivered.Swap(true) {
			return false
		}
	}
	a.conn.pending--
	return true
}

// poll looks at the keys. If the request can be answered, it writes the reply and returns true.
func (a *await) poll(now int64) (ended bool) {
	e := a.conn.engine
	if err := a.check(); err != nil {
		a.later.Err = dataset.ClientError(err, request.NoSlot)
		a.end(false)
		return true
	}
	if a.stopped.Load() {
		a.later.W.Int(0)
		a.end(false)
		return true
	}
	if args, refusal := a.look(now); args == nil && refusal == nil {
		return false
	}
	a.later.W.Int(1)
	// The client will send the command. If it does not, the next one gets its chance.
	if e.queues.Keep(&a.queued) {
		a.keeps.Store(true)
		time.AfterFunc(a.keepTime(), a.release)
		if a.stopped.Load() {
			a.release()
		}
	}
	a.end(true)
	return true
}

// check returns an error if the partition's leader or the user's rights have changed.
func (a *await) check() error {
	e := a.conn.engine
	if e.Node.Clustered() {
		keys := a.cmd.Spec.KeysOf(a.cmd.Args)
		partition := e.Partition(keys.At(0))
		if err := e.Node.Leader(partition); err != nil {
			return err
		}
		for i := 1; i < keys.Len(); i++ {
			if e.Partition(keys.At(i)) != partition { // after a split
				return request.ErrOnePartition
			}
		}
	}
	return a.conn.client.PresentUser().Authorize(a.cmd.Spec, a.cmd.Args, auth.AnyDatabase)
}

func (a *await) end(keepsTicket bool) {
	a.ended = true
	a.timer.Stop()
	a.conn.awaits.remove(a)
	if !a.keeps.Load() {
		a.conn.engine.namedAwaits.CompareAndDelete(a.name, a)
	}
	a.conn.countAwaits(-1)
	if keepsTicket {
		a.stopObserving()
	} else {
		a.Leave(false)
	}
}

// attemptArrived is called when a blocking command of a native client has its place in the log. It
// wakes the next remote waiter of the key, whose command therefore comes after this one. It returns
// the ticket that has kept the element, or nil.
func (e *Engine) attemptArrived(cmd *request.Command) *keyqueue.Waiter {
	for _, key := range cmd.Spec.Wait.SourcesOf(cmd.Spec, cmd.Args) {
		if token := e.queues.Arrived(cmd.Spec.Wait.Kind, key); token != nil {
			return token
		}
	}
	return nil
}

// awaitSet has the awaits of a connection. It is safe for concurrent use.
type awaitSet struct {
	mu  sync.Mutex
	all map[*await]struct{} // guarded by mu
}

func (s *awaitSet) add(a *await) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[*await]struct{}{}
	}
	s.all[a] = struct{}{}
}

func (s *awaitSet) remove(a *await) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.all, a)
}

func (s *awaitSet) list() []*await {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.all))
}

func (s *awaitSet) interrupt() {
	for _, a := range s.list() {
		a.stop()
	}
}

// leaveAll ends the awaits of a closed connection, on its goroutine.
func (s *awaitSet) leaveAll() {
	for _, a := range s.list() {
		a.end(false)
		a.deliver()
	}
}

// KeyChanged wakes the blocking commands that wait for a key. Its stripe is locked.
func (e *Engine) KeyChanged(c *store.Change) {
	e.absences.revoke(c)
	if !command.IsSecondaryEvent(c.Class) {
		e.queues.Changed(c.Kind, c.Key, c.Len, c.Gone)
	}
}

// Cleared is called after a flush. All blocking commands look again.
func (e *Engine) Cleared() { e.queues.WakeIf(func(string) bool { return true }) }

// Swapped is called after SWAPDB.
func (e *Engine) Swapped() {
	e.NoteSwap()
	e.Cleared()
}

// LeadersChanged wakes the blocking commands for partitions that this node no longer leads, and all on a standby.
func (e *Engine) LeadersChanged() {
	if e.Node.IsStandby() {
		e.Cleared()
	} else if e.Node.Clustered() {
		e.queues.WakeIf(func(key string) bool { return !e.Node.Leads(e.Partition([]byte(key))) })
	}
}
