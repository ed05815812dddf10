package netloop

import (
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// An event loop executes commands itself. A command can take seconds, or wait that long for a lock
// of such a command. Then another goroutine takes over the loop (package watchdog), and the session
// is detached: the old goroutine keeps it until the command ends. Meanwhile the loop does not
// read from its socket, and keeps everything that arrives for it.

const (
	// commandTimeout is how long a session may occupy its loop. While sessions are detached, more
	// are likely to wait for the same lock, so the loop waits only detachTimeout for each.
	commandTimeout = 10 * time.Millisecond
	detachTimeout  = time.Millisecond
	// mostDetached limits the goroutines that compete with the rest of the node for processors.
	mostDetached = 64
)

// detachment is what has arrived for a detached session.
type detachment struct {
	results []any
	calls   []func()
}

// iterationRest is the part of an iteration that a new owner of the loop has to continue. Events of sockets
// need no record, because epoll reports them again.
type iterationRest struct {
	running   *conn
	delivered []delivery
	posted    []func()
	touched   []*conn
}

// enter must be called before the session executes anything. Pass the result to exit afterwards.
func (c *conn) enter() (step uint64) {
	l := c.loop
	c.lend()
	if l.ending || l.detached == mostDetached {
		return 0
	}
	l.rest.running = c
	return l.commands.Begin()
}

// exit ends the calling goroutine if another one has taken over the loop.
func (c *conn) exit(step uint64) {
	if l := c.loop; step != 0 && !l.commands.End(step) {
		l.post(c.reattach)
		runtime.Goexit()
	}
}

// takeOver detaches the running session and continues the loop.
func (l *loop) takeOver() {
	rest := l.rest
	c := rest.running
	// The old goroutine may still read these slices.
	l.rest = iterationRest{}
	l.previous = nil
	l.empty = nil
	l.results = nil
	l.in = make([]byte, loopReadBytes)
	l.opts.Buffers.Add(loopReadBytes)
	c.detached = new(detachment)
	l.detached++
	l.commands.SetTimeout(detachTimeout)
	if err := c.controlIfOpen(unix.EPOLL_CTL_DEL); err != nil {
		l.opts.Logger.Error("detach a connection", "err", err)
	}
	for _, other := range rest.touched {
		other.due = false
		other.touch()
	}
	l.postFirst(rest.delivered, rest.posted)
	l.run()
}

// reattach gives a session back to the loop.
func (c *conn) reattach() {
	l := c.loop
	arrived := c.detached
	c.detached = nil
	l.opts.Buffers.Give(loopReadBytes)
	l.detached--
	if l.detached == 0 {
		l.commands.SetTimeout(commandTimeout)
	}
	c.touch()
	delivered := make([]delivery, len(arrived.results))
	for i, result := range arrived.results {
		delivered[i] = delivery{c, result}
	}
	l.postFirst(delivered, nil)
	if err := c.controlIfOpen(unix.EPOLL_CTL_ADD); err != nil {
		c.end()
	}
	for _, f := range arrived.calls {
		f()
	}
}

// controlIfOpen adds the socket to epoll, or removes it. An ended connection still gets its results, but
// the number of its descriptor may belong to another connection by now.
func (c *conn) controlIfOpen(op int) error {
	if c.ended {
		return nil
	}
	return c.loop.control(op, c.fd, c.events)
}

// postFirst puts items back into the mailbox, before those that have arrived since.
func (l *loop) postFirst(delivered []delivery, posted []func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delivered = slices.Concat(delivered, l.delivered)
	l.posted = slices.Concat(posted, l.posted)
	l.wake()
}

// post runs f on the loop, at a time when the session is not detached.
func (c *conn) post(f func()) {
	c.loop.post(func() {
		if c.detached != nil {
			c.detached.calls = append(c.detached.calls, f)
			return
		}
		f()
	})
}

// awaitDetached waits for the commands of all detached sessions, because they use the node's tables.
func (l *loop) awaitDetached() {
	for l.detached > 0 {
		time.Sleep(detachTimeout)
		l.readMail()
	}
}
