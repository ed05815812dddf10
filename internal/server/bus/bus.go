package bus

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/threshold"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// tickInterval is the maximum time between two steps while the bus is active.
	tickInterval = 50 * time.Millisecond
	// maxTick is the maximum amount by which one tick advances the running time. A longer interval
	// between two ticks counts as a process pause.
	maxTick = 500 * time.Millisecond
	// activeTime is how long a server keeps contacting the nodes after it last needed them.
	activeTime = 10 * time.Second
	// lossTimeout is how long a server may be out of sync before it disconnects its subscribers.
	// Process pauses extend it, up to retireAge in total.
	lossTimeout = 4 * time.Second
	// staleTimeout is how long a server may be out of sync before it must assume that all other
	// nodes could have restarted in the meantime (see Bus.mayHaveGap). It is also how long the server
	// looks for a record that a node has discarded (see Bus.canWait).
	staleTimeout = time.Second
	// requestTimeout limits both a single request to a node and the wait for a majority.
	requestTimeout = 3 * time.Second
	// lingerTimeout limits how long a node delays its shutdown for the subscribers of other servers.
	// It covers a router's longest pause between attempts to connect, and a few heartbeats.
	lingerTimeout = 3 * time.Second
	// maxQueueBytes is the size limit for the outbox, and separately for the queued messages from
	// log entries.
	maxQueueBytes = 32 << 20
)

// Errors returned by a Bus. They are shared and must not be modified.
var (
	// ErrIsolated means that the server cannot reach a majority and did not send the message.
	ErrIsolated = wire.NewError(wire.Unavailable, "pub/sub is unavailable: a majority of the nodes cannot be reached")
	// ErrUnconfirmed means that the outcome is unknown. The message may or may not be delivered.
	ErrUnconfirmed = wire.NewError(wire.UnknownOutcome,
		"a majority of the nodes did not confirm the request, which may or may not take effect")
)

// Options configure a Bus. All functions must be safe for concurrent use.
type Options struct {
	// Router is set if the server is a router rather than a node. Standalone is set for a node that
	// is not part of a cluster.
	Router, Standalone bool
	// Restarted is set if an earlier process may have acknowledged records under this node's ID.
	Restarted bool
	// Buffers is the budget that the memory of queues and tables is charged to.
	Buffers *budget.Budget
	// Starting reports whether the node is still waiting to learn about its cluster. The bus does
	// not send anything until then.
	Starting func() bool
	// Epoch returns a context that is canceled when the server discovers that it has been checking
	// permissions against outdated user definitions. Messages that were accepted before then and
	// are still in the outbox are abandoned.
	Epoch func() context.Context
	// Members returns the nodes that count toward a majority. It may block, but only on a router.
	Members func(ctx context.Context) (wire.Members, error)
	// Self returns the ID of this server.
	Self func() string
	// Send sends an encoded wire.Exchange to a node and returns the reply from that node's
	// Bus.Serve.
	Send func(ctx context.Context, node string, body []byte) ([]byte, error)
	// LastApplied calls visit with the last applied log entry of each partition. It does nothing on
	// a router.
	LastApplied func(visit func(partition int, index, term uint64))
	// Leads reports whether this node is the leader of a partition.
	Leads func(partition int) bool
	// Deliver passes a message to this server's subscribers. Receivers returns the number of those
	// subscribers.
	Deliver   func(*wire.Message)
	Receivers func(*wire.Message) int
	// Disconnect closes the connections of all subscribers. They must not receive any further
	// messages after the call.
	Disconnect func()
}

// Done is a callback that receives the result of a request to the bus. receivers is the number of
// subscribers, and is set only if the request published a message. Done is called exactly once, on
// an arbitrary goroutine, and must not block or call back into the bus.
type Done func(receivers int64, err error)

