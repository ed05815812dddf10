package server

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
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// loopDriver serves plain TCP connections with epoll. Each connection belongs to one event loop, so its
// session needs no lock. Each loop is one goroutine.
//
// In one turn, a loop reads from all connections with input and executes the commands. Then it writes all
// new log entries at once, and only then sends the replies. The connections share the cost of a turn, so a
// busy server needs less CPU time per request.
//
// Invariants:
//
//   - A descriptor is in loop.conns, or after the end of its connection in loop.farewells, exactly as long
//     as it is open and belongs to that loop. Posted functions and delivered waits use the conn itself and
//     check conn.ended, because the number of a closed descriptor may already belong to another connection.
//   - An output buffer is in loop.spare, or lent to one session, or freed.
//   - After loop.ended is set, nobody writes to loop.wakeup, because its number may belong to another file.
type loopDriver struct {
	srv   *Server
	proxy bool
	loops []*loop
	next  atomic.Uint32 // loop that gets the next connection
	wg    sync.WaitGroup
}

// loop is one event loop. Only its goroutine uses the fields, unless a comment says otherwise.
type loop struct {
	driver   *loopDriver
	srv      *Server
	epoll    int
	wakeup   int // eventfd that wakes the loop for new mail
	listener int // only in the first loop; -1 in the others

	conns map[int32]*conn // key: descriptor
	// farewells holds the sockets of ended connections, by descriptor.
	farewells map[int32]*farewell
	touched   []*conn // connections to process at the end of this turn
	looked    []*conn // the same for the turn that is ending; reused
	holding   []*conn // connections with replies that wait for the log
	awaits    bool    // the log will call release
	syncer    syncer
	parker    *parker // nil: the loop waits in epoll_wait
	in        []byte  // input buffer
	spare     spareBuffers
	// See takeover_linux.go.
	commands *watchdog.Watchdog
	rest     turnRest
	detached int // sessions
	// draining: the loop reads no more input, and closes connections when all their requests are answered.
	// ending: the loop waits for nothing more.
	draining, ending bool

	mu        sync.Mutex
	delivered []*wait  // guarded by mu
	posted    []func() // guarded by mu
	awake     bool     // guarded by mu; wakeup was signalled
	stopping  bool     // guarded by mu
	ended     bool     // guarded by mu; the mailbox is no longer read
	empty     []*wait  // empty slice that replaces delivered
}

// Sizes of the loops' buffers, and limits that prevent one connection from blocking the others.
const (
	loopReadBytes  = 64 << 10 // maximum per read
	loopWriteBytes = 4 << 20  // maximum per write
	loopAccepts    = 256      // maximum number of connections accepted in a row
	loopEvents     = 256      // maximum number of events per call of epoll_wait
)

func newLoopDriver(s *Server, threads int, proxy bool) driver {
	if threads == 0 {
		threads = defaultIOThreads()
	}
	d := &loopDriver{srv: s, proxy: proxy}
	for range threads {
		l := &loop{
			driver: d, srv: s, epoll: -1, wakeup: -1, listener: -1,
			conns: make(map[int32]*conn), farewells: make(map[int32]*farewell), in: make([]byte, loopReadBytes),
		}
		l.commands = watchdog.New(commandPatience, l.takeOver)
		l.syncer.disk = watchdog.New(syncPatience, l.takeOverFromSync)
		d.loops = append(d.loops, l)
	}
	return d
}

// defaultIOThreads returns half the number of CPUs. The other half is for the log, snapshots, the garbage
// collector and the kernel's network code.
func defaultIOThreads() int { return max(1, runtime.GOMAXPROCS(0)/2) }

func (d *loopDriver) start(addr string) (bound netip.AddrPort, err error) {
	defer func() {
		if err != nil {
			for _, l := range d.loops {
				l.closeDescriptors()
			}
		}
	}()
	first := d.loops[0]
	if bound, err = first.listen(addr); err != nil {
		return bound, err
	}
	for _, l := range d.loops {
		if err := l.open(); err != nil {
			return bound, err
		}
	}
	if err := first.watch(unix.EPOLL_CTL_ADD, int32(first.listener), unix.EPOLLIN); err != nil {
		return bound, err
	}
	for _, l := range d.loops {
		d.wg.Add(1)
		go l.run()
	}
	return bound, nil
}

