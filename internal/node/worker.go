package node

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/watchdog"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/raftloop"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// worker runs the node's Raft groups on one goroutine. It executes the turns of a raftloop.Driver, which
// explains what a turn is. All other goroutines put their requests into the worker's inbox.
//
// The worker also applies committed entries, because another goroutine would cost a wake-up for each
// write. If that takes long, a new goroutine becomes the worker. The old one finishes the entries of
// its one group, and ends.
type worker struct {
	n      *Node
	host   *raftgroup.Host
	driver *raftloop.Driver // set by setUpGroups
	clock  alignedClock
	done   chan struct{} // closed when the worker has ended

	applies  *watchdog.Watchdog
	detached int                   // batches that former workers still apply
	applied  chan *raftgroup.Batch // receives these batches when they are done

	mu     sync.Mutex
	in     inbox      // guarded by mu
	room   *sync.Cond // signalled when the inbox was emptied; uses mu
	closed bool       // guarded by mu; the inbox accepts nothing more

	// Guarded by mu; a read round is waiting for answers, and new reads can wait for the next one.
	roundPending bool

	taken inbox // requests that the worker is processing
	wake  chan struct{}
	// flushed is set if the worker was woken for the proposals in the inbox.
	flushed atomic.Bool
	// alarm calls notify at alarmAt, the last result of Host.WakeAt.
	alarm   *time.Timer
	alarmAt int64
	// logBytes is the approximate size of all log entries in memory, including the inbox.
	// pendingBytes is the size of the proposals without an outcome.
	logBytes, pendingBytes atomic.Int64
	appended               atomic.Uint64 // log position of the last records; may be later
	reported               uint64        // durable position in the log's last report; only for durable

	lastMaintained time.Time   // time of the last call of maintain
	maintainSoon   atomic.Bool // a change needs a call of maintain
	onlyRaft       bool        // no partition is left to convert, so maintain need not look at each
	view           *meta.State // at the last call of maintain
	splitting      bool        // view has a split that has not happened yet
	meter          workerMeter
}

// inbox holds requests for the worker.
type inbox struct {
	raftloop.Inbox
	notified bool // the worker was woken for the waiting reads
	bytes    int  // size of the frames
	proposed int  // size of the proposals
	chunk    []byte
}

const (
	tickMs         = 50
	electionTicks  = 12 // 600 ms to 1.2 s without a message from the leader
	heartbeatTicks = 2
	spareDelayMs   = 5         // see raftgroup.Options
	keepBytes      = 256 << 10 // default of ClusterOptions.KeepBytes
	keepBytesTotal = 256 << 20
	// sharedBytes limits a shared entry. It must also be small within a segment of the log, because its members
	// have claimed their room there as small records.
	sharedBytes = 64 << 10
	// proposalChunk is the size of the memory blocks into which proposals are copied.
	proposalChunk = 64 << 10
	// maxApplyTime is how long a group's entries may occupy the worker.
	maxApplyTime = 10 * time.Millisecond
)

func newWorker(n *Node, seed uint64) *worker {
	w := &worker{n: n, clock: n.clock, done: make(chan struct{}), wake: make(chan struct{}, 1)}
	w.room = sync.NewCond(&w.mu)
	w.applies = watchdog.New(maxApplyTime, w.takeOver)
	w.applied = make(chan *raftgroup.Batch)
	w.alarm = time.AfterFunc(time.Hour, w.notify)
	w.alarm.Stop()
	w.host = raftgroup.NewHost(raftgroup.Options{
		TickMs:         tickMs,
		ElectionTicks:  electionTicks,
		HeartbeatTicks: heartbeatTicks,
		KeepBytes:      cmp.Or(n.opts.Cluster.KeepBytes, keepBytes),
		TotalKeepBytes: n.opts.keepTotal(),
		SpareDelayMs:   spareDelayMs,
		SharedBytes:    int(min(sharedBytes, cmp.Or(n.opts.LogSegmentBytes/16, sharedBytes))),
		Seed:           seed,
		Logger:         newRaftLogger(n.logger),
	}, 0)
	return w
}

