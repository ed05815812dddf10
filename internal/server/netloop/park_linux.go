package netloop

import (
	"os"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// parker lets an event loop wait for events in Go's network poller instead of blocking in
// epoll_wait.
//
// A goroutine that blocks in a system call holds on to its processor (P) until the Go scheduler
// notices, which can take up to 10 ms. On a standalone node, where the loops do all the work, this
// is the cheapest way to wait. In other situations, it delays goroutines that need the processor:
// the worker and the transport on a cluster node, the forwarding goroutines in a router, and the
// goroutines that load data during startup. A parked loop releases its processor to them
// immediately.
//
// Parking works because an epoll descriptor is readable whenever it has pending events, so Go's
// poller can wait for it like a socket. However, the poller then wakes up for every event, even
// while the loop is busy. For that reason it is given a duplicate of the descriptor, which exists
// only as long as the loop is in parking mode.
type parker struct {
	file    *os.File
	poller  syscall.RawConn
	attempt func(fd uintptr) (done bool) // p.check, cached to avoid an allocation per wait

	events []unix.EpollEvent // result buffer for the current wait
	n      int
	errno  unix.Errno
}

// newParker returns a parker for the given epoll descriptor, or nil if the process is out of
// descriptors.
func newParker(epoll int) *parker {
	fd, err := unix.FcntlInt(uintptr(epoll), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	// NewFile registers only non-blocking descriptors with the poller. If this call fails, wait
	// reports it.
	_ = unix.SetNonblock(fd, true)
	p := &parker{file: os.NewFile(uintptr(fd), "epoll")}
	p.attempt = p.check
	p.poller, _ = p.file.SyscallConn() // fails only for a nil file
	return p
}

// wait blocks until events are ready, stores them in events and returns their number. ok is false
// if Go's poller cannot wait for the descriptor.
func (p *parker) wait(events []unix.EpollEvent) (n int, ok bool) {
	p.events = events
	if err := p.poller.Read(p.attempt); err != nil || p.errno != 0 {
		return 0, false
	}
	return p.n, true
}

// check is the callback for RawConn.Read. Returning false makes Go's poller wait until fd is
// readable and then call it again.
func (p *parker) check(fd uintptr) (done bool) {
	p.n, p.errno = rawEpoll(int(fd), p.events)
	return p.n > 0 || p.errno != 0
}

// rawEpoll polls for ready events without blocking. Like rawIO, it bypasses the Go scheduler.
func rawEpoll(epoll int, events []unix.EpollEvent) (int, unix.Errno) {
	n, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(epoll), uintptr(unsafe.Pointer(&events[0])),
		uintptr(len(events)), 0, 0, 0)
	return int(n), errno
}

// shouldPark reports whether the loop should wait in Go's poller. If there are several loops, they
// park only during startup. Such a server has processors to spare, and a long command on one parked
// loop would delay the other loops (docs/design/protocol.md).
func (l *loop) shouldPark() bool {
	loading, perRequest := l.opts.Host.Background()
	return loading || (perRequest && len(l.driver.loops) == 1)
}

// await blocks until events are ready, with no timeout.
func (l *loop) await(events []unix.EpollEvent) (int, error) {
	// A busy loop reconsiders how to wait only every few calls, to avoid reading the clock each
	// time.
	if l.yielder.skip > 0 {
		l.yielder.skip--
	} else {
		l.chooseWait()
	}
	if l.parker != nil {
		if n, ok := l.parker.wait(events); ok {
			return n, nil
		}
	}
	// This is -1, which epoll interprets as no timeout.
	const forever = ^uintptr(0)
	n, _, errno := syscall.Syscall6(unix.SYS_EPOLL_PWAIT, uintptr(l.epoll), uintptr(unsafe.Pointer(&events[0])),
		uintptr(len(events)), forever, 0, 0)
	return int(n), errnoErr(errno)
}

// chooseWait switches between parking and blocking in epoll_wait. A loop that does not park has to
// yield periodically instead (see yielder).
func (l *loop) chooseWait() {
	if !l.shouldPark() {
		l.unpark()
		if l.yielder.due(time.Since(l.started)) {
			runtime.Gosched()
		}
	} else if l.parker == nil {
		l.parker = newParker(l.epoll)
	}
}

// unpark leaves parking mode and removes the duplicate descriptor from Go's poller.
func (l *loop) unpark() {
	if l.parker != nil {
		l.parker.file.Close()
		l.parker = nil
	}
}
