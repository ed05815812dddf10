package netloop

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/prakashpandey/vegadb/internal/base/watchdog"
)

// loopDriver serves connections with epoll. Each connection belongs to one event loop, so its
// session needs no lock. Each loop is one goroutine.
//
// In one iteration, a loop reads from all connections with input and executes the commands. Then it writes all
// new log entries at once, and only then sends the replies. The connections share the cost of an iteration, so a
// busy server needs less CPU time per request.
//
// Invariants:
//
//   - A descriptor is in loop.conns, or after the end of its connection in loop.lingering, exactly as long
//     as it is open and belongs to that loop. Posted functions and delivered results use the conn itself and
//     check conn.ended, because the number of a closed descriptor may already belong to another connection.
//   - An output buffer is in loop.spare, or lent to one session, or freed.
//   - After loop.ended is set, nobody writes to loop.wakeup, because its number may belong to another file.
type loopDriver struct {
	loops []*loop
	next  atomic.Uint32 // loop that gets the next connection
	wg    sync.WaitGroup
}

// loop is one event loop. Only its goroutine uses the fields, unless a comment says otherwise.
type loop struct {
	driver   *loopDriver
	opts     *Options
	epoll    int
	wakeup   int // eventfd that wakes the loop when its mailbox has something new
	listener int // only in the first loop; -1 in the others

	conns map[int32]*conn // key: descriptor
	// lingering holds the sockets of ended connections, by descriptor.
	lingering map[int32]*lingeringSocket
	touched   []*conn // connections to process at the end of this iteration
	previous  []*conn // the same for the iteration that is ending; reused
	holding   []*conn // connections with replies that wait for the log
	awaits    bool    // the log will call release
	syncer    syncer
	parker    *parker // nil: the loop waits in epoll_wait
	yielder   yielder
	started   time.Time
	in        []byte // input buffer
	records   []byte // input buffer of TLS, before decryption
	spare     spareBuffers
	results   []any // for one call of Session.Complete; reused
	// See takeover_linux.go.
	commands *watchdog.Watchdog
	rest     iterationRest
	detached int  // the number of sessions that other goroutines have kept
	draining bool // the loop reads no more input, and closes each connection after its last reply
	ending   bool // the loop closes everything without waiting

	mu        sync.Mutex
	delivered []delivery // guarded by mu
	posted    []func()   // guarded by mu
	awake     bool       // guarded by mu; wakeup was signalled
	stopping  bool       // guarded by mu
	ended     bool       // guarded by mu; the mailbox is no longer read
	empty     []delivery // empty slice that replaces delivered
}

// Sizes of the loops' buffers, and limits that prevent one connection from blocking the others.
const (
	loopReadBytes    = 64 << 10 // maximum per read
	loopRequestBytes = 1 << 20  // of a large request, after which other connections get their turn
	loopWriteBytes   = 4 << 20  // maximum per write
	loopAccepts      = 256      // maximum number of connections accepted in a row
	loopEvents       = 256      // maximum number of events per call of epoll_wait
)

func newLoopDriver(o Options, threads int) Driver {
	// By default, half of the CPUs are left for the log, snapshots, the garbage collector and the kernel's
	// network code.
	threads = cmp.Or(threads, max(1, runtime.GOMAXPROCS(0)/2))
	d := new(loopDriver)
	opts := o.withDefaults()
	for range threads {
		l := &loop{
			driver: d, opts: opts, epoll: -1, wakeup: -1, listener: -1, started: time.Now(),
			conns: make(map[int32]*conn), lingering: make(map[int32]*lingeringSocket), in: make([]byte, loopReadBytes),
		}
		if o.TLS != nil {
			l.records = make([]byte, tlsReadBytes)
		}
		l.commands = watchdog.New(commandTimeout, l.takeOver)
		l.syncer.disk = watchdog.New(syncTimeout, l.takeOverFromSync)
		d.loops = append(d.loops, l)
	}
	return d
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

// start runs the loops. listen gives the first loop its listener.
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

// Stop ends the loops when all connections have their replies. It does not wait for clients that read
// nothing for a second. When ctx ends, it closes all connections.
func (d *loopDriver) Stop(ctx context.Context) error {
	for _, l := range d.loops {
		l.post(l.drain)
	}
	closeStalled := func() {
		for _, l := range d.loops {
			l.post(l.closeStalled)
		}
	}
	cut := func() { // an iteration takes at most as long as one write to the log
		for _, l := range d.loops {
			l.end()
		}
	}
	return waitEnded(ctx, &d.wg, closeStalled, cut)
}

// drain starts the end of the loop.
func (l *loop) drain() {
	l.draining = true
	if l.listener >= 0 {
		l.accept() // accept waiting clients, to send them the reason why they are refused
		closeDescriptor(&l.listener)
	}
	for _, c := range l.conns {
		c.touch()
	}
}

// closeStalled closes the connections of clients that do not read their replies.
func (l *loop) closeStalled() {
	for _, c := range l.conns {
		if c.detached == nil {
			c.closeStalled()
		}
	}
}

// end ends the loop without waiting for clients.
func (l *loop) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stopping = true
	l.wake()
}

