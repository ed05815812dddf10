package nodeclient

import (
	"context"
	"fmt"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// A Conn is an established connection that is shared by all goroutines.
//
// Callers encode their requests into a common buffer while holding mu. A writer goroutine sends the
// whole buffer with a single write, and a reader goroutine completes the calls in batches as their
// replies arrive. Each request in flight occupies a slot, which is identified by the request ID.
// The window limits the number and total size of requests in flight; calls that do not fit wait in
// a FIFO list.
//
// The following invariants hold under mu:
//
//   - A call is in exactly one place: in the waiting list, in a slot, or with the goroutine that is
//     completing it. Only that goroutine may change the call's outcome.
//   - A slot remains in use until its reply arrives, even if the caller has stopped waiting. This
//     ensures that a late reply is never delivered to another call, and that the window accounts
//     for every request to which the server has yet to reply.
//   - taken ≤ appended. A frame that ends beyond taken has definitely not been sent.
//   - Once err is set, no more calls are added, and all pending calls are completed.
type Conn struct {
	link          *link
	nc            net.Conn
	limits        wire.Limits
	nodeID        string
	features      wire.Features
	pushes        bool        // the server pushes topology changes
	sessions      bool        // the server supports sessions
	flushSessions bool        // the server also supports sessions for FLUSH
	clock         retry.Clock // the server's clock, as reported in its hello
	afterHello    []byte      // bytes that were read beyond the end of the handshake

	monitored network.MonitoredConn // the dialed connection, or nil if its path is not monitored

	mu            sync.Mutex
	out           []byte   // small frames waiting for the writer
	large         [][]byte // large frames waiting for the writer
	appended      uint64   // total bytes ever added to out and large
	taken         uint64   // total bytes taken by the writer
	slots         []slot   // indexed by the low 16 bits of the request ID
	free          []uint32 // stack of unused slot indexes, most recently used on top
	inFlight      int      // number of slots in use
	inFlightBytes int      // total size of the frames in flight
	window        int      // upper limit for inFlight
	windowBytes   int      // upper limit for inFlightBytes
	waiting       callList // calls waiting for space in the window
	err           error    // why the connection was closed; nil while it is open
	session       *session // session for new writes; created on demand
	shared        sharedContext
	// oldestReplied is the lowest stream position of any call that has received a reply since the
	// last tick of the sweeper, the goroutine that enforces timeouts. Calls queued behind that
	// position are making progress, so the sweeper restarts their timeouts.
	oldestReplied uint64
	bulkyReplyAt  time.Time // when a write last received a reply of more than bulkyReplyBytes

	writerIdle       bool          // the writer is waiting on wake
	wake             chan struct{} // capacity 1
	replyBudgetFreed chan struct{} // unbuffered; see awaitReplyBudget

	silent    atomic.Bool   // replies are due, but nothing has arrived for silentAfter
	reads     atomic.Uint32 // number of reads that have returned a reply or a part of one
	probe     Call          // PING that the sweeper sends to a silent peer
	probing   bool          // probe has been submitted and its done not yet received
	lastSeen  uint32        // value of reads at the sweeper's last check
	silentFor time.Duration // time since reads last changed, as measured by the sweeper
}

// A slot tracks a request whose reply has not arrived yet.
type slot struct {
	call       *Call           // nil if the caller has stopped waiting
	abandoned  *abandonedWrite // set if the caller stopped waiting for a write in a session
	size       int
	generation uint16 // high 16 bits of the request ID; changes with each use of the slot
	inUse      bool
}

// minMaxFrame is the lowest frame size limit, in bytes, that the client accepts from a server.
const minMaxFrame = 1 << 10

// newConn returns a conn for a socket that has completed its handshake. The rest argument holds any
// bytes that were read beyond the server's hello.
func newConn(l *link, nc net.Conn, hello wire.ServerHello, rest []byte) *Conn {
	opts := &l.node.client.opts
	window := opts.MaxInFlight
	windowBytes := opts.MaxInFlightBytes
	if l == l.node.longPolls { // only the server limits long polls
		window = maxMaxInFlight
		windowBytes = math.MaxInt
	}
	if hello.Limits.MaxInFlight > 0 {
		window = min(window, int(min(hello.Limits.MaxInFlight, maxMaxInFlight)))
	}
	cn := &Conn{link: l, nc: nc, limits: hello.Limits, nodeID: hello.NodeID, features: hello.Features,
		pushes:        hello.Features&wire.FeaturePush != 0,
		sessions:      hello.Features&wire.FeatureSessions != 0 && !opts.NoSessions,
		flushSessions: hello.Features&wire.FeatureFlushSessions != 0,
		clock:         retry.Clock{Ms: hello.TimeMs, At: time.Now()},
		afterHello:    rest, window: window, wake: make(chan struct{}, 1), replyBudgetFreed: make(chan struct{})}
	cn.windowBytes = windowBytes
	cn.oldestReplied = noPosition
	cn.probe.done = make(chan struct{}, 1)
	cn.probe.Partition = AnyPartition
	return cn
}

// await blocks until cl, which was submitted with ctx, is completed or ctx is done.
func (cn *Conn) await(ctx context.Context, cl *Call) {
	done := ctx.Done()
	if done == nil || cl.sharesContext {
		<-cl.done
		return
	}
	select {
	case <-cl.done:
	case <-done:
		cn.abandon(cl, ctx.Err())
	}
}

// submit queues cl for sending. It appends the call's frame to the write buffer, or adds the call
// to the waiting list if the window is full. If the connection is closed, submit stores the outcome
// in cl and returns false.
func (cn *Conn) submit(ctx context.Context, cl *Call) bool {
	done := ctx.Done()
	cl.frame = nil
	if cl.bodySize() >= largeFrame && !cl.detached.inOrder {
		cn.assignSessionLarge(cl)
		cl.frame = cl.appendFrame(buffers.Get(cl.bodySize() + maxHeader))
	}
	cn.mu.Lock()
	if cn.err != nil {
		cl.Try.Outcome = retry.LostUnsent
		cl.cause = cn.err
		cn.mu.Unlock()
		return false
	}
	cl.sharesContext = cn.sharesContext(ctx, done)
	// Even a call that fits must queue behind any waiting calls, so that a large call is not
	// starved.
	if cn.waiting.first != nil || !cn.fitsInWindow(cl) {
		cl.state = callWaiting
		cl.position = noPosition // ordered after every call that is sent before it
		cn.waiting.push(cl)
		cn.mu.Unlock()
		cn.link.node.client.sweeper.notify()
		return true
	}
	cn.send(cl)
	idle := cn.writerIdle
	cn.writerIdle = false
	cn.mu.Unlock()
	if idle {
		cn.wake <- struct{}{}
	}
	cn.link.node.client.sweeper.notify()
	return true
}

// fitsInWindow reports whether cl can be sent without exceeding the window. cn.mu must be held.
func (cn *Conn) fitsInWindow(cl *Call) bool {
	if cn.inFlight >= cn.window {
		return false
	}
	// A request that exceeds the byte limit on its own is admitted when nothing else is in flight.
	return cn.inFlightBytes == 0 || cn.inFlightBytes+cl.bodySize() <= cn.windowBytes
}

// send assigns a slot to cl and queues its frame for the writer. cn.mu must be held, and the call
// must fit in the window.
func (cn *Conn) send(cl *Call) {
	if len(cn.free) == 0 {
		cn.free = append(cn.free, uint32(len(cn.slots)))
		cn.slots = append(cn.slots, slot{})
	}
	index := cn.free[len(cn.free)-1]
	cn.free = cn.free[:len(cn.free)-1]
	s := &cn.slots[index]
	s.generation++
	s.call = cl
	s.inUse = true
	cl.slot = index
	cl.state = callSent
	id := uint32(s.generation)<<16 | index
	if cl.frame != nil {
		setFrameID(cl.frame, id)
		s.size = len(cl.frame)
		cn.large = append(cn.large, cl.frame)
		cl.frame = nil
	} else {
		cl.Req.ID = id
		cn.assignSession(cl)
		before := len(cn.out)
		cn.out = cl.appendFrame(buffers.Grow(cn.out, cl.bodySize()+maxHeader))
		s.size = len(cn.out) - before
	}
	cn.inFlight++
	cn.inFlightBytes += s.size
	cn.appended += uint64(s.size)
	cl.position = cn.appended
}

// freeSlot marks the slot at the given index as unused. cn.mu must be held.
func (cn *Conn) freeSlot(index uint32) {
	s := &cn.slots[index]
	cn.inFlight--
	cn.inFlightBytes -= s.size
	s.call = nil
	s.abandoned = nil
	s.inUse = false
	cn.free = append(cn.free, index)
}

// sendWaiting sends as many waiting calls as fit in the window, and reports whether the caller must
// wake the writer. cn.mu must be held.
func (cn *Conn) sendWaiting() (wakeWriter bool) {
	for cn.waiting.first != nil && cn.fitsInWindow(cn.waiting.first) {
		cl := cn.waiting.first
		cn.waiting.remove(cl)
		cn.send(cl)
		wakeWriter = wakeWriter || cn.writerIdle
		cn.writerIdle = false
	}
	return wakeWriter
}

// abandon completes a call whose context is done. If another goroutine is already completing the
// call, abandon waits for it and leaves its outcome in place.
func (cn *Conn) abandon(cl *Call, cause error) {
	cn.mu.Lock()
	switch cl.state {
	case callWaiting:
		cn.waiting.remove(cl)
		cl.Try.Outcome = retry.Canceled
	case callSent:
		cn.detach(cl)
		cl.Try.Outcome = retry.CanceledSent
	default:
		cn.mu.Unlock()
		<-cl.done
		return
	}
	cl.state = callCompleting
	cl.cause = cause
	cn.mu.Unlock()
}

// detach removes cl from its slot before the reply has arrived. The slot itself remains in use
// until the reply arrives. cn.mu must be held.
func (cn *Conn) detach(cl *Call) {
	s := &cn.slots[cl.slot]
	s.call = nil
	if cl.session != nil {
		cl.outstanding = append(cl.outstanding, sentAttempt{conn: cn, slot: cl.slot, generation: s.generation})
	}
}

// endCalls calls outcomeOf for every pending call. If the result is not retry.Untried, it removes
// the call from the connection and stores that outcome. It returns the removed calls, which the
// caller must pass to wake after releasing the lock. cn.mu must be held.
func (cn *Conn) endCalls(outcomeOf func(*Call) retry.Outcome) (ended []*Call) {
	end := func(cl *Call, remove func(*Call)) {
		if outcome := outcomeOf(cl); outcome != retry.Untried {
			remove(cl)
			cl.Try.Outcome = outcome
			cl.state = callCompleting
			ended = append(ended, cl)
		}
	}
	for cl := cn.waiting.first; cl != nil; {
		next := cl.next
		end(cl, cn.waiting.remove)
		cl = next
	}
	for i := range cn.slots {
		if cl := cn.slots[i].call; cl != nil {
			end(cl, cn.detach)
		}
	}
	return ended
}

// wake returns the completed calls to their callers.
func wake(calls []*Call) {
	for _, cl := range calls {
		cl.complete()
	}
}

// idle reports whether no caller is waiting for the connection.
func (cn *Conn) idle() bool {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	return cn.waiting.first == nil && !slices.ContainsFunc(cn.slots, func(s slot) bool { return s.call != nil })
}

// fail closes the connection, records err as the reason and completes all pending calls. It does
// nothing if the connection has already failed.
func (cn *Conn) fail(err error) {
	cn.mu.Lock()
	if cn.err != nil {
		cn.mu.Unlock()
		return
	}
	cn.err = err
	lost := cn.endCalls(func(cl *Call) retry.Outcome {
		cl.cause = err
		// Subtracting the frame's size from its end position gives the offset of its first byte.
		if cl.state == callSent && cl.position-uint64(cn.slots[cl.slot].size) < cn.taken {
			return retry.LostSent // the writer has taken the frame, so it may have been sent
		}
		return retry.LostUnsent
	})
	var abandoned []*abandonedWrite
	for i := range cn.slots {
		if w := cn.slots[i].abandoned; w != nil {
			abandoned = append(abandoned, w)
			cn.slots[i].abandoned = nil
		}
	}
	cn.out = nil
	cn.large = nil
	cn.shared.reset()
	if cn.session != nil {
		cn.session.timer.Stop()
		cn.session = nil
	}
	cn.mu.Unlock()
	cn.close(err)
	for _, write := range abandoned {
		write.release()
	}
	timeutil.Signal(cn.wake)
	wake(lost)
}

// close closes the socket. Closing a TLS connection first sends a close_notify alert, which can
// block if the peer has stopped reading. Unless the peer is healthy, close avoids this by closing
// the underlying TCP connection first.
func (cn *Conn) close(reason error) {
	if reason != ErrClosed && reason != errRetired {
		CloseBelowTLS(cn.nc)
	}
	cn.nc.Close()
}

// cause returns the reason why the connection was closed, or nil if it is still open.
func (cn *Conn) cause() error {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	return cn.err
}

// checkLimits reports whether the request is within the server's size limits. If it is not,
// checkLimits stores in cl the same outcome that the server would have returned.
func (cn *Conn) checkLimits(cl *Call) bool {
	// Check the key, the whole request and the number of batch items in turn, stopping at the first
	// that exceeds its limit. The value is left to the server, whose limit may have been raised since
	// the handshake.
	size := uint64(len(cl.Key))
	limit := cn.limits.MaxKey
	subject := "key"
	if size <= uint64(limit) {
		size = uint64(cl.bodySize()) + maxHeader
		limit = cn.limits.MaxFrame
		subject = "request"
	}
	if size <= uint64(limit) && !cl.Raw && cl.isBatch() {
		// For a batch, cl.limit holds the number of items.
		size = uint64(cl.Limit)
		limit = cn.limits.MaxBatch
		subject = "batch"
	}
	if size <= uint64(limit) {
		return true
	}
	cl.Try.Outcome = retry.Replied
	cl.Try.Status = wire.TooLarge
	cl.hasReplyFields = false
	cl.text = fmt.Sprintf("%s size %d exceeds the server's limit of %d", subject, size, limit)
	if subject == "request" {
		cl.text += ": split it, or restart the servers with max-value-bytes set above that size"
	}
	return false
}

// maxHeader is the maximum size, in bytes, of a request header with all optional fields.
const maxHeader = 128

// callList is an intrusive doubly linked list of calls.
type callList struct{ first, last *Call }

func (l *callList) push(cl *Call) {
	cl.prev = l.last
	cl.next = nil
	if l.last != nil {
		l.last.next = cl
	} else {
		l.first = cl
	}
	l.last = cl
}

func (l *callList) remove(cl *Call) {
	if cl.prev != nil {
		cl.prev.next = cl.next
	} else {
		l.first = cl.next
	}
	if cl.next != nil {
		cl.next.prev = cl.prev
	} else {
		l.last = cl.prev
	}
	cl.prev = nil
	cl.next = nil
}
