package engine

import (
	"bytes"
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

// A blocking command, such as BLPOP, never waits in the log. It first looks at its keys, with their stripes
// locked. If they have no element for it, it joins their queues (package keyqueue). A change of a key wakes the
// first waiter, which looks again. If it finds an element, the command is executed like any other write. So a
// BLPOP is acknowledged in the same way as an LPOP.

// blockedCommand is a blocking command on this node. It implements request.Waiter.
type blockedCommand struct {
	conn   *Conn
	queued keyqueue.Waiter
	cmd    request.Command
	// observes is set once the node reports changes of keys. Only then may the command join the queues, or it
	// could miss its element.
	observes bool
	// tried is set after the first attempt. From then on, a key of another type counts as empty instead of
	// causing WRONGTYPE, as in Redis.
	tried   bool
	lockErr atomic.Pointer[error] // the error of a wait for a lock: see awaitsBatch
	// due wakes the command at the time command.Found.At. It is nil if the command has no such time.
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
	// Target is the destination of a BLMOVE. A command that Wait.Narrow has made names its source as the
	// destination, and has no target.
	keys, sources := cmd.Spec.KeysOf(w.cmd.Args), cmd.Spec.Wait.Sources
	if sources > 0 && keys.Len() > sources && !bytes.Equal(keys.At(sources), keys.At(0)) {
		w.queued.Target = keys.At(sources)
	}
}

// failChecksOfTargets lets a check fail if a woken BLMOVE is about to move an element to its key. Redis serves
// the BLMOVE right after the push, before any other command. So an EXEC that has watched the destination must not
// overtake it.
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
	w.conn.engine.Set.Observation().Interest(1)
}

// look returns the command that would find an element now. If there is none, the command joins the queues of its
// keys.
func (w *blockedCommand) look(now int64) (args [][]byte, refusal []byte) {
	e := w.conn.engine
	rd := &w.conn.reader
	spec := w.cmd.Spec
	// A standby refuses the command at once. So a worker that waits for tasks leaves the old site after a
	// switchover.
	if spec.Kind == command.KindWrite && e.Set.IsStandby() {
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
		w.conn.engine.Set.Observation().Interest(-1)
	}
}

// await is a native request with Options.Awaits: a proxy or the Go client wants to know when a blocking command
// would find an element. The reply is 1, or 0 when the deadline is near. The request changes nothing, so it can
// be repeated after any failure. It implements request.Step.
type await struct {
	blockedCommand
	later *request.Reply
	timer *time.Timer
	name  awaitName // is zero if the request has no session

	delivered atomic.Bool // later has been passed to the connection's goroutine
	keeps     atomic.Bool // it is answered, and an element is reserved for its client
	stopped   atomic.Bool // is set by the deadline, and by Interrupt
	ended     bool
}

// awaitName is the session and the sequence number of an await. A later await that acknowledges this number
// withdraws it. A proxy withdraws an await when its client has left or has timed out. Otherwise the next element
// would be reserved for each of these clients, one after the other. A proxy also withdraws it after a command
// across partitions, because such a command does not pass attemptArrived.
type awaitName struct {
	session  [16]byte
	sequence uint64
}

var errNoAwait = wire.NewError(wire.InvalidArgument,
	"only commands such as BLPOP can wait, and the request needs a deadline")

// keepTime returns how long an element is reserved for a client that was told about it. The time is short for an
// await without a name: it cannot be withdrawn, so its client may have left long ago.
func (a *await) keepTime() time.Duration {
	if a.name == (awaitName{}) {
		return 20 * time.Millisecond
	}
	return 100 * time.Millisecond
}

func (c *Conn) startAwait(r *request.Request, out *request.Reply) (pending bool) {
	const margin = 10 * time.Millisecond // the reply must reach the client before its deadline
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
	c.awaits.Store(a, nil)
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

// AwaitedKeys returns the number of keys for which commands wait. ofKind counts those in which they expect a
// value of the given kind.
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

// withdraw ends the wait. If an element is reserved already, withdraw offers it to the next blocked client. It is
// safe for concurrent use.
func (a *await) withdraw() {
	a.stopped.Store(true) // comes first, so that a poll that sets keeps later will see it
	if a.keeps.Load() {
		a.release()
	} else {
		a.deliver()
	}
}

// release offers the reserved element to the next blocked client. It is safe for concurrent use.
func (a *await) release() {
	e := a.conn.engine
	e.namedAwaits.CompareAndDelete(a.name, a)
	e.queues.Leave(&a.queued, true)
}

// Resume implements request.Step.
func (a *await) Resume(_ *request.Reply, now int64) (complete bool) {
	if !a.ended {
		a.delivered.Store(false)
		// Another goroutine may have delivered the reply again meanwhile. Resume is then called once more, and
		// only that call completes the reply.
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
	// The client will now send the command itself. If it does not within keepTime, the next client gets the
	// element.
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
		keys := a.cmd.KeyList()
		partition := e.Partition(keys.At(0))
		if err := e.Leadership.Leader(partition); err != nil {
			return err
		}
		for i := 1; i < keys.Len(); i++ {
			if e.Partition(keys.At(i)) != partition { // a split has separated the keys
				return request.ErrOnePartition
			}
		}
	}
	return a.conn.client.PresentUser().Authorize(a.cmd.Spec, a.cmd.Args, auth.AnyDatabase)
}

func (a *await) end(keepsElement bool) {
	a.ended = true
	a.timer.Stop()
	a.conn.awaits.Delete(a)
	if !a.keeps.Load() {
		a.conn.engine.namedAwaits.CompareAndDelete(a.name, a)
	}
	a.conn.countAwaits(-1)
	if keepsElement {
		a.stopObserving()
	} else {
		a.Leave(false)
	}
}

// attemptArrived is called when the blocking command of a native client has been proposed. It wakes the key's
// next remote waiter, whose command therefore comes after this one in the log. It returns the waiter that has
// reserved the element, or nil.
func (e *Engine) attemptArrived(cmd *request.Command) *keyqueue.Waiter {
	for _, key := range cmd.Spec.Wait.SourcesOf(cmd.Spec, cmd.Args) {
		if token := e.queues.Arrived(cmd.Spec.Wait.Kind, key); token != nil {
			return token
		}
	}
	return nil
}

// KeyChanged wakes the blocking commands that wait for a key. Its stripe is locked.
func (e *Engine) KeyChanged(c *store.Change) {
	e.absences.revoke(c)
	if !command.IsSecondaryEvent(c.Class) {
		e.queues.Changed(c.Kind, c.Key, c.Len, c.Gone)
	}
}

// Cleared is called after a flush. It wakes all blocking commands, so that they look at their keys again.
func (e *Engine) Cleared() { e.queues.WakeIf(func(string) bool { return true }) }

// Swapped is called after SWAPDB.
func (e *Engine) Swapped() {
	e.NoteSwap()
	e.Cleared()
}

// LeadersChanged wakes the blocking commands whose partitions this node no longer leads, so that they are
// redirected. On a standby it wakes all of them.
func (e *Engine) LeadersChanged() {
	if e.Set.IsStandby() {
		e.Cleared()
	} else if e.Node.Clustered() {
		e.queues.WakeIf(func(key string) bool { return !e.Leadership.Leads(e.Partition([]byte(key))) })
	}
}
