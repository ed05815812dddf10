package netloop

import "golang.org/x/sys/unix"

// Other goroutines communicate with an event loop through its mailbox, which consists of
// loop.delivered and loop.posted. They append to it while holding loop.mu, and then wake the loop
// through an eventfd.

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
	// Consecutive results for one connection are passed in a single call. The remaining work is
	// recorded first, in case the call is so slow that another goroutine takes over the loop.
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