// run is the loop's goroutine.
func (l *loop) run() {
	if l.serve() {
		l.shut()
		l.driver.wg.Done()
	}
}

// serve handles events until the loop ends. It returns false if another goroutine has taken over the loop.
func (l *loop) serve() (owner bool) {
	events := make([]unix.EpollEvent, loopEvents)
	for !l.draining || len(l.conns)+len(l.lingering) > 0 {
		n, err := l.poll(events)
		if err != nil && !errors.Is(err, unix.EINTR) {
			l.opts.Logger.Error("event loop ended", "err", os.NewSyscallError("epoll_wait", err))
			return true
		}

		hasMail := false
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
			default: // the socket of a connection that has ended, perhaps earlier in this iteration
				if socket := l.lingering[event.Fd]; socket != nil {
					l.discard(socket)
				}
			}
		}
		if hasMail && l.readMail() {
			return true
		}
		l.finishIteration()
		if l.syncer.wanted && !l.sync(n == 0) {
			return false
		}
	}
	return true
}

// finishIteration ends an iteration in three steps. It resumes the sessions that can continue, flushes the log once
// for all of them, and only then sends their replies.
func (l *loop) finishIteration() {
	log := l.opts.Log
	touched := l.touched
	l.touched = l.previous[:0] // sending may mark a connection for the next iteration

	// Resume. A session may take so long that another goroutine takes over the loop, and needs the list then.
	var needed uint64 // the highest log position that a reply depends on
	l.rest.touched = touched
	for _, c := range touched {
		c.due = false
		if c.detached != nil {
			continue
		}
		st := c.resume()
		dependsOn := st.DependsOn
		c.streaming = st.Is(Streaming)
		if c.gotInput {
			c.gotInput = false
			l.syncer.note(!log.Safe(dependsOn))
		}
		needed = max(needed, dependsOn)
	}
	l.rest.touched = nil

	// Flush, unless the loop is going to sync the log itself.
	logFailed := false
	if !log.Safe(needed) {
		l.syncer.wanted = l.opts.SyncAlways && l.syncer.onLoop(log.SyncTime())
		logFailed = !l.syncer.wanted && log.FlushLog(needed) != nil
	}

	// Send. Replies that are not safe yet stay in their sessions, which join l.holding.
	for i, c := range touched {
		touched[i] = nil
		switch {
		case c.detached != nil:
		case logFailed:
			c.end()
		default:
			c.send()
		}
	}
	l.previous = touched[:0]
	if len(l.holding) > 0 {
		l.awaitLog()
	}
}

// awaitLog lets the log call release when it is safe up to the first of the held replies.
func (l *loop) awaitLog() {
	if l.awaits || l.syncer.wanted {
		return
	}
	first := uint64(math.MaxUint64)
	for _, c := range l.holding {
		if c.detached == nil && c.heldUntil != 0 {
			first = min(first, c.heldUntil)
		}
	}
	if first == math.MaxUint64 { // connections stay in the list after an iteration has sent their last held reply
		return
	}
	l.awaits = true
	l.opts.Log.NotifyDurable(first, func() { l.post(l.release) })
}

// release continues with the connections whose replies wait for the log.
func (l *loop) release() {
	l.awaits = false
	for i, c := range l.holding {
		c.holding = false
		c.touch()
		l.holding[i] = nil
	}
	l.holding = l.holding[:0]
}

// shut sends the output that is ready and closes everything.
func (l *loop) shut() {
	l.draining = true
	l.ending = true
	l.awaitDetached()
	l.readMail()
	l.mu.Lock()
	l.ended = true
	posted := l.posted
	l.mu.Unlock()
	for _, f := range posted { // connections that the loop should adopt are refused
		f()
	}
	l.finishIteration()
	for _, c := range l.conns {
		c.end()
	}
	for _, f := range l.lingering {
		l.closeLingering(f)
	}
	l.closeDescriptors()
}
