package netloop

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/prakashpandey/vegadb/internal/base/watchdog"
)

// syncer lets an event loop sync the log itself (fsync always), as Redis does. To wake the log's goroutine, and
// to be woken by it, costs more than the sync of a fast disk. But while the loop syncs, it serves nobody. So it
// does this only if nearly all connections that it serves wait for a sync anyway, and if syncs are short.
// Otherwise the log's own goroutine syncs.
//
// Before it syncs, the loop waits for the clients that it has just answered (group commit): it
// serves them and holds their replies, until 90% of the usual number are there, or nobody has come
// for syncQuiet. It waits in epoll, so this costs no processor time.
//
// A disk can hang at any time. So the connections do not depend on the goroutine that syncs: after a few
// milliseconds, another goroutine takes over the loop and serves them (package watchdog). When the first one
// returns from the disk, it ends.
type syncer struct {
	wanted bool // replies are held that need a sync by the loop

	held         float64 // share of the connections served lately whose replies had to wait
	usualClients int     // number of connections that usually wait for a sync: a peak that decays
	waiting      int     // number of connections that wait now
	first, last  time.Time

	disk *watchdog.Watchdog
}

const (
	syncQuiet   = 50 * time.Microsecond  // a client in lockstep returns within this time of the previous one
	syncWait    = 500 * time.Microsecond // maximum time to wait for clients
	syncShort   = 2 * time.Millisecond   // longer syncs are left to the log's goroutine
	syncTimeout = 2 * time.Millisecond
	syncDecay   = 8 // with each sync, old numbers lose this part of their weight
)

// note counts a connection that was served.
func (s *syncer) note(held bool) {
	now := 0.0
	if held {
		now = 1
	}
	s.held += (now - s.held) / 64
}

// onLoop reports whether the loop should sync, and not the log's goroutine. usual is the usual
// duration of a sync.
func (s *syncer) onLoop(usual time.Duration) bool { return s.held > 0.9 && usual < syncShort }

// more reports whether to wait for more clients before the sync. waiting is the number of those
// that wait for it.
func (s *syncer) more(waiting int) bool {
	if waiting*10 >= s.usualClients*9 {
		return false
	}
	now := time.Now()
	if s.waiting == 0 {
		s.first = now
	}
	if waiting != s.waiting {
		s.waiting = waiting
		s.last = now
	}
	return now.Sub(s.last) < syncQuiet && now.Sub(s.first) < syncWait
}

// begin records the number of clients that wait for the sync that begins now.
func (s *syncer) begin(waiting int) {
	s.wanted = false
	s.waiting = 0
	if waiting >= s.usualClients {
		s.usualClients = waiting
	} else {
		s.usualClients -= (s.usualClients - waiting + syncDecay - 1) / syncDecay
	}
}

// sync makes the log durable and sends the replies that have waited for it, unless more clients are likely to
// come. idle means that nobody has come for syncQuiet. It returns false if another goroutine has taken over the
// loop.
func (l *loop) sync(idle bool) (owner bool) {
	s := &l.syncer
	if !idle && s.more(len(l.holding)) {
		return true
	}
	s.begin(len(l.holding))
	step := s.disk.Begin()
	synced := l.opts.Log.SyncHere()
	if !s.disk.End(step) {
		return false
	}
	if !synced { // the log's goroutine is at work
		l.awaitLog()
		return true
	}
	l.release()
	l.finishIteration()
	return true
}

// takeOverFromSync continues the loop while its old goroutine waits for the disk.
func (l *loop) takeOverFromSync() {
	l.awaitLog()
	l.run()
}

// poll waits for events: not at all if there is work to do, and for syncQuiet before a sync.
func (l *loop) poll(events []unix.EpollEvent) (int, error) {
	if len(l.touched) == 0 && l.syncer.wanted {
		ts := unix.NsecToTimespec(syncQuiet.Nanoseconds())
		n, _, err := unix.Syscall6(unix.SYS_EPOLL_PWAIT2, uintptr(l.epoll), uintptr(unsafe.Pointer(&events[0])),
			uintptr(len(events)), uintptr(unsafe.Pointer(&ts)), 0, 0)
		// Linux before 5.11 does not know the call, and old container runtimes forbid it.
		if err == 0 || err == unix.EINTR {
			return int(n), errnoErr(err)
		}
		return unix.EpollWait(l.epoll, events, 0)
	}
	if len(l.touched) > 0 {
		n, errno := rawEpoll(l.epoll, events)
		return n, errnoErr(errno)
	}
	return l.await(events)
}

func errnoErr(err unix.Errno) error {
	if err == 0 {
		return nil
	}
	return err
}
