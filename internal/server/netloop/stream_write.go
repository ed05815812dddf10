package netloop

import (
	"errors"
	"os"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// write sends the session's output, and finally closes the connection.
func (l *streamConn) write() {
	defer l.driver.wg.Done()
	defer l.end()
	var spare []byte
	gone := l.gone
	for {
		select {
		case <-l.wake:
		case <-gone:
			gone = nil // from now on, only the remaining results matter
		}
		out, last := l.take(spare, gone == nil)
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

// linger waits until the client closes its side. It returns immediately if the client has no more replies to
// read.
func (l *streamConn) linger() {
	l.mu.Lock()
	l.stopping = true // this ends the reader
	allRead := l.draining && l.driver.opts.Host.IdleFor(l.ses) > lingerTime
	lingers := !l.broken && !l.ses.State().Is(Abrupt) && !allRead
	l.raw.SetReadDeadline(time.Unix(1, 0))
	timeutil.Signal(l.more)
	l.mu.Unlock()
	<-l.gone
	if lingers {
		lingerUntilClosed(l.conn, l.raw)
	}
}

// take returns delivered results to the session and lets it continue. Then it takes the next output to send.
// If that is the session's buffer, spare replaces it. last is true if there will be no more output.
func (l *streamConn) take(spare []byte, readerGone bool) (out []byte, last bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.completeDelivered()
	if !l.exceedsAllowance(l.ses.State().Held) {
		l.ses.Resume()
	}
	l.flushLog()
	if l.unsent.len() == 0 {
		out, _ = l.output(true)
		l.ses.Lend(spare[:0])
		l.allowance = outputAllowance{taken: l.allowance.taken}
	}
	st := l.stash()
	if out == nil {
		out = l.unsent.next()
		l.unsent.took(len(out))
	}
	l.sending = len(out)
	unread := l.unread(st)
	l.ses.Unsent(Unsent{Bytes: unread, Refused: l.sending, Enforce: unread > budget.Small})
	st = l.ses.State() // a limit may have ended the session
	if st.Is(Abrupt) {
		return nil, true
	}
	hasNextPiece := st.Is(Streaming) && !l.awaits.Load()
	if l.unsent.len() > 0 || hasNextPiece || (st.Is(CanResume) && !l.exceedsAllowance(st.Held)) {
		timeutil.Signal(l.wake) // there is more output, or the session was only waiting for space
	}
	// The reader wakes the writer whenever it runs, so waking it in vain would make both spin.
	readerWaits := !st.Is(CanResume|Closing) && (st.Is(InputFull) || (l.outputIsFull(st) && !st.buffersInput()))
	if len(out) > 0 || !readerWaits {
		timeutil.Signal(l.more)
	}
	finished := st.Over() || (readerGone && st.Idle())
	return out, l.broken || (finished && l.unsent.len() == 0)
}

// send sends out to the client. It returns false if the connection must end.
func (l *streamConn) send(out []byte) bool {
	c := l.driver.opts.Settings.Current()
	for len(out) > 0 {
		if c.WriteTimeout > 0 {
			l.raw.SetWriteDeadline(time.Now().Add(c.WriteTimeout))
		}
		n, err := l.currentConn().Write(out[:min(len(out), streamWriteBytes)])
		if closedHere(err) || errors.Is(err, os.ErrDeadlineExceeded) {
			return false
		}
		if err != nil { // the client is gone, but the input that has arrived is still executed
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

// streamWriteBytes is the maximum size of one write, so that closeStalled can see whether the client receives
// anything.
const streamWriteBytes = 64 << 10

// fail wakes a reader that waits for space in the session, because the connection is broken.
func (l *streamConn) fail() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ses.Fail(FailedWrite, errors.New("the client did not read its replies in time, or has disconnected"))
	l.broken = true
	timeutil.Signal(l.more)
}

// end closes the connection and removes it from the host after the reader has ended.
func (l *streamConn) end() {
	l.currentConn().Close()
	l.breakOff()
	<-l.gone
	d := l.driver
	d.mu.Lock()
	delete(d.conns, l)
	d.mu.Unlock()
	d.opts.Host.Remove(l.ses)
	l.mail.Lock()
	l.ended = true
	l.mail.Unlock()
	l.mu.Lock()
	l.completeDelivered()
	l.ses.Close()
	l.ses.Unsent(Unsent{})
	l.mu.Unlock()
}