// A Bus is one server's endpoint of the cluster-wide pub/sub bus, where a server is a node or a
// router. It is safe for concurrent use.
//
// Messages travel in numbered records, which every server delivers in causal order. A record is
// complete once enough nodes have acknowledged it, and a server is in sync when it has delivered
// every complete record. A fence is an empty record that a server sends to learn what a majority
// has delivered. Timeouts use running time, a clock that mostly ignores process pauses. The package
// documentation describes the protocol in full.
//
// This file contains the main loop, which calls step whenever there may be work to do.
type Bus struct {
	o      Options
	server uint64 // random ID for this run of the process
	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup
	start  sync.Once
	wakeup chan struct{}

	startedAt time.Time

	// inbox holds newly applied log entries that carry messages, and tables holds the other
	// servers' subscriptions. Each has its own lock.
	inbox  inbox
	tables tables
	// hasRouterSubs is set while some router has subscriptions, and for a while afterward. A
	// standalone node records its messages only during that time.
	hasRouterSubs atomic.Bool

	mu sync.Mutex
	// progressed is set by every change that can enable further work, and is cleared when a step
	// begins. A record that is added, delivered or finished is such a change. See unlockAndContinue.
	progressed bool

	epoch    context.Context // the epoch in which the outbox's records were accepted
	lastTick time.Time
	// now is the current running time. It starts above zero, so that zero can mean "never" in all
	// other running time fields.
	now time.Duration
	// The server sends heartbeats until activeUntil. It needs to receive every message from
	// listenSince until listenUntil.
	activeUntil, listenSince, listenUntil time.Duration
	// routerSubsAt is the last time that a router with subscriptions contacted this node.
	routerSubsAt time.Time
	// open is set once a listening server is in sync for the first time, and is cleared if it may
	// have missed a message or stops listening. Subscriptions are confirmed only while the server
	// is open.
	open bool
	// openFor is the real time since the server became open. pausedFor is the real time that its
	// process has spent paused since it was last in sync.
	openFor, pausedFor time.Duration
	// timedOut is set when a listening server has not been in sync for lossTimeout, and is cleared
	// once it is in sync again.
	timedOut bool
	// firstEntries holds, for each partition, the position of the first Raft log entry that had not
	// been applied when the server became open. Messages from earlier entries predate its
	// subscribers and are discarded. A node that has restarted may send such messages again, because
	// it replays its log.
	firstEntries logPositions
	// earlierRecords holds the records that the nodes had reported by then, which predate the
	// subscribers too.
	earlierRecords vector
	// waryUntil is the time until which a pulled record may be old without being listed there (see
	// Bus.mayBeOld).
	waryUntil time.Duration
	// syncedAt is the last time at which the server is known to have been in sync. Every record
	// that was complete before then has been delivered here.
	syncedAt time.Duration
	// syncWantedAt is the time of the last call to CatchUp or pullNow. resumedAt is the time at which
	// the last process pause ended.
	syncWantedAt, resumedAt time.Duration
	// rejectedAt is the last time at which this node had to reject a pushed record.
	rejectedAt time.Duration
	// neededAt is the last time at which another server reported that its subscribers depend on this
	// node (see Bus.Linger).
	neededAt time.Time

	// history tracks the delivered records, outbox the records from this server that are not
	// complete yet, and peers the state of the other nodes. own holds this server's subscriptions,
	// and queues holds the undelivered messages that scripts and transactions stored in log
	// entries.
	history history
	outbox  outbox
	peers   peers
	own     ownTable
	queues  queues
	waiters []waiter
}

// A waiter is a pending request to the bus. As soon as ready returns true, the bus sends a fence,
// and the request finishes when that fence is complete.
type waiter struct {
	ready func() bool
	// mark identifies the commit that the request is waiting for (see logged.go), or is zero. If a
	// record in the outbox carries this mark, the request finishes with that record and does not
	// need a fence.
	mark     uint64
	deadline time.Duration
	done     Done
}

// New returns an idle bus. The caller must call Close to stop its goroutines.
func New(o Options) *Bus {
	b := &Bus{o: o, server: newID(), wakeup: make(chan struct{}, 1), lastTick: time.Now(), now: time.Minute}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.startedAt = b.lastTick
	b.firstEntries = logPositions{}
	b.earlierRecords = vector{}
	b.epoch = o.Epoch()
	b.history.init()
	b.outbox.busyCopies = threshold.Vary(defaultBusyCopies)
	b.outbox.restart()
	b.tables.buffers = o.Buffers
	b.tables.byServer = map[uint64]*table{}
	b.own.counts = map[topic]uint64{}
	b.own.changed = map[topic]bool{}
	b.queues.byPartition = map[int]*queue{}
	b.queues.payloads = map[uint64]*payload{}
	b.queues.expected = map[uint64]uint64{}
	return b
}

// newID returns a random ID that is never zero.
func newID() uint64 { return rand.Uint64() | 1 }

// Linger is called when a graceful shutdown begins, while the node still serves requests. It waits
// until the subscribers of other servers no longer depend on this node, for at most lingerTimeout and
// at most half of the time that ctx allows.
//
// This matters during a rolling restart. A server does not trust a restarted node until the other
// nodes have confirmed that it has missed nothing, and a router may take two seconds to notice that
// the node is back. If the next node stopped before then, that confirmation could never arrive.
func (b *Bus) Linger(ctx context.Context) {
	limit := lingerTimeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	isNeeded := func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return time.Since(b.neededAt) < 2*heartbeatInterval
	}
	for isNeeded() && timeutil.Sleep(ctx, tickInterval) {
	}
}