// keepTotal returns how much of their logs all groups together keep in memory. The largest record
// must fit, or each one would cost a snapshot for the slowest replica.
func (o *Options) keepTotal() int64 { return max(keepBytesTotal, 2*o.MaxRecordBytes) }

// messageBytes limits the frames that wait for one peer, and the received frames that wait for the
// worker. If peers send more, the node stops reading from them (backpressure).
func (o *Options) messageBytes() int {
	return int(min(max(o.LogQueueBytes, o.MaxValueBytes, 4<<20), 64<<20))
}

// nowMs returns the worker's clock: monotonic, since the node was opened.
func (w *worker) nowMs() int64 { return w.clock().Milliseconds() }

func (w *worker) notify() {
	timeutil.Signal(w.wake)
}

// propose queues an entry for the group. It copies the entry, unless copied is set. It returns
// false if the worker has ended; then the waiter is not called. The same is true for read, do and
// doAndWait.
func (w *worker) propose(group uint32, entry []byte, copied bool, waiter raftgroup.Waiter, early bool) bool {
	w.mu.Lock()
	if w.closed {
		w.mu.Unlock()
		return false
	}
	w.logBytes.Add(int64(len(entry)))
	w.pendingBytes.Add(int64(len(entry)))
	in := &w.in
	if !copied {
		entry = in.copy(entry)
	}
	in.Proposals = append(in.Proposals, raftloop.Proposal{Group: group, Entry: entry, Waiter: waiter, Early: early})
	in.proposed += len(entry)
	w.mu.Unlock()
	if _, flushes := waiter.(StreamWaiter); !flushes {
		w.flush()
	}
	return true
}

// flush wakes the worker if it does not know yet that there are proposals.
func (w *worker) flush() {
	if !w.flushed.Swap(true) {
		w.notify()
	}
}

// hasProposal reports whether a proposal for the group waits in the inbox.
func (w *worker) hasProposal(group uint32) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.in.Proposals, func(p raftloop.Proposal) bool { return p.Group == group })
}

// copy returns a copy of an entry, in memory that entries share.
func (in *inbox) copy(entry []byte) []byte {
	if cap(in.chunk)-len(in.chunk) < len(entry) {
		in.chunk = make([]byte, 0, max(proposalChunk, len(entry)))
	}
	start := len(in.chunk)
	in.chunk = append(in.chunk, entry...)
	return in.chunk[start:len(in.chunk):len(in.chunk)]
}

// read queues a read.
func (w *worker) read(r raftloop.Read) bool {
	w.mu.Lock()
	if w.closed {
		w.mu.Unlock()
		return false
	}
	w.in.Reads = append(w.in.Reads, r)
	notify := !w.in.notified && !(w.roundPending && r.At == 0 && !r.Lease)
	w.in.notified = w.in.notified || notify
	w.mu.Unlock()
	if notify {
		w.notify()
	}
	return true
}

// endTurn ends a turn. If reads have arrived in the meantime and no read round is waiting for answers, it
// starts another turn.
func (w *worker) endTurn() {
	pending := w.host.RoundPending()
	w.mu.Lock()
	w.roundPending = pending
	notify := !pending && len(w.in.Reads) > 0 && !w.in.notified
	w.in.notified = w.in.notified || notify
	w.mu.Unlock()
	if notify {
		w.notify()
	}
}

// frame queues a frame from a peer. It blocks while the inbox is full. Heartbeats wait for the next
// tick: an idle node wakes less often, and its answers share a frame with its own heartbeats.
// Elections are not delayed, because they count ticks.
func (w *worker) frame(from ring.NodeID, data []byte) {
	w.mu.Lock()
	for w.in.bytes > w.n.opts.messageBytes() && !w.closed {
		w.room.Wait()
	}
	if w.closed {
		w.mu.Unlock()
		return
	}
	w.in.Frames = append(w.in.Frames, raftloop.Frame{From: from, Data: data})
	w.in.bytes += len(data)
	w.mu.Unlock()
	if !raftgroup.OnlyHeartbeats(data) {
		w.notify()
	}
}

