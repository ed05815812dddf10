package netloop

import (
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// This file implements the writer goroutine of a streamConn, a client connection that is served by
// a reader and a writer goroutine. The reader passes input to the session (l.ses), which executes
// the commands and produces replies. Each time the writer is woken, it collects the replies that
// are ready while holding the connection's lock, and then writes them to the socket without the
// lock, so that a slow client does not block the reader.
//
// On its way to the client, a reply can wait in three places:
//
//   - In the session, until the write-ahead log has made its write safe (State.Held).
//   - In the backlog l.unsent, if it became ready while the writer was busy.
//   - In the write that is in progress (l.sending).
//
// When their total reaches the connection's allowance, a limit on unread output, the session pauses
// until the client catches up.

// write is the writer goroutine. It sends the session's output, and closes the connection when
// there is none left.
func (l *streamConn) write() {
	defer l.driver.wg.Done()
	defer l.teardown()
	var spare []byte
	readerDone := l.readerDone
	for {
		select {
		case <-l.wakeWriter:
		case <-readerDone:
			readerDone = nil // from now on, wait only for the remaining results
		}
		out, last := l.nextOutput(spare, readerDone == nil)
		if len(out) > 0 && !l.send(out) {
			l.fail()
			return
		}
		if last {
			l.linger()
			return
		}
		if spare = out; cap(spare) > keepBufferBytes {
			spare = nil
		}
	}
}

// linger stops the reader, and then waits for the client to close its side of the connection. It
// skips the wait if the client cannot have any replies left to read.
func (l *streamConn) linger() {
	l.mu.Lock()
	l.stopping = true // makes the reader exit
	// During shutdown, assume that a client that has been idle for lingerTime has read all its
	// replies.
	allRead := l.draining && l.driver.opts.Host.IdleFor(l.ses) > lingerTime
	mustLinger := !l.broken && !l.ses.State().Is(Abrupt) && !allRead
	// A deadline in the past interrupts a blocked read.
	l.raw.SetReadDeadline(time.Unix(1, 0))
	timeutil.Signal(l.wakeReader)
	l.mu.Unlock()
	<-l.readerDone
	if mustLinger {
		lingerUntilClosed(l.conn, l.raw)
	}
}

// nextOutput passes delivered results to the session, resumes it, and returns the next output to
// send. If that output is the session's own buffer, the session receives spare as a replacement.
// last is true if no more output will follow.
func (l *streamConn) nextOutput(spare []byte, readerGone bool) (out []byte, last bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.completeDelivered()
	if !l.exceedsAllowance(l.ses.State().Held) {
		l.ses.Resume()
	}
	l.flushLog()
	// Without a backlog, take the session's output directly. The client has caught up, so its
	// allowance returns to the default.
	if l.unsent.len() == 0 {
		out, _ = l.output(true)
		l.ses.Lend(spare[:0])
		l.allowance = outputAllowance{received: l.allowance.received}
	}
	// Move any further replies that are ready from the session to the backlog.
	st := l.stash()
	l.ses.Reclaim()
	if out == nil {
		out = l.unsent.next()
		l.unsent.consume(len(out))
	}
	l.sending = len(out)
	unread := l.unread(st)
	// Output of up to budget.Small bytes is too small to be checked against the limits.
	l.ses.Unsent(Unsent{Bytes: unread, Blocked: l.sending, Enforce: unread > budget.Small})
	st = l.ses.State() // exceeding a limit may have closed the session
	// Abrupt means that the session is closing and its remaining replies must be discarded.
	if st.Is(Abrupt) {
		return nil, true
	}
	// A Streaming session returns its output piece by piece, and has more to send.
	hasNextPiece := st.Is(Streaming) && !l.awaitingLog.Load()
	if l.unsent.len() > 0 || hasNextPiece || (st.Is(CanResume) && !l.exceedsAllowance(st.Held)) {
		timeutil.Signal(l.wakeWriter) // more output is ready, or the session can now resume
	}
	// Wake the reader only if it may be able to make progress. It wakes the writer every time it
	// runs, so needless wakeups would make both goroutines spin.
	readerWaits := !st.Is(CanResume|Closing) && (st.Is(InputFull) || (l.outputIsFull(st) && !st.buffersInput()))
	if len(out) > 0 || !readerWaits {
		timeutil.Signal(l.wakeReader)
	}
	finished := st.Finished() || (readerGone && st.Idle())
	return out, l.broken || (finished && l.unsent.len() == 0)
}

// send writes out to the client. It returns false if the connection must be closed. A write has no
// deadline, because the host decides how long a client may stop reading, and then calls Close.
func (l *streamConn) send(out []byte) bool {
	for len(out) > 0 {
		n, err := l.currentConn().Write(out[:min(len(out), streamWriteBytes)])
		if closedLocally(err) {
			return false
		}
		// The client has disconnected, but the input that already arrived is still executed.
		if err != nil {
			l.ses.HangUp()
			break
		}
		l.written.Add(int64(n))
		out = out[n:]
		if len(out) > 0 {
			l.Do(func() { l.report(l.ses.State(), true) })
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sending = 0
	l.report(l.ses.State(), true)
	return true
}

// streamWriteBytes is the maximum size of one write. Splitting large writes lets closeStalled see
// whether the client is making progress.
const streamWriteBytes = 64 << 10

// fail terminates the session after a failed write, and wakes the reader if it is blocked by
// backpressure.
func (l *streamConn) fail() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ses.Fail(FailedWrite, errors.New("the client did not read its replies in time, or has disconnected"))
	l.broken = true
	timeutil.Signal(l.wakeReader)
}

// teardown closes the connection, waits for the reader to exit, and then removes the session from
// the host and closes it.
func (l *streamConn) teardown() {
	l.currentConn().Close()
	l.markBroken()
	<-l.readerDone
	d := l.driver
	d.mu.Lock()
	delete(d.conns, l)
	d.mu.Unlock()
	d.opts.Host.Remove(l.ses)
	l.mail.Lock()
	l.writerDone = true
	l.mail.Unlock()
	l.mu.Lock()
	l.completeDelivered()
	l.ses.Close()
	l.ses.Unsent(Unsent{})
	l.mu.Unlock()
}
