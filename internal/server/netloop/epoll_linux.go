package netloop

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/watchdog"
)

// loopDriver is the Driver that serves connections from epoll event loops. Each loop runs on one
// goroutine and each connection belongs to one loop, so sessions do not require locking. Other
// goroutines reach a loop through its mailbox (see mailbox_linux.go).
//
// In each iteration, a loop reads from every connection that has input and executes the commands.
// It then flushes all new write-ahead log entries together, and only after that sends the replies.
// A reply whose write could still be lost is held until the log reports that it is safe. Because
// the connections share the fixed cost of an iteration, the CPU time per request goes down as the
// load goes up.
//
// Invariants:
//
//   - A descriptor is listed in a loop exactly as long as it is open and owned by that loop. It is
//     in loop.conns while its connection is active, and in loop.lingering afterward.
//   - Posted functions and delivered results refer to a *conn and check conn.closed. They never
//     look up a descriptor number, because the number of a closed descriptor may already have been
//     reused.
//   - An output buffer is either in loop.spare, lent to exactly one session, or freed.
//   - Nothing writes to loop.wakeup after loop.exited is set, because that descriptor number may
//     have been reused too.
type loopDriver struct {
	loops    []*loop
	next     atomic.Uint32 // round-robin counter for assigning connections
	wg       sync.WaitGroup
	rejecter rejecter // used only with TLS
}

// loop is one event loop. Its fields are confined to the loop's goroutine unless noted otherwise.
type loop struct {
	number   int // index in driver.loops
	driver   *loopDriver
	opts     *Options
	epoll    int
	wakeup   int // eventfd that is signaled when the mailbox has new items
	listener int // listening socket in the first loop; -1 in the others

	acceptWarnings timeutil.Throttle

	conns map[int32]*conn // keyed by descriptor
	// lingering holds the sockets of finished connections, keyed by descriptor.
	lingering   map[int32]*lingeringSocket
	touched     []*conn // connections to process at the end of this iteration
	previous    []*conn // the previous iteration's list, kept for reuse
	holding     []*conn // connections with replies that are waiting for the log
	awaitingLog bool    // release is registered as a log callback
	syncer      syncer
	parker      *parker // nil if the loop waits in epoll_wait
	yielder     yielder
	started     time.Time
	in          []byte // input buffer
	records     []byte // input buffer for encrypted TLS records
	spare       spareBuffers
	results     []any // reusable argument slice for Session.Complete
	// These fields let another goroutine take over the loop. See takeover_linux.go.
	watchdog   *watchdog.Watchdog
	unfinished unfinishedWork
	detached   int  // number of detached sessions
	draining   bool // stop reading, and close each connection after its last reply
	exiting    bool // close everything without waiting

	mu        sync.Mutex
	delivered []delivery // guarded by mu
	posted    []func()   // guarded by mu
	awake     bool       // guarded by mu; wakeup has been signaled
	stopping  bool       // guarded by mu
	exited    bool       // guarded by mu; the mailbox is closed
	spareMail []delivery // spare slice that is swapped with delivered
}

// Buffer sizes, and limits that prevent one connection from starving the others.
const (
	loopReadBytes    = 64 << 10 // maximum per read
	loopRequestBytes = 1 << 20  // maximum read per iteration for a large request
	loopWriteBytes   = 4 << 20  // maximum per write
	loopAccepts      = 256      // maximum number of connections accepted in a row
	loopEvents       = 256      // maximum number of events per call to epoll_wait
)

func newLoopDriver(o Options, threads int) Driver {
	d := &loopDriver{rejecter: newRejecter(&o)}
	opts := o.withDefaults()
	for number := range cmp.Or(threads, DefaultLoops()) {
		l := &loop{
			number: number, driver: d, opts: opts, epoll: -1, wakeup: -1, listener: -1, started: time.Now(),
			conns: make(map[int32]*conn), lingering: make(map[int32]*lingeringSocket), in: make([]byte, loopReadBytes),
		}
		if o.TLS != nil {
			l.records = make([]byte, tlsReadBytes)
		}
		l.watchdog = watchdog.New(commandTimeout, l.takeOver)
		l.syncer.disk = watchdog.New(syncTimeout, l.takeOverFromSync)
		d.loops = append(d.loops, l)
	}
	return d
}

