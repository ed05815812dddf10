package server

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// streamLink is one connection of a streamDriver, with two goroutines. The reader passes input to the
// session. The writer returns finished waits to the session and sends its output. The reader ends first:
// when the client sends nothing more, the session is over, or the connection is broken. The writer ends
// when all requests are answered, and closes the connection.
type streamLink struct {
	driver *streamDriver
	conn   net.Conn // connection for the session's bytes, with TLS if it is used
	raw    net.Conn // the TCP socket

	mu       sync.Mutex // guards the session and the fields below
	ses      *Session
	stopping bool    // no further input is taken
	broken   bool    // nothing can be sent any more
	sending  int     // bytes that the writer is sending
	taken    int64   // bytes that the client's system had received at the last call of hurry
	unsent   backlog // output that the session has produced while the writer was busy
	held     int     // size of replies that is included in the server's total
	room     outputRoom
	awaits   atomic.Bool // the log will wake the writer
	looked   bool        // a check of room is scheduled, see watchRoom

	mail      sync.Mutex // locked after mu; guards the fields below
	delivered []*wait
	ended     bool // the writer has ended; delivered waits are processed at once

	written atomic.Int64 // bytes that the writer has sent, before encryption

	wake chan struct{} // capacity 1: wakes the writer
	more chan struct{} // capacity 1: wakes a reader that waits for room
	gone chan struct{} // closed when the reader has ended
}

func (l *streamLink) deliver(w *wait) {
	l.mail.Lock()
	l.delivered = append(l.delivered, w)
	ended := l.ended
	l.mail.Unlock()
	if ended {
		l.mu.Lock()
		l.takeBack()
		l.mu.Unlock()
		return
	}
	signal(l.wake)
	signal(l.more)
}

// takeBack returns delivered waits to the session. l.mu is held.
func (l *streamLink) takeBack() {
	l.mail.Lock()
	delivered := l.delivered
	l.delivered = nil
	l.mail.Unlock()
	if len(delivered) > 0 {
		l.ses.Complete(delivered...)
		l.ses.meta.lastActive.Store(l.driver.srv.nowMs())
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// close ends the connection soon.
func (l *streamLink) close() {
	l.mu.Lock()
	l.broken = true
	signal(l.more)
	l.mu.Unlock()
	l.raw.Close()
	signal(l.wake)
}

func (l *streamLink) trim() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ses.trim()
}

// drain ends the reader, and the writer after all requests are answered.
func (l *streamLink) drain() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stopping = true
	l.raw.SetReadDeadline(time.Unix(1, 0))
	signal(l.more)
}

// hurry closes the connection if replies are waiting, the client has received nothing since the last call,
// and no request is being executed.
func (l *streamLink) hurry() {
	taken := l.peerTook()
	l.mu.Lock()
	stuck := l.sending > 0 && taken == l.taken && l.ses.queue.open == 0
	l.taken = taken
	l.mu.Unlock()
	if stuck {
		l.close()
	}
}

// read passes input to the session until the connection ends.
func (l *streamLink) read() {
	defer l.driver.wg.Done()
	defer close(l.gone)
	if !l.handshake() {
		return
	}
	buf := make([]byte, streamReadBytes)
	for {
		n, err := l.conn.Read(buf)
		if err != nil {
			if !errors.Is(err, io.EOF) && !errors.Is(err, os.ErrDeadlineExceeded) {
				l.breakOff()
			}
			l.ses.hangUp()
			return
		}
		l.driver.srv.stats.BytesIn.Add(uint64(n))
		l.ses.meta.work.in.Add(int64(n))
		if !l.feed(buf[:n]) {
			l.discard()
			return
		}
	}
}

// discard reads and ignores input after the end of the session, because some clients send everything before
// they read the last replies.
func (l *streamLink) discard() {
	l.mu.Lock()
	useful := l.ses.closing && !l.ses.abrupt && !l.stopping && !l.broken
	l.mu.Unlock()
	if useful {
		io.Copy(io.Discard, l.raw) // linger ends it
	}
}