// TCP keepalive, so that connections of vanished clients are closed.
const (
	keepaliveIdleSeconds     = 300
	keepaliveIntervalSeconds = 60
	keepaliveProbes          = 3
)

// listen uses package net to open the listener, and keeps a descriptor that Go's network poller does not
// use. Accepted sockets inherit its options.
func (l *loop) listen(addr string) (netip.AddrPort, error) {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return netip.AddrPort{}, err
	}
	defer ln.Close()
	bound, err := addrPortOf(ln.Addr())
	if err != nil {
		return netip.AddrPort{}, err
	}
	raw, err := ln.(*net.TCPListener).SyscallConn()
	if err != nil {
		return netip.AddrPort{}, err
	}
	controlErr := raw.Control(func(own uintptr) {
		l.listener, err = unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0)
	})
	if err := errors.Join(err, controlErr); err != nil {
		return netip.AddrPort{}, err
	}
	for _, o := range [...]struct{ level, name, value int }{
		{unix.IPPROTO_TCP, unix.TCP_NODELAY, 1},
		{unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1},
		{unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, keepaliveIdleSeconds},
		{unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, keepaliveIntervalSeconds},
		{unix.IPPROTO_TCP, unix.TCP_KEEPCNT, keepaliveProbes},
	} {
		if err := unix.SetsockoptInt(l.listener, o.level, o.name, o.value); err != nil {
			return netip.AddrPort{}, os.NewSyscallError("setsockopt", err)
		}
	}
	return bound, nil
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
	if l.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return os.NewSyscallError("epoll_create1", err)
	}
	if l.wakeup, err = unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC); err != nil {
		return os.NewSyscallError("eventfd", err)
	}
	return l.watch(unix.EPOLL_CTL_ADD, int32(l.wakeup), unix.EPOLLIN)
}

func (l *loop) watch(op int, fd int32, events uint32) error {
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(l.epoll, op, int(fd), &unix.EpollEvent{Events: events, Fd: fd}))
}

