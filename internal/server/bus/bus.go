package bus

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// tickInterval is the longest time between two steps of an active bus.
	tickInterval = 50 * time.Millisecond
	// maxTick is the most that a pause adds to the running time.
	maxTick = 250 * time.Millisecond
	// maxPause is the longest pause after which the other servers still list the streams that were active during it.
	maxPause = 20 * time.Second
	// activeTime is how long a server stays in contact with the nodes after it has last needed them.
	activeTime = 10 * time.Second
	// lossTimeout is how long a server keeps its subscribers without being in sync.
	lossTimeout = 4 * time.Second
	// doubtTimeout is the time without being in sync after which all other nodes could have restarted.
	doubtTimeout = time.Second
	// requestTimeout limits a request to a node, and the wait for a majority.
	requestTimeout = 3 * time.Second
	// maxQueueBytes limits both the outbox and the queued messages of log entries.
	maxQueueBytes = 32 << 20
)

// Errors of a Bus. They are shared, so never change them.
var (
	// ErrIsolated means that nothing was sent.
	ErrIsolated = wire.NewError(wire.Unavailable, "pub/sub is unavailable: a majority of the nodes cannot be reached")
	// ErrUnconfirmed means that a message may or may not be delivered.
	ErrUnconfirmed = wire.NewError(wire.UnknownOutcome,
		"a majority of the nodes did not confirm the request, which may or may not take effect")
)

// Options configure a Bus. All functions must be safe for concurrent use.
type Options struct {
	// Router is set for a server that is not a node, and Standalone for a node that is not part of a cluster.
	Router, Standalone bool
	// Buffers is charged with the memory of queues and tables.
	Buffers *budget.Budget
	// Starting reports whether a node does not know its cluster yet, and Enabled whether it knows that all nodes
	// support the bus. Until then, the bus sends nothing.
	Starting, Enabled func() bool
	// Epoch returns a context that ends when the server finds that it has checked permissions by outdated users.
	// The messages that it has accepted until then are not sent any more.
	Epoch func() context.Context
	// Peers returns the IDs of all nodes other than this server. It may block.
	Peers func(ctx context.Context) ([]string, error)
	// Send sends an encoded wire.Exchange to a node, and returns the result of its Bus.Serve.
	Send func(ctx context.Context, node string, body []byte) ([]byte, error)
	// AppliedIndexes returns the index of the last applied log entry of each partition. A router has none.
	AppliedIndexes func() []uint64
	// Leads reports whether this node leads a partition.
	Leads func(partition int) bool
	// Deliver passes a message to the subscribers of this server, and Receivers counts them.
	Deliver   func(*wire.Message)
	Receivers func(*wire.Message) int
	// Disconnect closes the connections of all subscribers. They must receive nothing after the call.
	Disconnect func()
}

// Done receives the result of a request to the bus. receivers is only set for a message. Done is called once, on
// any goroutine. It must neither block nor call the bus.
type Done func(receivers int64, err error)

// Bus is one server's end of the bus. It is safe for concurrent use.
type Bus struct {
	o      Options
	server uint64 // identifies this run of the process
	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup
	start  sync.Once
	wakeup chan struct{}

	inbox  inbox
	tables tables
	// followed is set while a router has subscriptions, and for a while afterwards.
	followed atomic.Bool

	mu       sync.Mutex
	epoch    context.Context // in which the records of the outbox were accepted
	lastTick time.Time
	now      time.Duration // the running time; zero stands for "never" in all fields
	// The server sends heartbeats until activeUntil. It needs all messages from listenSince to listenUntil.
	activeUntil, listenSince, listenUntil time.Duration
	followedAt                            time.Time
	// open is set while the server has missed no message since it was first in sync.
	open bool
	// firstEntries has, for each partition, the first Record.Entry that was not applied before the server opened.
	// Its subscribers need no earlier messages, which nodes can send again if all of them have restarted.
	firstEntries vector
	// syncedAt is the latest time before which every complete record has been delivered here.
	syncedAt time.Duration
	// syncWantedAt is the time of the last call of CatchUp, and resumedAt the end of the last pause.
	syncWantedAt, resumedAt time.Duration

	history history
	outbox  outbox
	peers   peers
	own     ownTable
	queues  queues
	waiters []waiter
}

// waiter is a request that sends a fence as soon as ready returns true, and ends with that fence.
type waiter struct {
	ready    func() bool
	mark     uint64 // if a record in the outbox has this mark, it replaces the fence
	deadline time.Duration
	done     Done
}

// New returns an idle bus. Close ends its goroutines.
func New(o Options) *Bus {
	b := &Bus{o: o, server: newID(), wakeup: make(chan struct{}, 1), lastTick: time.Now(), now: time.Minute}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.firstEntries = vector{}
	b.epoch = o.Epoch()
	b.history.init()
	b.outbox.restart()
	b.tables.buffers = o.Buffers
	b.tables.byServer = map[uint64]*table{}
	b.own.counts = map[topic]uint64{}
	b.own.changed = map[topic]bool{}
	b.queues.byPartition = map[int]*queue{}
	b.queues.expected = map[uint64]uint64{}
	return b
}

func newID() uint64 { return rand.Uint64() | 1 }