// LoopOf returns the number of the event loop that s belongs to, if there is one. Its session may then
// leave work for Host.EndBatch, which the sessions of one iteration share.
func LoopOf(s Socket) (number int, ok bool) {
	if c, ok := s.(*conn); ok {
		return c.loop.number, true
	}
	return 0, false
}

// Start implements Driver.
func (d *loopDriver) Start(addr string) (bound netip.AddrPort, err error) {
	err = d.start(func(first *loop) (err error) {
		bound, err = first.listen(addr)
		return err
	})
	return bound, err
}

// StartUnix implements Driver.
func (d *loopDriver) StartUnix(ln *net.UnixListener) error {
	return d.start(func(first *loop) error { return first.copyListener(ln) })
}

// start calls listen to set up the first loop's listener, and then starts all loops.
func (d *loopDriver) start(listen func(first *loop) error) (err error) {
	defer func() {
		if err != nil {
			for _, l := range d.loops {
				l.closeDescriptors()
			}
		}
	}()
	first := d.loops[0]
	if err := listen(first); err != nil {
		return err
	}
	for _, l := range d.loops {
		if err := l.open(); err != nil {
			return err
		}
	}
	if err := first.control(unix.EPOLL_CTL_ADD, int32(first.listener), unix.EPOLLIN); err != nil {
		return err
	}
	for _, l := range d.loops {
		d.wg.Add(1)
		go l.run()
	}
	return nil
}

func (l *loop) closeDescriptors() {
	l.unpark()
	closeDescriptor(&l.epoll)
	closeDescriptor(&l.wakeup)
	closeDescriptor(&l.listener)
}

func closeDescriptor(fd *int) {
	if *fd >= 0 {
		unix.Close(*fd)
		*fd = -1
	}
}

// open creates the loop's epoll instance and the eventfd that wakes it.
func (l *loop) open() (err error) {
	l.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return os.NewSyscallError("epoll_create1", err)
	}
	l.wakeup, err = unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		return os.NewSyscallError("eventfd", err)
	}
	return l.control(unix.EPOLL_CTL_ADD, int32(l.wakeup), unix.EPOLLIN)
}

// control calls epoll_ctl.
func (l *loop) control(op int, fd int32, events uint32) error {
	event := unix.EpollEvent{Events: events, Fd: fd}
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(l.epoll, op, int(fd), &event))
}

// Stop implements Driver. Each loop exits once its connections have sent their remaining replies.
// Clients that read nothing for StopTimeout are disconnected. If ctx is canceled, all connections
// are closed immediately.
func (d *loopDriver) Stop(ctx context.Context) error {
	for _, l := range d.loops {
		l.post(l.drain)
	}
	closeStalled := func() {
		for _, l := range d.loops {
			l.post(l.closeStalled)
		}
	}
	closeAll := func() { // quick, because an iteration blocks for at most one log write
		for _, l := range d.loops {
			l.requestStop()
		}
	}
	return waitClosed(ctx, &d.wg, closeStalled, closeAll)
}

// drain begins a graceful shutdown of the loop.
func (l *loop) drain() {
	l.draining = true
	if l.listener >= 0 {
		// Accept the queued connections, so that those clients are told why they are rejected.
		l.accept()
		closeDescriptor(&l.listener)
	}
	for _, c := range l.conns {
		c.touch()
	}
}

// closeStalled closes the connections whose clients are not reading their replies.
func (l *loop) closeStalled() {
	for _, c := range l.conns {
		if c.detached == nil {
			c.closeStalled()
		}
	}
}

// requestStop tells the loop to exit without waiting for clients. It may be called from any
// goroutine.
func (l *loop) requestStop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stopping = true
	l.wake()
}

// run is the body of the loop's goroutine. If another goroutine takes over, that goroutine becomes
// responsible for shutting down the loop.
func (l *loop) run() {
	if l.serve() {
		l.shutdown()
		l.driver.wg.Done()
	}
}

