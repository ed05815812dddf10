package netloop

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"os"
	"time"
)

// tlsLayer implements TLS for a connection on an event loop. crypto/tls expects blocking I/O, so it
// is never given the socket. Instead it reads and writes records in memory, and the loop moves them
// to and from the socket:
//
//	socket ──▶ received ──▶ tls.Conn ──▶ Session.Input
//	socket ◀── sealed ◀──── tls.Conn ◀── conn.unsent ◀── Session.Output
//
// tlsLayer acts as the underlying net.Conn of its tls.Conn. When there is no more input, Read
// returns a timeout error, because tls.Conn.Read can be retried after a timeout. A failed
// tls.Conn.Write cannot be retried, so Write always accepts all data. The handshake cannot be
// interrupted either, and therefore runs on a separate goroutine (handshake_linux.go).
type tlsLayer struct {
	tls       *tls.Conn
	handshake *handshake // nil once the handshake has finished
	// hasEarlyRecords is set if records that arrived during the handshake have not been decrypted
	// yet.
	hasEarlyRecords bool

	received []byte // records that crypto/tls has not read yet
	sealed   []byte // encrypted records that the socket has not accepted yet
	// covered is the number of plaintext bytes, at the start of the connection's pending output,
	// that have already been encrypted into sealed.
	covered int
}

const (
	// tlsReadBytes is the maximum size of one read. It is chosen so that the plaintext fits into
	// loopReadBytes, even together with a 16 KiB record that began in an earlier read.
	tlsReadBytes = 32 << 10
	// tlsWriteBytes is the maximum amount of output that is encrypted at a time. The rest stays
	// queued as plaintext.
	tlsWriteBytes = 64 << 10
	// maxSealed limits the encrypted output that may be queued. It protects against a client that
	// keeps requesting key updates without reading the responses. Such a client is disconnected.
	maxSealed = 2 * tlsWriteBytes
)

// readTLS implements read for a TLS connection.
func (c *conn) readTLS() {
	t := c.tls
	l := c.loop
	if t.hasEarlyRecords || (t.handshake != nil && !t.handshake.needsInput) {
		c.touch() // not ready for input; epoll will report it again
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

// decrypt decrypts all complete records and passes the plaintext to the session. crypto/tls buffers
// a trailing incomplete record.
func (c *conn) decrypt() {
	t := c.tls
	plain := c.loop.in
	t.hasEarlyRecords = false
	n, err := t.readAll(plain)
	switch {
	case err == io.EOF:
		// The client sent close_notify. Post the hang-up instead of calling it after Input, because
		// this goroutine may lose the loop during Input.
		c.post(c.hangUp)
	case err != nil || len(t.sealed) > maxSealed:
		c.abort()
		return
	}
	c.touch() // a key update may have produced a response
	if n > 0 {
		c.input(plain[:n])
	}
}

// readAll decrypts the received records into plain.
func (t *tlsLayer) readAll(plain []byte) (n int, err error) {
	for n < len(plain) {
		var m int
		m, err = t.tls.Read(plain[n:])
		n += m
		// This is how tlsLayer.Read reports that all received records have been consumed.
		if err == os.ErrDeadlineExceeded {
			return n, nil
		}
		if err != nil {
			return n, err
		}
	}
	return n, io.ErrShortBuffer
}

// writeTLS implements write for a TLS connection. Plaintext counts as written only after the socket
// has accepted all the records that contain it. Until then, the caller must pass the same bytes
// again at the start of p.
func (c *conn) writeTLS(p []byte) (n int, ok bool) {
	t := c.tls
	for {
		if !c.flush() {
			return n, false
		}
		if len(t.sealed) > 0 {
			return n, true
		}
		// The socket has accepted all sealed records, so their plaintext now counts as written.
		n += t.covered
		t.covered = 0
		if n == len(p) || n >= loopWriteBytes {
			return n, true
		}
		t.sealed = c.loop.spare.get()
		covered, err := t.tls.Write(p[n:min(len(p), n+tlsWriteBytes)])
		if err != nil {
			return n, false
		}
		t.covered = covered
	}
}

// flush writes as many of the encrypted records as the socket accepts. It returns false if the
// connection is broken.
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
		c.loop.spare.put(sealed)
	case cap(sealed) > maxSealed: // do not let a slow client pin a large pooled buffer
		t.sealed = bytes.Clone(sealed[n:])
		c.loop.spare.put(sealed)
	default:
		t.sealed = sealed[:copy(sealed, sealed[n:])]
	}
	return ok
}

// notifyClose sends a close_notify alert, which tells the client that the output is complete. If
// the socket does not accept it, the alert stays queued in sealed. It returns false if the
// connection is broken.
func (c *conn) notifyClose() bool {
	if t := c.tls; t.handshake == nil && c.unsent.len() == 0 {
		_ = t.tls.CloseWrite() // only the first call has an effect
	}
	return c.flush()
}

// endTLS makes a last attempt to send pending records, such as an alert, and then releases the TLS
// state.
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

// The remaining net.Conn methods are no-ops, because the loop owns the socket and its timeouts.

func (*tlsLayer) Close() error                     { return nil }
func (*tlsLayer) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (*tlsLayer) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (*tlsLayer) SetDeadline(time.Time) error      { return nil }
func (*tlsLayer) SetReadDeadline(time.Time) error  { return nil }
func (*tlsLayer) SetWriteDeadline(time.Time) error { return nil }
