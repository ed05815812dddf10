package netloop

import (
	"os"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// parker lets an event loop wait for events in Go's network poller, instead of in epoll_wait.
//
// A goroutine in a system call keeps its processor until Go's scheduler notices that, up to 10 ms later. That
// is the cheapest way to wait for a single node, whose loops do all the work themselves. But in a cluster each
// request also needs the worker and the transport, in a router the goroutines that forward it, and during a
// start others load the data. A parked loop gives its processor to them immediately.
//
// An epoll descriptor is readable while it has events, so Go can wait for it as for a socket. Go's poller wakes
// for each of these events, also while the loop is busy. So it gets its own copy of the descriptor, which
// exists only while the loop parks.
type parker struct {
	file    *os.File
	poller  syscall.RawConn
	attempt func(fd uintptr) (done bool) // check; stored, so that a wait allocates nothing

	events []unix.EpollEvent // buffer of the wait in progress
	n      int
	errno  unix.Errno
}

// newParker returns nil if there is no free descriptor.
func newParker(epoll int) *parker {
	fd, err := unix.FcntlInt(uintptr(epoll), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	_ = unix.SetNonblock(fd, true) // so that NewFile adds it to the poller; a failure shows in wait
	p := &parker{file: os.NewFile(uintptr(fd), "epoll")}
	p.attempt = p.check
	p.poller, _ = p.file.SyscallConn() // fails only for a nil file
	return p
}

// wait returns the next events. ok is false if Go's poller cannot wait for the descriptor.
func (p *parker) wait(events []unix.EpollEvent) (n int, ok bool) {
	p.events = events
	if err := p.poller.Read(p.attempt); err != nil || p.errno != 0 {
		return 0, false
	}
	return p.n, true
}

func (p *parker) check(fd uintptr) (done bool) {
	p.n, p.errno = rawEpoll(int(fd), p.events)
	return p.n > 0 || p.errno != 0
}

// rawEpoll returns the events that are ready. It does not wait, so like rawIO it need not tell
// Go's scheduler.
func rawEpoll(epoll int, events []unix.EpollEvent) (int, unix.Errno) {
	n, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(epoll), uintptr(unsafe.Pointer(&events[0])),
		uintptr(len(events)), 0, 0, 0)
	return int(n), errno
}

// parks reports whether the loop should wait in Go's poller. Several loops do so only during the
// start: they have processors to spare, and a long command in one parked loop would delay the
// others (docs/decisions/0044).
func (l *loop) parks() bool {
	loading, perRequest := l.opts.Host.Background()
	return loading || (perRequest && len(l.driver.loops) == 1)
}

// await waits for events without a time limit.
func (l *loop) await(events []unix.EpollEvent) (int, error) {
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
	const forever = ^uintptr(0)
	n, _, errno := syscall.Syscall6(unix.SYS_EPOLL_PWAIT, uintptr(l.epoll), uintptr(unsafe.Pointer(&events[0])),
		uintptr(len(events)), forever, 0, 0)
	return int(n), errnoErr(errno)
}

// chooseWait decides how the loop waits. A loop that does not park must yield instead.
func (l *loop) chooseWait() {
	if !l.parks() {
		l.unpark()
		if l.yielder.due(time.Since(l.started)) {
			runtime.Gosched()
		}
	} else if l.parker == nil {
		l.parker = newParker(l.epoll)
	}
}

// unpark takes the loop's descriptor out of Go's poller.
func (l *loop) unpark() {
	if l.parker != nil {
		l.parker.file.Close()
		l.parker = nil
	}
}