// Leave is called during shutdown. It waits briefly for the nodes to learn that this server's
// subscribers are gone.
func (b *Bus) Leave(ctx context.Context) {
	b.mu.Lock()
	open := b.open
	b.mu.Unlock()
	if open {
		ctx, cancel := context.WithTimeout(ctx, heartbeatInterval)
		defer cancel()
		_ = b.Fence(ctx) // on failure, the server's table simply expires
	}
}

// Close fails all pending requests and waits for the bus's goroutines to exit.
func (b *Bus) Close() {
	// Use up the Once, so that a later wake cannot start the goroutine.
	b.start.Do(func() {})
	b.cancel()
	b.work.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fail()
	for _, w := range b.waiters {
		w.done(0, ErrUnconfirmed)
	}
	b.waiters = nil
}

// Failing reports whether pub/sub is known not to work on this server, because a majority of the
// nodes has not confirmed its records or because it cannot get in sync. A failing server keeps
// testing the bus, even without clients, so the result changes as soon as the problem is gone.
func (b *Bus) Failing() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.outbox.failing || b.timedOut
}

// lock acquires b.mu and updates the running time. It is used by callers that may give the bus new
// work.
func (b *Bus) lock() {
	b.mu.Lock()
	b.tick()
}

// unlock releases b.mu and schedules a step.
func (b *Bus) unlock() {
	b.mu.Unlock()
	b.wake()
}

// unlockAndContinue releases b.mu, and schedules a step if there has been progress since the last one
// began. The parts of a step depend on each other in a cycle, so no order lets one step finish all
// work. For example, completing a fence allows a chunk to be sent, which has to be completed too.
func (b *Bus) unlockAndContinue() {
	if b.progressed {
		b.wake()
	}
	b.mu.Unlock()
}

// wake schedules a step, starting the bus's goroutine on first use.
func (b *Bus) wake() {
	b.start.Do(func() { b.work.Go(b.run) })
	select {
	case b.wakeup <- struct{}{}:
	default: // a step is already scheduled
	}
}

// tick advances the running time, and discards everything that has become too old to be trusted.
func (b *Bus) tick() {
	now := time.Now()
	elapsed := now.Sub(b.lastTick)
	// Check the wall clock too, because the monotonic clock stops while the machine is suspended.
	realElapsed := max(elapsed, now.Round(0).Sub(b.lastTick.Round(0)))
	b.lastTick = now
	b.now += min(elapsed, maxTick)
	b.openFor += realElapsed
	if realElapsed > maxTick {
		b.resumedAt = b.now
		b.pausedFor += realElapsed
	}
	// The nodes forget a stream after a fixed real time, however often this process was paused.
	if b.open && b.now-b.syncedAt+b.pausedFor > retireAge {
		b.handleLoss()
	}
	// Abandon the unconfirmed records if their dependencies may have been forgotten, or if they were
	// authorized with outdated permissions (see Options.Epoch).
	epochEnded := b.epoch.Err() != nil
	if epochEnded {
		b.epoch = b.o.Epoch()
	}
	if len(b.outbox.records) > 0 && (epochEnded || realElapsed > retireAge) {
		b.fail()
	}
	b.expire()
}

// run is the bus's main loop. It ignores the ticker while the bus is idle.
func (b *Bus) run() {
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for {
		b.lock()
		ticks := ticker.C
		if busy := b.step(); !busy {
			ticks = nil
		}
		b.unlockAndContinue()
		select {
		case <-b.wakeup:
		case <-ticks:
		case <-b.ctx.Done():
			return
		}
	}
}

// step performs all work that is currently due. It reports whether more work can become due merely
// because time passes, in which case the caller must keep ticking.
func (b *Bus) step() (busy bool) {
	b.progressed = false
	b.takeInbox()
	if len(b.own.counts) > 0 || b.timedOut {
		b.listen()
	}
	if b.queues.bytes > 0 || len(b.outbox.records) > 0 || b.outbox.isolated {
		b.activate()
	}
	b.releaseHeld()
	mayHaveHadGap := b.mayHaveGap()
	b.checkSync()
	if mayHaveHadGap && !b.mayHaveGap() {
		b.progressed = true // the held reply and waiting pushes can now be delivered
		b.history.notify()
	}
	starting := b.o.Starting()
	if starting || b.outbox.isolated || b.now-b.syncedAt > staleTimeout {
		b.queues.stalledAt = b.now
	}
	if !starting {
		b.refreshPeers()
		b.sendTable()
		b.sendLogged()
	}
	b.serveWaiters()
	b.deliverOwn()
	b.complete()
	b.contactPeers()
	// Each of these states ends through a timeout, which only a later step can detect.
	return b.active() || b.open || len(b.waiters) > 0 || len(b.history.streams) > 0 || b.hasRouterSubs.Load() ||
		len(b.tables.byServer) > 0
}

