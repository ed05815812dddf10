package netloop

import "golang.org/x/sys/unix"

// This file implements the mailbox of an event loop. A loop is one goroutine that serves many
// connections with epoll, and only that goroutine may touch their sessions (their protocol state).
// Other goroutines therefore leave work in the mailbox, which consists of two lists:
//
//   - loop.delivered holds the results of requests that were executed on other goroutines.
//   - loop.posted holds functions that must run on the loop, such as timer callbacks.
//
// A sender appends to a list while holding loop.mu. It then writes to the eventfd loop.wakeup,
// which is registered with epoll, so that the loop wakes up and calls readMail.

// delivery is a result in the mailbox, addressed to the session of one connection.
type delivery struct {
	to     *conn
	result any
}

// post schedules f to run on the loop's goroutine. It returns false if the loop has exited.
func (l *loop) post(f func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.exited {
		return false
	}
	l.posted = append(l.posted, f)
	l.wake()
	return true
}

// wake signals the loop to read its mailbox, unless a signal is already pending. The caller must
// hold l.mu.
func (l *loop) wake() {
	if l.awake || l.exited {
		return
	}
	l.awake = true
	// A write to an eventfd adds an 8-byte integer to its counter. Any nonzero value makes it
	// readable.
	one := [8]byte{1}
	if _, errno := rawIO(unix.SYS_WRITE, int32(l.wakeup), one[:], 0); errno != 0 {
		l.opts.Logger.Error("cannot wake an event loop", "err", errno)
	}
}

// readMail empties the mailbox. It passes the delivered results to their sessions and then runs the
// posted functions. It reports whether the loop has been told to stop.
func (l *loop) readMail() (stop bool) {
	// Reading the eventfd resets its counter, so that epoll stops reporting it.
	var counter [8]byte
	rawIO(unix.SYS_READ, int32(l.wakeup), counter[:], 0)
	l.mu.Lock()
	delivered := l.delivered
	posted := l.posted
	l.delivered = l.spareMail[:0]
	l.posted = nil
	l.awake = false
	stop = l.stopping
	l.mu.Unlock()
	// Consecutive results for one connection are passed in a single call. That call can execute a
	// slow command, in which case a new goroutine takes over the loop (see takeover_linux.go). The
	// remaining mail is recorded in l.unfinished first, so that the new goroutine can process it.
	l.unfinished.posted = posted
	for rest := delivered; len(rest) > 0; {
		c := rest[0].to
		results := l.results[:0]
		for len(rest) > 0 && rest[0].to == c {
			results = append(results, rest[0].result)
			rest = rest[1:]
		}
		l.unfinished.delivered = rest
		c.complete(results)
		clear(results)
		l.results = results
	}
	l.unfinished.delivered = nil
	l.unfinished.posted = nil
	clear(delivered)
	l.spareMail = delivered[:0]
	for _, f := range posted {
		f()
	}
	return stop
}
