package netloop

import (
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// An event loop executes commands on its own goroutine. A command can run for seconds, or block for
// that long on a lock held by such a command, which would stall every other connection on the loop.
//
// To prevent this, a watchdog (see package watchdog) starts a new goroutine that takes over the
// loop. The slow session becomes detached, which means that the old goroutine continues to own it
// until the command finishes. During that time, the loop does not read from the session's socket,
// and queues any results and calls for it. When the command finishes, the old goroutine returns the
// session to the loop and exits.

const (
	// commandTimeout is how long a session may occupy the loop before it is detached. While any
	// session is detached, others are likely to block on the same lock, so the shorter
	// detachTimeout applies.
	commandTimeout = 10 * time.Millisecond
	detachTimeout  = time.Millisecond
	// maxDetached limits the number of detached sessions per loop, because their goroutines compete
	// with the rest of the node for CPU time.
	maxDetached = 64
)

// detachment queues the results and calls that arrive for a session while it is detached.
type detachment struct {
	results []any
	calls   []func()
}

// unfinishedWork records the remaining work of the current iteration, so that a goroutine that
// takes over can complete it. Socket events are not recorded, because epoll will report them again.
type unfinishedWork struct {
	running   *conn
	delivered []delivery
	posted    []func()
	touched   []*conn
}

// enter lends the session an output buffer and starts the watchdog. It must be called before any
// session method that can execute commands, and its result must be passed to exit afterward. It
// returns 0 without starting the watchdog if the loop is exiting or has reached maxDetached.
func (c *conn) enter() (step uint64) {
	l := c.loop
	c.lend()
	if l.exiting || l.detached == maxDetached {
		return 0
	}
	l.unfinished.running = c
	return l.watchdog.Begin()
}

// exit stops the watchdog. If another goroutine has taken over the loop since enter, exit returns
// the session to the loop and terminates the calling goroutine.
func (c *conn) exit(step uint64) {
	if l := c.loop; step != 0 && !l.watchdog.End(step) {
		l.post(c.reattach)
		runtime.Goexit()
	}
}

// takeOver detaches the running session and continues the loop on the calling goroutine.
func (l *loop) takeOver() {
	rest := l.unfinished
	c := rest.running
	// The old goroutine may still be reading these slices, so they cannot be reused.
	l.unfinished = unfinishedWork{}
	l.previous = nil
	l.spareMail = nil
	l.results = nil
	l.in = make([]byte, loopReadBytes)
	// Charge the extra input buffer to the buffer budget until reattach releases it.
	l.opts.Buffers.Add(loopReadBytes)
	c.detached = new(detachment)
	l.detached++
	l.watchdog.SetTimeout(detachTimeout)
	if err := c.controlIfOpen(unix.EPOLL_CTL_DEL); err != nil {
		l.opts.Logger.Error("detach a connection", "err", err)
	}
	// touch ignores a connection whose flag is set, so clear the flag to put the connection on the
	// new list.
	for _, other := range rest.touched {
		other.touched = false
		other.touch()
	}
	l.postFirst(rest.delivered, rest.posted)
	l.run()
}

// reattach returns a detached session to the loop, along with the results and calls that were
// queued for it.
func (c *conn) reattach() {
	l := c.loop
	queued := c.detached
	c.detached = nil
	l.opts.Buffers.Give(loopReadBytes)
	l.detached--
	if l.detached == 0 {
		l.watchdog.SetTimeout(commandTimeout)
	}
	c.touch()
	delivered := make([]delivery, len(queued.results))
	for i, result := range queued.results {
		delivered[i] = delivery{c, result}
	}
	l.postFirst(delivered, nil)
	if err := c.controlIfOpen(unix.EPOLL_CTL_ADD); err != nil {
		c.abort()
	}
	for _, f := range queued.calls {
		f()
	}
}

// controlIfOpen adds the socket to epoll or removes it, unless the connection has ended. A session
// can be detached even after that, because it still receives results, but its descriptor number may
// have been reused by another connection.
func (c *conn) controlIfOpen(op int) error {
	if c.closed {
		return nil
	}
	return c.loop.control(op, c.fd, c.events)
}

// postFirst inserts items at the front of the mailbox, ahead of any that arrived later.
func (l *loop) postFirst(delivered []delivery, posted []func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delivered = slices.Concat(delivered, l.delivered)
	l.posted = slices.Concat(posted, l.posted)
	l.wake()
}

// post schedules f to run on the loop. If the session is detached, f is deferred until it has been
// reattached.
func (c *conn) post(f func()) {
	c.loop.post(func() {
		if c.detached != nil {
			c.detached.calls = append(c.detached.calls, f)
			return
		}
		f()
	})
}

// awaitDetached waits until all detached sessions have finished their commands. Shutdown must not
// proceed earlier, because those commands use the node's tables.
func (l *loop) awaitDetached() {
	for l.detached > 0 {
		time.Sleep(detachTimeout)
		l.readMail()
	}
}