// stop ends the loops when all connections have their replies. It does not wait for clients that read
// nothing for a second. When ctx ends, it closes all connections.
func (d *loopDriver) stop(ctx context.Context) error {
	for _, l := range d.loops {
		l.post(l.drain)
	}
	hurry := func() {
		for _, l := range d.loops {
			l.post(l.hurry)
		}
	}
	cut := func() { // a turn takes at most as long as one write to the log
		for _, l := range d.loops {
			l.end()
		}
	}
	return waitEnded(ctx, &d.wg, hurry, cut)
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

// hurry closes the connections of clients that do not read their replies.
func (l *loop) hurry() {
	for _, c := range l.conns {
		if c.detached == nil {
			c.hurry()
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
	for !l.draining || len(l.conns)+len(l.farewells) > 0 {
		n, err := l.poll(events)
		if err != nil && !errors.Is(err, unix.EINTR) {
			l.srv.logger.Error("event loop ended", "err", os.NewSyscallError("epoll_wait", err))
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
				} else if f := l.farewells[ev.Fd]; f != nil {
					l.discard(f)
				}
			}
		}
		if mail && l.readMail() {
			return true
		}
		l.finishTurn()
		if l.syncer.wanted && !l.sync(n == 0) {
			return false
		}
	}
	return true
}

// accept accepts waiting connections and distributes them over the loops.
func (l *loop) accept() {
	d := l.driver
	for range loopAccepts {
		fd, _, err := unix.Accept4(l.listener, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
		switch {
		case errors.Is(err, unix.EAGAIN):
			return
		case errors.Is(err, unix.EINTR), errors.Is(err, unix.ECONNABORTED):
			continue
		case err != nil:
			l.pauseAccepting(err)
			return
		}
		other := d.loops[int(d.next.Add(1))%len(d.loops)]
		if other == l {
			l.adopt(int32(fd))
		} else if !other.post(func() { other.adopt(int32(fd)) }) {
			unix.Close(fd)
		}
	}
}

// acceptAgain is the pause after a failed accept.
const acceptAgain = 100 * time.Millisecond

// pauseAccepting leaves new connections in the kernel's queue for a moment. Usually there are no free
// descriptors, and trying again at once would only waste CPU time.
func (l *loop) pauseAccepting(err error) {
	l.srv.logger.Warn("cannot accept connections", "err", os.NewSyscallError("accept4", err))
	listen := func(events uint32) {
		if l.draining {
			return
		}
		if err := l.watch(unix.EPOLL_CTL_MOD, int32(l.listener), events); err != nil {
			l.srv.logger.Error("listener", "err", err)
		}
	}
	listen(0)
	time.AfterFunc(acceptAgain, func() { l.post(func() { listen(unix.EPOLLIN) }) })
}

// finishTurn continues the sessions that can continue, writes the new log entries of this turn, and sends
// the replies.
func (l *loop) finishTurn() {
	var pos uint64
	node, touched := l.srv.node, l.touched
	l.touched = l.looked[:0] // sending may mark a connection for the next turn
	l.rest.touched = touched
	for _, c := range touched {
		c.due = false
		if c.detached != nil {
			continue
		}
		c.resume()
		if c.asked {
			c.asked = false
			l.syncer.note(!node.Safe(c.ses.gate.until))
		}
		pos = max(pos, c.ses.gate.until)
	}
	l.rest.touched = nil
	failed := false
	if !node.Safe(pos) {
		if l.syncer.wanted = l.srv.durability == wire.DurabilityAlways && l.syncer.itself(node.SyncTime()); !l.syncer.wanted {
			failed = node.Settle(pos) != nil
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
	l.looked = touched[:0]
	l.awaitLog()
}

// awaitLog lets the log call release when it is safe up to the first of the held replies.
func (l *loop) awaitLog() {
	if l.awaits || l.syncer.wanted {
		return
	}
	first := uint64(math.MaxUint64)
	for _, c := range l.holding {
		if c.detached != nil {
			continue
		}
		if held := c.ses.gate.held; len(held) > 0 {
			first = min(first, held[0].pos)
		}
	}
	if first == math.MaxUint64 { // connections stay in the list after a turn has sent their last held reply
		return
	}
	l.awaits = true
	l.srv.node.NotifyDurable(first, func() { l.post(l.release) })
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

// post runs f on the loop. It returns false if the loop has ended.
func (l *loop) post(f func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended {
		return false
	}
	l.posted = append(l.posted, f)
	l.wake()
	return true
}

// wake wakes the loop to read its mailbox. One signal is enough until the loop has read it. l.mu is held.
func (l *loop) wake() {
	if l.awake || l.ended {
		return
	}
	l.awake = true
	one := [8]byte{1}
	if _, errno := rawWrite(int32(l.wakeup), one[:]); errno != 0 {
		l.srv.logger.Error("wake an event loop", "err", errno)
	}
}

// readMail returns finished waits to their sessions and runs posted functions. It returns true if the loop
// must end.
func (l *loop) readMail() (stop bool) {
	var counter [8]byte
	rawRead(int32(l.wakeup), counter[:])
	l.mu.Lock()
	delivered, posted := l.delivered, l.posted
	l.delivered, l.posted, l.awake, stop = l.empty[:0], nil, false, l.stopping
	l.mu.Unlock()
	var now int64
	if len(delivered) > 0 {
		now = l.srv.nowMs()
	}
	l.rest.posted = posted
	for rest := delivered; len(rest) > 0; {
		ses, n := rest[0].s, 1
		for n < len(rest) && rest[n].s == ses {
			n++
		}
		waits := rest[:n]
		rest = rest[n:]
		l.rest.delivered = rest
		ses.meta.lastActive.Store(now)
		ses.link.(*conn).complete(waits)
	}
	l.rest.delivered, l.rest.posted = nil, nil
	clear(delivered)
	l.empty = delivered[:0]
	for _, f := range posted {
		f()
	}
	return stop
}

// shut sends the output that is ready and closes everything.
func (l *loop) shut() {
	l.draining, l.ending = true, true
	l.awaitDetached()
	l.readMail()
	l.mu.Lock()
	l.ended = true
	posted := l.posted
	l.mu.Unlock()
	for _, f := range posted { // connections that the loop should adopt are refused
		f()
	}
	l.finishTurn()
	for _, c := range l.conns {
		c.end()
	}
	for _, f := range l.farewells {
		l.part(f)
	}
	l.closeDescriptors()
}