func (b *Bus) activate()       { b.activeUntil = b.now + activeTime }
func (b *Bus) active() bool    { return b.now < b.activeUntil }
func (b *Bus) listening() bool { return b.now < b.listenUntil }

// isQuiet reports whether the server has had neither subscribers nor work for staleTimeout. It then
// contacts the nodes only to be ready for its next client.
func (b *Bus) isQuiet() bool {
	activatedAt := b.activeUntil - activeTime
	return b.now-activatedAt > staleTimeout
}

// listen makes the server receive all messages for at least the next activeTime.
func (b *Bus) listen() {
	if !b.listening() {
		b.resync()
	}
	b.listenUntil = b.now + activeTime
	b.activate()
}

// needsAll reports whether the server has subscribers that must not miss a message.
func (b *Bus) needsAll() bool { return b.open && len(b.own.counts) > 0 }

// mayHaveGap reports whether it is unsafe to deliver new records because this server has not been
// in sync recently. A sender that has restarted no longer knows the earlier records, so its new
// records cannot name them as dependencies, and delivering one could skip a message that this
// server missed.
func (b *Bus) mayHaveGap() bool {
	return b.needsAll() && (b.syncedAt < b.resumedAt || b.now-b.syncedAt > staleTimeout)
}

// handleLoss is called when the server may have missed a message. It disconnects the subscribers
// and starts over.
func (b *Bus) handleLoss() {
	if len(b.own.counts) > 0 {
		b.o.Disconnect()
	}
	b.resync()
}

// resync clears b.open, so that the server must get back in sync before it confirms another
// subscription.
func (b *Bus) resync() {
	b.open = false
	b.listenSince = b.now
	clear(b.firstEntries)
	clear(b.earlierRecords)
	// A router can outlive its nodes, whose logs may then start again from an earlier position.
	if b.o.Router {
		clear(b.history.entries)
	}
}

// await registers w, to be handled by serveWaiters.
func (b *Bus) await(w waiter) {
	if b.ctx.Err() != nil {
		w.done(0, ErrUnconfirmed)
		return
	}
	w.deadline = b.now + requestTimeout
	b.waiters = append(b.waiters, w)
	b.activate()
}

// serveWaiters attaches each waiter that is ready to an outgoing record, and fails the waiters that
// have timed out. All waiters that become ready in the same step share one fence.
func (b *Bus) serveWaiters() {
	var fence *outgoing
	waiting := b.waiters[:0]
	for _, w := range b.waiters {
		switch marked := b.outbox.marks[w.mark]; {
		case marked != nil:
			marked.done = append(marked.done, w.done)
		case b.outbox.isolated, b.now > w.deadline:
			w.done(0, ErrUnconfirmed)
		case !b.o.Starting() && w.ready():
			if fence == nil {
				fence = b.fence()
			}
			fence.done = append(fence.done, w.done)
		default:
			waiting = append(waiting, w)
		}
	}
	clear(b.waiters[len(waiting):])
	b.waiters = waiting
}

// Wait turns an asynchronous Bus method into a blocking call. It calls start, which must pass its
// argument to such a method, and waits for the result. If ctx is done first, Wait returns
// ErrUnconfirmed.
func Wait(ctx context.Context, start func(Done)) (receivers int64, err error) {
	type result struct {
		receivers int64
		err       error
	}
	results := make(chan result, 1)
	start(func(n int64, err error) { results <- result{n, err} })
	select {
	case r := <-results:
		return r.receivers, r.err
	case <-ctx.Done():
		return 0, ErrUnconfirmed
	}
}

// limit returns the capacity of each queue in bytes: an eighth of the buffer budget, up to
// maxQueueBytes. It is a soft limit, because a queue that is not yet full accepts an item of any
// size.
func (b *Bus) limit() int { return int(min(maxQueueBytes, b.o.Buffers.Capacity()/8)) }

// transferTime returns the extra time to allow for sending the given number of bytes over a slow
// network, assuming 32 MiB/s.
func transferTime(bytes int) time.Duration { return time.Duration(bytes) * time.Second / (32 << 20) }