// serve handles events until the loop is stopped. It returns false if another goroutine has taken
// over the loop.
func (l *loop) serve() (owner bool) {
	events := make([]unix.EpollEvent, loopEvents)
	for !l.draining || len(l.conns)+len(l.lingering) > 0 {
		n, err := l.poll(events)
		if err != nil && !errors.Is(err, unix.EINTR) {
			l.opts.Logger.Error("event loop failed", "err", os.NewSyscallError("epoll_wait", err))
			return true
		}

		hasMail := false
		// n is -1 if the wait was interrupted by a signal.
		for _, event := range events[:max(n, 0)] {
			if c := l.conns[event.Fd]; c != nil {
				c.handle(event.Events)
				continue
			}
			switch int(event.Fd) {
			case l.wakeup:
				hasMail = true
			case l.listener:
				l.accept()
			default: // a finished connection, possibly closed earlier in this iteration
				if socket := l.lingering[event.Fd]; socket != nil {
					l.discard(socket)
				}
			}
		}
		if hasMail && l.readMail() {
			return true
		}
		l.finishIteration()
		if l.syncer.pending && !l.sync(n == 0) {
			return false
		}
	}
	return true
}

// finishIteration processes the touched connections in three steps. It resumes the sessions that
// can continue, flushes the log once for all of them, and then sends their replies.
func (l *loop) finishIteration() {
	log := l.opts.Log
	touched := l.touched
	l.touched = l.previous[:0] // sending may touch a connection again

	// Step 1: resume. If a session runs for so long that another goroutine takes over the loop,
	// that goroutine finds the list in l.unfinished.
	var needed uint64 // highest log position that any reply depends on
	l.unfinished.touched = touched
	for _, c := range touched {
		c.touched = false
		if c.detached != nil {
			continue
		}
		st := c.resume()
		dependsOn := st.DependsOn
		c.streaming = st.Is(Streaming)
		if c.gotInput {
			c.gotInput = false
			l.syncer.observe(!log.Safe(dependsOn))
		}
		needed = max(needed, dependsOn)
	}
	l.unfinished.touched = nil
	l.opts.Host.EndBatch()

	// Step 2: flush the log, unless the loop is going to sync it itself.
	logFailed := false
	if !log.Safe(needed) {
		// If pending is set, serve calls l.sync after this iteration.
		l.syncer.pending = l.opts.SyncAlways && l.syncer.shouldSyncOnLoop(log.SyncTime())
		logFailed = !l.syncer.pending && log.FlushLog(needed) != nil
	}

	// Step 3: send. A reply that is not safe yet stays in its session, and the connection is added
	// to l.holding.
	for i, c := range touched {
		touched[i] = nil
		switch {
		case c.detached != nil:
		case logFailed:
			c.abort()
		default:
			c.send()
		}
	}
	l.previous = touched[:0]
	if len(l.holding) > 0 {
		l.awaitLog()
	}
}

// awaitLog registers a callback that runs release once the log has reached the lowest position that
// a held reply is waiting for.
func (l *loop) awaitLog() {
	if l.awaitingLog || l.syncer.pending {
		return
	}
	lowest := uint64(math.MaxUint64)
	for _, c := range l.holding {
		if c.detached == nil && c.heldUntil != 0 {
			lowest = min(lowest, c.heldUntil)
		}
	}
	// Nothing is held. A connection can remain in l.holding after its last held reply has been
	// sent.
	if lowest == math.MaxUint64 {
		return
	}
	l.awaitingLog = true
	l.opts.Log.NotifyDurable(lowest, func() { l.post(l.release) })
}

// release schedules all connections with held replies for another attempt to send.
func (l *loop) release() {
	l.awaitingLog = false
	for i, c := range l.holding {
		c.holding = false
		c.touch()
		l.holding[i] = nil
	}
	l.holding = l.holding[:0]
}

// shutdown sends any output that is ready, and then closes all connections and the loop's own
// descriptors.
func (l *loop) shutdown() {
	l.draining = true
	l.exiting = true
	l.awaitDetached()
	l.readMail()
	l.mu.Lock()
	l.exited = true
	posted := l.posted
	l.mu.Unlock()
	for _, f := range posted { // connections still waiting to be adopted are rejected
		f()
	}
	l.finishIteration()
	for _, c := range l.conns {
		c.abort()
	}
	for _, f := range l.lingering {
		l.closeLingering(f)
	}
	l.closeDescriptors()
}