// feed passes data to the session and waits until it accepts more. It returns false if there must be no
// more input.
func (l *streamLink) feed(data []byte) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ses.Input(data)
	for l.advance(); !l.over() && (l.ses.full() || l.crowded()); l.advance() {
		if l.crowded() {
			l.watchRoom()
		}
		l.mu.Unlock()
		<-l.more
		l.mu.Lock()
		l.takeBack()
	}
	return !l.over()
}

// over reports whether no more input is accepted. l.mu is held.
func (l *streamLink) over() bool { return l.ses.closing || l.stopping || l.broken }

// unread returns the size of the output that the client has not received. l.mu is held.
func (l *streamLink) unread() int {
	return l.sending + l.unsent.len() + len(l.ses.w.Buf) + l.ses.gate.bytes
}

// crowded reports whether there is so much output that the session must wait. l.mu is held.
func (l *streamLink) crowded() bool { return l.unread() >= l.room.size() }

// advance lets the session continue while there is room for its output. l.mu is held.
func (l *streamLink) advance() {
	l.settle()
	for !l.crowded() && !l.broken {
		if l.ses.muchOutput() {
			l.stash()
		}
		if !l.ses.canResume() {
			break
		}
		l.ses.Resume()
		l.settle()
	}
	l.ses.noteUnsent(l.unread())
	l.ses.holdOutput(&l.held, l.unread()) // the writer cannot count it while the client reads nothing
	signal(l.wake)
}

// stash saves the session's output while the writer is busy, as far as the log is safe. l.mu is held.
func (l *streamLink) stash() {
	for out := l.ses.next(); out != nil; out = l.ses.next() {
		if !l.unsent.add(out) && l.ses.w.Buf == nil {
			l.ses.w.Buf = out[:0]
		}
	}
	if held := l.ses.gate.held; len(held) > 0 && !l.awaits.Swap(true) {
		l.driver.srv.node.NotifyDurable(held[0].pos, func() {
			l.awaits.Store(false)
			signal(l.wake)
		})
	}
}

// watchRoom schedules a check of a client that has used up its room, after it has had time to read. l.mu is
// held.
func (l *streamLink) watchRoom() {
	if l.looked {
		return
	}
	l.looked = true
	time.AfterFunc(l.room.patience(), func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.looked = false
		if !l.over() && l.unread()-l.ses.gate.bytes >= l.room.size() {
			if err := l.room.look(l.driver.srv, l.peerTook()); err != nil {
				l.ses.refuseOutput(err)
			}
		}
		signal(l.more)
	})
}

// peerTook returns how many bytes the client's system has received.
func (l *streamLink) peerTook() int64 {
	return l.written.Load() - int64(unackedOf(l.raw))
}

// breakOff marks the connection as broken.
func (l *streamLink) breakOff() {
	l.mu.Lock()
	l.broken = true
	l.mu.Unlock()
}

// handshake does the TLS handshake.
func (l *streamLink) handshake() bool {
	secure, ok := l.conn.(*tls.Conn)
	if !ok {
		return true
	}
	l.raw.SetDeadline(time.Now().Add(l.driver.srv.live.Current().HandshakeTimeout))
	err := secure.Handshake()
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err != nil && !l.stopping:
		l.ses.fail(metrics.ClosedHandshakeTimeout, err)
		l.broken = true
	case l.stopping:
		l.broken = true
	default:
		l.raw.SetDeadline(time.Time{})
	}
	return !l.broken
}