// Leave gives the nodes a moment to learn that the subscribers of a stopping server are gone.
func (b *Bus) Leave(ctx context.Context) {
	b.mu.Lock()
	open := b.open
	b.mu.Unlock()
	if open && b.Enabled() {
		ctx, cancel := context.WithTimeout(ctx, heartbeatInterval)
		defer cancel()
		_ = b.Fence(ctx) // otherwise its table expires
	}
}

// Close fails all pending requests, and waits for the goroutines of the bus.
func (b *Bus) Close() {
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

// Enabled reports whether all nodes support the bus.
func (b *Bus) Enabled() bool { return b.o.Enabled() }

// lock locks the bus for a caller that may give it work, and brings its time up to date.
func (b *Bus) lock() {
	b.mu.Lock()
	b.tick()
}

// unlock ends lock, and schedules a step.
func (b *Bus) unlock() {
	b.mu.Unlock()
	b.wake()
}

func (b *Bus) wake() {
	b.start.Do(func() { b.work.Go(b.run) })
	select {
	case b.wakeup <- struct{}{}:
	default: // a step is scheduled already
	}
}

// tick advances the running time, and notices a long pause or a new epoch.
func (b *Bus) tick() {
	now := time.Now()
	elapsed := now.Sub(b.lastTick)
	wallElapsed := now.Round(0).Sub(b.lastTick.Round(0)) // the monotonic clock stops while the machine is suspended
	b.lastTick = now
	b.now += min(elapsed, maxTick)
	if max(elapsed, wallElapsed) > doubtTimeout {
		b.resumedAt = b.now
	}
	if max(elapsed, wallElapsed) > maxPause && b.open {
		b.lose()
	}
	if b.epoch.Err() != nil {
		b.epoch = b.o.Epoch()
		if len(b.outbox.records) > 0 {
			b.fail()
		}
	}
}

func (b *Bus) run() {
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for {
		b.lock()
		ticks := ticker.C
		if busy := b.step(); !busy {
			ticks = nil
		}
		b.mu.Unlock()
		select {
		case <-b.wakeup:
		case <-ticks:
		case <-b.ctx.Done():
			return
		}
	}
}

// step does everything that is due, and reports whether anything can become due by the passing of time.
func (b *Bus) step() (busy bool) {
	b.takeInbox()
	b.expire()
	if len(b.own.counts) > 0 {
		b.listen()
	}
	if b.queues.bytes > 0 || len(b.outbox.records) > 0 || b.outbox.isolated {
		b.activate()
	}
	if b.Enabled() {
		b.refreshPeers()
		b.checkSync()
		b.sendTable()
		b.sendLogged()
	} else if !b.o.Starting() { // subscribers get their messages as in release 0.3.0, and stay when the upgrade ends
		b.open = len(b.own.counts) > 0
		b.syncedAt = b.now
	}
	b.serveWaiters()
	if b.peers.known {
		b.deliverOwn()
		b.complete()
		b.contactPeers()
	}
	return b.active() || b.open || len(b.waiters) > 0 || len(b.history.records) > 0 || b.followed.Load() ||
		len(b.tables.byServer) > 0
}

func (b *Bus) activate()       { b.activeUntil = b.now + activeTime }
func (b *Bus) active() bool    { return b.now < b.activeUntil }
func (b *Bus) listening() bool { return b.now < b.listenUntil }

// listen makes the server receive all messages for a while.
func (b *Bus) listen() {
	if !b.listening() {
		b.reopen()
	}
	b.listenUntil = b.now + activeTime
	b.activate()
}

// needsAll reports whether the server has subscribers that must not miss a message.
func (b *Bus) needsAll() bool { return b.open && len(b.own.counts) > 0 }

// inDoubt reports whether a message could be past a gap that its sender cannot know of, because it has restarted.
func (b *Bus) inDoubt() bool {
	return b.needsAll() && (b.syncedAt < b.resumedAt || b.now-b.syncedAt > doubtTimeout)
}

// lose is called when the server may have missed a message. It starts again without subscribers.
func (b *Bus) lose() {
	if len(b.own.counts) > 0 {
		b.o.Disconnect()
	}
	b.reopen()
}

// reopen makes the server get in sync again before it confirms a subscription.
func (b *Bus) reopen() {
	b.open = false
	b.listenSince = b.now
	clear(b.firstEntries)
}

// await adds a waiter.
func (b *Bus) await(w waiter) {
	if b.ctx.Err() != nil {
		w.done(0, ErrUnconfirmed)
		return
	}
	w.deadline = b.now + requestTimeout
	b.waiters = append(b.waiters, w)
	b.activate()
}

func (b *Bus) serveWaiters() {
	var fence *outgoing
	waiting := b.waiters[:0]
	for _, w := range b.waiters {
		switch marked := b.outbox.marks[w.mark]; {
		case marked != nil:
			marked.done = append(marked.done, w.done)
		case !b.Enabled() && !b.o.Starting():
			w.done(0, nil)
		case b.outbox.isolated, b.now > w.deadline:
			w.done(0, ErrUnconfirmed)
		case b.Enabled() && w.ready():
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

// Wait calls start, which must pass its argument to a method of a Bus, and waits for the result.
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

// limit returns the capacity of each queue, in bytes. A queue that is not full accepts an item of any size.
func (b *Bus) limit() int { return int(min(maxQueueBytes, b.o.Buffers.Capacity()/8)) }

// transferTime returns the additional time that a slow network needs for some bytes.
func transferTime(bytes int) time.Duration { return time.Duration(bytes) * time.Second / (32 << 20) }
