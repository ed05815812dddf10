package netloop

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"os"
	"time"
)

// tlsLayer is the TLS of a connection of an event loop. crypto/tls never sees the socket. It reads
// and writes records in memory, and the loop transfers them:
//
//	socket ──▶ received ──▶ tls.Conn ──▶ Session.Input
//	socket ◀── sealed ◀──── tls.Conn ◀── conn.unsent ◀── Session.Output
//
// tlsLayer is the net.Conn of its tls.Conn. When no record is left, Read returns a timeout, after
// which tls.Conn.Read can be called again. A write cannot be repeated, so Write takes everything.
// The handshake cannot be interrupted either, and has a goroutine of its own (handshake_linux.go).
type tlsLayer struct {
	tls       *tls.Conn
	handshake *handshake // nil when it is over
	early     bool       // records that arrived during the handshake have not been decrypted yet

	received []byte // records that crypto/tls has not read yet
	sealed   []byte // records that the socket has not taken yet
	// covered is the number of bytes at the start of the connection's output that are in sealed.
	covered int
}

const (
	// tlsReadBytes is the maximum per read. Its plaintext fits into loopReadBytes, together with the rest of
	// a record of 16 KiB that began earlier.
	tlsReadBytes = 32 << 10
	// tlsWriteBytes is how much output is encrypted at once. The rest waits as plaintext.
	tlsWriteBytes = 64 << 10
	// mostSealed ends the connection of a client that asks for key updates and does not read the answers.
	mostSealed = 2 * tlsWriteBytes
)

// readTLS is read for a connection with TLS.
func (c *conn) readTLS() {
	t := c.tls
	l := c.loop
	if t.early || (t.handshake != nil && !t.handshake.needsInput) {
		c.touch() // epoll reports the input again, when the connection is ready for it
		return
	}
	n := c.receive(l.records)
	switch {
	case n == 0:
	case t.handshake != nil:
		t.handshake.feed(l.records[:n])
	default:
		t.received = l.records[:n]
		c.decrypt()
	}
}

// decrypt passes the content of all complete records to the session. crypto/tls keeps an incomplete one.
func (c *conn) decrypt() {
	t := c.tls
	plain := c.loop.in
	t.early = false
	n, err := t.readAll(plain)
	switch {
	case err == io.EOF: // close_notify. It is posted, because Input may lose the loop to another goroutine.
		c.post(c.hangUp)
	case err != nil || len(t.sealed) > mostSealed:
		c.end()
		return
	}
	c.touch() // there may be an answer to a key update
	if n > 0 {
		c.input(plain[:n])
	}
}

// readAll decrypts the received records into plain.
func (t *tlsLayer) readAll(plain []byte) (n int, err error) {
	for n < len(plain) {
		var more int
		more, err = t.tls.Read(plain[n:])
		n += more
		if err == os.ErrDeadlineExceeded {
			return n, nil
		}
		if err != nil {
			return n, err
		}
	}
	return n, io.ErrShortBuffer
}

// writeTLS is write for a connection with TLS. Bytes count as written when the socket has taken all
// their records. Until then, the caller offers them again at the start of p.
func (c *conn) writeTLS(p []byte) (n int, ok bool) {
	t := c.tls
	for {
		if !c.flush() {
			return n, false
		}
		if len(t.sealed) > 0 {
			return n, true
		}
		n += t.covered
		t.covered = 0
		if n == len(p) || n >= loopWriteBytes {
			return n, true
		}
		t.sealed = c.loop.spare.take()
		covered, err := t.tls.Write(p[n:min(len(p), n+tlsWriteBytes)])
		if err != nil {
			return n, false
		}
		t.covered = covered
	}
}

// flush passes sealed records to the socket. It returns false if the connection is broken.
func (c *conn) flush() bool {
	t := c.tls
	sealed := t.sealed
	if len(sealed) == 0 {
		return true
	}
	n, ok := c.writeSocket(sealed)
	switch {
	case n == len(sealed):
		t.sealed = nil
		c.loop.spare.keep(sealed)
	case cap(sealed) > mostSealed: // a slow client must not keep one of the loop's large buffers
		t.sealed = bytes.Clone(sealed[n:])
		c.loop.spare.keep(sealed)
	default:
		t.sealed = sealed[:copy(sealed, sealed[n:])]
	}
	return ok
}

// notifyClose sends close_notify, which tells the client that it has all output. If the socket does
// not take it, it stays in sealed. It returns false if the connection is broken.
func (c *conn) notifyClose() bool {
	if t := c.tls; t.handshake == nil && c.unsent.len() == 0 {
		_ = t.tls.CloseWrite() // only the first call has an effect
	}
	return c.flush()
}

// endTLS sends what the socket takes immediately, such as an alert, and frees the rest.
func (c *conn) endTLS() {
	c.notifyClose()
	c.tls.sealed = nil
	if h := c.tls.handshake; h != nil {
		h.abandon()
	}
}

// Read implements net.Conn.
func (t *tlsLayer) Read(p []byte) (int, error) {
	if len(t.received) == 0 {
		if t.handshake == nil {
			t.received = nil
			return 0, os.ErrDeadlineExceeded
		}
		t.received = t.handshake.await()
		if t.received == nil {
			return 0, net.ErrClosed
		}
	}
	n := copy(p, t.received)
	t.received = t.received[n:]
	return n, nil
}

// Write implements net.Conn.
func (t *tlsLayer) Write(p []byte) (int, error) {
	if t.handshake != nil {
		t.handshake.send(p)
	} else {
		t.sealed = append(t.sealed, p...)
	}
	return len(p), nil
}

// The loop owns the socket and its timeouts, so the other methods of net.Conn do nothing.

func (*tlsLayer) Close() error                     { return nil }
func (*tlsLayer) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (*tlsLayer) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (*tlsLayer) SetDeadline(time.Time) error      { return nil }
func (*tlsLayer) SetReadDeadline(time.Time) error  { return nil }
func (*tlsLayer) SetWriteDeadline(time.Time) error { return nil }