// do calls f on the worker's goroutine.
func (w *worker) do(f func()) bool {
	w.mu.Lock()
	if w.closed {
		w.mu.Unlock()
		return false
	}
	w.in.Calls = append(w.in.Calls, f)
	w.mu.Unlock()
	w.notify()
	return true
}

// doAndWait is like do, but waits until f has returned. It returns false if the worker has ended.
func (w *worker) doAndWait(f func()) bool {
	done := make(chan struct{})
	if !w.do(func() { f(); close(done) }) {
		return false
	}
	select {
	case <-done:
		return true
	case <-w.done:
		return false
	}
}

// start starts the worker. Node.wg counts it once, whichever goroutine runs it.
func (w *worker) start() {
	w.n.wg.Add(1)
	go w.run()
}

// takeOver makes the calling goroutine the worker.
func (w *worker) takeOver() {
	w.detached++
	w.meter.longApplies++
	w.notify()
	w.run()
}

// run is the worker's goroutine.
func (w *worker) run() {
	err := w.serve()
	if errors.Is(err, raftloop.ErrTakenOver) {
		return
	}
	if !errors.Is(err, wal.ErrClosed) {
		w.n.fatal("replicate", err)
	}
	w.end()
	close(w.done)
	w.n.wg.Done()
}

// serve executes turns until an error. If the node stops, the error is wal.ErrClosed.
func (w *worker) serve() error {
	for tick := w.clock.next(tickMs * time.Millisecond); ; {
		select {
		case <-w.wake:
		case <-tick:
			tick = w.clock.next(tickMs * time.Millisecond)
		case b := <-w.applied:
			w.detached--
			if err := w.host.Applied(b); err != nil {
				return err
			}
		case <-w.n.stop:
			return wal.ErrClosed
		}
		began := time.Now()
		if err := w.turn(); err != nil {
			return err
		}
		w.meter.recordTurn(began, w)
	}
}

// end fails all waiting requests. Later requests are refused.
func (w *worker) end() {
	w.mu.Lock()
	w.closed = true
	w.room.Broadcast()
	w.mu.Unlock()
	for ; w.detached > 0; w.detached-- {
		<-w.applied // the batches use the tables
	}
	w.swapInbox(false)
	var groups []uint32
	w.host.Groups(func(group uint32) { groups = append(groups, group) })
	for _, p := range w.taken.Proposals {
		if p.Waiter != nil {
			p.Waiter.Failed(wal.ErrClosed)
		}
	}
	for _, r := range w.taken.Reads {
		r.Waiter.Failed(wal.ErrClosed)
	}
	for _, group := range groups {
		w.host.Remove(group)
	}
}

// swapInbox moves the inbox to taken, which the last turn has emptied. With keepProposals,
// proposals stay in the inbox and do not wake the worker.
func (w *worker) swapInbox(keepProposals bool) {
	w.mu.Lock()
	w.taken.bytes = 0
	w.taken.proposed = 0
	w.taken.notified = false
	w.in, w.taken = w.taken, w.in
	if keepProposals {
		w.in.Proposals, w.taken.Proposals = w.taken.Proposals, w.in.Proposals
		w.in.proposed, w.taken.proposed = w.taken.proposed, w.in.proposed
	}
	w.flushed.Store(len(w.in.Proposals) > 0)
	w.in.chunk, w.taken.chunk = w.taken.chunk, nil // entries that are already copied stay in the old chunk
	w.room.Broadcast()
	w.mu.Unlock()
}

// turn processes everything that is waiting.
func (w *worker) turn() error {
	if err := w.driver.Turn(); err != nil {
		return err
	}
	w.mu.Lock()
	w.logBytes.Store(w.host.LogBytes() + int64(w.in.proposed))
	w.pendingBytes.Store(w.host.PendingBytes() + int64(w.in.proposed))
	w.mu.Unlock()
	w.endTurn()
	if w.host.HasBatch() {
		w.notify()
	}
	if at := w.host.WakeAt(); at != 0 && at != w.alarmAt {
		w.alarmAt = at
		w.alarm.Reset(time.Duration(at-w.nowMs()) * time.Millisecond)
	}
	return nil
}
