package netloop

import (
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
	detached int // sessions
	// draining: the loop reads no more input, and closes connections when all their requests are answered.
	// ending: the loop waits for nothing more.
	draining, ending bool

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
	if threads == 0 {
		threads = defaultIOThreads()
	}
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

// defaultIOThreads returns half the number of CPUs. The other half is for the log, snapshots, the garbage
// collector and the kernel's network code.
func defaultIOThreads() int { return max(1, runtime.GOMAXPROCS(0)/2) }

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
		mail := false
		for i := range max(n, 0) {
			switch ev := &events[i]; ev.Fd {
			case int32(l.wakeup):
				mail = true
			case int32(l.listener):
				l.accept()
			default:
				if c := l.conns[ev.Fd]; c != nil {
					c.handle(ev.Events)
				} else if f := l.lingering[ev.Fd]; f != nil {
					l.discard(f)
				}
			}
		}
		if mail && l.readMail() {
			return true
		}
		l.finishIteration()
		if l.syncer.wanted && !l.sync(n == 0) {
			return false
		}
	}
	return true
}

// finishIteration continues the sessions that can continue, writes the new log entries of this iteration, and sends
// the replies.
func (l *loop) finishIteration() {
	var pos uint64
	log := l.opts.Log
	touched := l.touched
	l.touched = l.previous[:0] // sending may mark a connection for the next iteration
	l.rest.touched = touched
	for _, c := range touched {
		c.due = false
		if c.detached != nil {
			continue
		}
		until := c.resume().DependsOn
		if c.gotInput {
			c.gotInput = false
			l.syncer.note(!log.Safe(until))
		}
		pos = max(pos, until)
	}
	l.rest.touched = nil
	failed := false
	if !log.Safe(pos) {
		l.syncer.wanted = l.opts.SyncAlways && l.syncer.onLoop(log.SyncTime())
		if !l.syncer.wanted {
			failed = log.FlushLog(pos) != nil
		}
	}
	for i, c := range touched {
		touched[i] = nil
		switch {
		case c.detached != nil:
		case failed:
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