// write sends the session's output, and finally closes the connection.
func (l *streamLink) write() {
	defer l.driver.wg.Done()
	defer l.end()
	var spare []byte
	gone := l.gone
	for {
		select {
		case <-l.wake:
		case <-gone:
			gone = nil // from now on, only the remaining waits matter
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

// linger waits until the client closes its side. It returns at once if the client has no more replies to
// read.
func (l *streamLink) linger() {
	l.mu.Lock()
	l.stopping = true // this ends the reader
	parting := !l.broken && !l.ses.abrupt && !(l.driver.srv.Draining() && l.ses.rested())
	l.raw.SetReadDeadline(time.Unix(1, 0))
	signal(l.more)
	l.mu.Unlock()
	if <-l.gone; parting {
		lingerUntilClosed(l.conn, l.raw)
	}
}

// take returns delivered waits to the session and lets it continue. Then it takes the next output to send.
// If that is the session's buffer, spare replaces it. last is true if there will be no more output.
func (l *streamLink) take(spare []byte, readerGone bool) (out []byte, last bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.takeBack()
	if l.ses.gate.bytes < l.room.size() {
		l.ses.Resume()
	}
	l.settle()
	if l.unsent.len() == 0 {
		if out = l.ses.next(); l.ses.w.Buf == nil {
			l.ses.w.Buf = spare[:0]
		}
		l.room = outputRoom{taken: l.room.taken}
	}
	if l.stash(); out == nil {
		out = l.unsent.next()
		l.unsent.took(len(out))
	}
	l.sending = len(out)
	if l.hold(l.unread()); l.ses.abrupt {
		return nil, true
	}
	if l.unsent.len() > 0 || l.ses.canResume() && l.ses.gate.bytes < l.room.size() {
		signal(l.wake) // there is more output, or the session was only waiting for space
	}
	signal(l.more)
	return out, l.broken || l.unsent.len() == 0 && (l.ses.over() || readerGone && l.ses.idle())
}

// hold updates the size of the replies that the client has not received. l.mu is held.
func (l *streamLink) hold(bytes int) {
	l.ses.noteUnsent(bytes)
	l.ses.holdOutput(&l.held, bytes)
	if bytes > budget.Small {
		l.ses.limitOutput(bytes)
	}
}

// settle makes the session's writes safe before their replies are sent. l.mu is held.
func (l *streamLink) settle() {
	if err := l.driver.srv.node.Settle(l.ses.gate.until); err != nil {
		l.broken = true
		l.ses.w.Buf = nil
	}
}

// send sends out to the client. It returns false if the connection is broken.
func (l *streamLink) send(out []byte) bool {
	srv := l.driver.srv
	c := srv.live.Current()
	srv.stats.BytesOut.Add(uint64(len(out)))
	l.ses.meta.work.out.Add(int64(len(out)))
	for len(out) > 0 {
		if c.WriteTimeout > 0 {
			l.raw.SetWriteDeadline(time.Now().Add(c.WriteTimeout))
		}
		n, err := l.conn.Write(out[:min(len(out), streamWriteBytes)])
		if err != nil {
			return false
		}
		l.written.Add(int64(n))
		out = out[n:]
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sending = 0
	l.ses.noteUnsent(l.unread())
	l.ses.holdOutput(&l.held, l.unread())
	return true
}

// streamWriteBytes is the maximum size of one write, so that hurry can see whether the client receives
// anything.
const streamWriteBytes = 64 << 10

// fail wakes a reader that waits for space in the session, because the connection is broken.
func (l *streamLink) fail() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ses.fail(metrics.ClosedWriteTimeout, errors.New("the client did not read its replies in time, or has disconnected"))
	l.broken = true
	signal(l.more)
}

// end closes the connection and removes it from the server's counts after the reader has ended.
func (l *streamLink) end() {
	l.conn.Close()
	l.mu.Lock()
	l.broken = true
	signal(l.more)
	l.mu.Unlock()
	<-l.gone
	d := l.driver
	l.mu.Lock()
	d.srv.noteEnd(l.ses)
	l.mu.Unlock()
	d.mu.Lock()
	delete(d.conns, l)
	d.mu.Unlock()
	d.srv.forget(l.ses)
	l.mail.Lock()
	l.ended = true
	l.mail.Unlock()
	l.mu.Lock()
	l.takeBack()
	l.ses.drain()
	l.ses.holdOutput(&l.held, 0)
	l.mu.Unlock()
}
