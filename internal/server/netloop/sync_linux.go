package netloop

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/prakashpandey/vegadb/internal/base/watchdog"
)

// syncer lets an event loop sync the log itself when fsync is set to always, as Redis does. On a
// fast disk, waking the log's goroutine and being woken by it takes longer than the sync. However,
// the loop cannot serve anyone while it syncs. It therefore syncs only if syncs are fast and nearly
// all of its active connections are waiting for one anyway. Otherwise it leaves the sync to the
// log's goroutine.
//
// Before syncing, the loop briefly waits for the clients that it has just replied to, so that their
// next writes are covered by the same sync (group commit). It keeps executing requests and holding
// their replies until 90% of the usual number of clients are waiting, or until no request has
// arrived for syncQuiet. The wait happens in epoll, so it does not use CPU time.
//
// A disk can hang at any time, and that must not freeze the loop's connections. If a sync takes
// more than a few milliseconds, another goroutine takes over the loop (see package watchdog). The
// original goroutine exits when its sync finally returns.
type syncer struct {
	pending bool // held replies are waiting for the loop to sync

	// heldRatio is a moving average of the fraction of connections whose replies had to wait for
	// the log.
	heldRatio    float64
	usualClients int // decaying peak of the number of connections per sync
	waiting      int // number of connections waiting now
	// first is when the wait for clients began, and last is when waiting last changed.
	first, last time.Time

	disk *watchdog.Watchdog
}

const (
	syncQuiet = 50 * time.Microsecond  // maximum expected gap between clients in lockstep
	syncWait  = 500 * time.Microsecond // maximum time to wait for clients
	syncShort = 2 * time.Millisecond   // slower syncs are left to the log's goroutine
	// syncTimeout is how long a sync may block before another goroutine takes over the loop.
	syncTimeout = 2 * time.Millisecond
	syncDecay   = 8 // each sync moves usualClients 1/8 of the way down
)

// observe records that a connection was served, and whether its reply had to wait for the log.
func (s *syncer) observe(held bool) {
	sample := 0.0
	if held {
		sample = 1
	}
	// This is an exponential moving average over roughly the last 64 observations.
	s.heldRatio += (sample - s.heldRatio) / 64
}

// shouldSyncOnLoop reports whether the loop should sync the log itself. syncTime is the typical
// duration of a sync.
func (s *syncer) shouldSyncOnLoop(syncTime time.Duration) bool {
	return s.heldRatio > 0.9 && syncTime < syncShort
}

// shouldWait reports whether the loop should wait for more clients before it syncs. waiting is the
// number of connections that are already waiting for the sync.
func (s *syncer) shouldWait(waiting int) bool {
	// Stop waiting once 90% of the usual clients have arrived.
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

// begin records that a sync is starting on behalf of waiting connections, and updates the estimate
// of the usual number.
func (s *syncer) begin(waiting int) {
	s.pending = false
	s.waiting = 0
	if waiting >= s.usualClients {
		s.usualClients = waiting
	} else {
		// Round the step up, so that the estimate eventually reaches the lower number.
		s.usualClients -= (s.usualClients - waiting + syncDecay - 1) / syncDecay
	}
}

// sync syncs the log and sends the replies that were waiting for it. It postpones the sync if more
// clients are likely to arrive soon. idle indicates that no events have arrived for syncQuiet. It
// returns false if another goroutine has taken over the loop.
func (l *loop) sync(idle bool) (owner bool) {
	s := &l.syncer
	if !idle && s.shouldWait(len(l.holding)) {
		return true
	}
	s.begin(len(l.holding))
	step := s.disk.Begin()
	synced := l.opts.Log.SyncHere()
	if !s.disk.End(step) {
		return false
	}
	if !synced { // the log's goroutine is already syncing
		l.awaitLog()
		return true
	}
	l.release()
	l.finishIteration()
	return true
}

// takeOverFromSync runs the loop on a new goroutine while the previous goroutine is stuck in a
// sync.
func (l *loop) takeOverFromSync() {
	l.awaitLog()
	l.run()
}

// poll fetches the next events. It does not block if connections are waiting to be processed,
// blocks for at most syncQuiet if a sync is pending, and otherwise blocks indefinitely.
func (l *loop) poll(events []unix.EpollEvent) (int, error) {
	if len(l.touched) == 0 && l.syncer.pending {
		ts := unix.NsecToTimespec(syncQuiet.Nanoseconds())
		n, _, err := unix.Syscall6(unix.SYS_EPOLL_PWAIT2, uintptr(l.epoll), uintptr(unsafe.Pointer(&events[0])),
			uintptr(len(events)), uintptr(unsafe.Pointer(&ts)), 0, 0)
		// If the call failed, fall back to polling without a timeout. epoll_pwait2 requires Linux
		// 5.11, and old container runtimes block it.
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
