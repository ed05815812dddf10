package netloop

import (
	"bytes"
	"crypto/tls"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// handshake is a TLS handshake in progress. Its goroutine owns the tls.Conn and tlsLayer.received,
// and keeps the cost of the signature off the loop. The loop still does all I/O, so only the loop
// uses the descriptor. It reads only when the goroutine waits for input.
type handshake struct {
	conn       *conn
	input      chan []byte // capacity 1; closed when the connection has ended
	timeout    *time.Timer
	needsInput bool // the goroutine waits for input; only the loop uses it
	started    bool // the client has sent something; only the loop uses it
}

// detectTLS peeks at the first byte of a connection, and starts the handshake if that byte belongs to TLS.
// It returns false if nothing has arrived yet.
func (c *conn) detectTLS() bool {
	first := c.loop.records[:1]
	n, err := rawIO(unix.SYS_RECVFROM, c.fd, first, unix.MSG_PEEK)
	switch {
	case err == unix.EAGAIN || err == unix.EINTR:
		return false
	case err != 0 || n == 0: // the caller's read sees the end of the connection too
	case first[0] == tlsFirstByte:
		c.startHandshake()
	default:
		c.plainClient = true
		c.loop.opts.PlainClients.Add(1)
	}
	c.undetected = false
	return true
}

// startHandshake begins TLS on a new connection.
func (c *conn) startHandshake() {
	l := c.loop
	h := &handshake{conn: c, input: make(chan []byte, 1)}
	t := &tlsLayer{handshake: h}
	t.tls = tls.Server(t, l.opts.TLS)
	c.tls = t
	h.timeout = time.AfterFunc(l.opts.Settings.Current().HandshakeTimeout, func() {
		c.post(func() { c.finishHandshake(os.ErrDeadlineExceeded) })
	})
	l.driver.wg.Go(func() {
		err := t.tls.Handshake()
		c.post(func() { c.finishHandshake(err) })
	})
}

// handshaking reports whether the connection has not finished its TLS handshake.
func (c *conn) handshaking() bool { return c.tls != nil && c.tls.handshake != nil }

// finishHandshake gives the connection to its session, or ends it. Without an error, the goroutine has ended.
func (c *conn) finishHandshake(err error) {
	if c.ended || !c.handshaking() {
		return
	}
	if err != nil {
		c.failHandshake(err)
		return
	}
	t := c.tls
	t.handshake.timeout.Stop()
	t.handshake = nil
	// Requests may have arrived together with the last message of the handshake. A posted function must
	// not run the session, because the rest of the mailbox would be lost with the loop.
	t.early = true
	c.touch()
}

// failHandshake ends a connection whose handshake has failed.
func (c *conn) failHandshake(err error) {
	// Load balancers and health checks connect and close without a byte. That is not a failure.
	isProbe := !c.tls.handshake.started && err == io.ErrUnexpectedEOF
	if !isProbe {
		c.ses.Fail(FailedHandshake, err)
	}
	if !isPlaintext(err) {
		c.end()
		return
	}
	c.writeSocket([]byte(tlsRequired))
	c.retire()
	c.loop.linger(c.fd, unix.EPOLL_CTL_MOD) // closing with unread input would discard the reply
}

// continueHandshake is send during the handshake. No output of the session may be sent yet.
func (c *conn) continueHandshake() {
	if !c.flush() || c.loop.draining || c.ses.State().Is(Closing) {
		c.end()
		return
	}
	var want uint32
	if len(c.tls.sealed) > 0 {
		want = unix.EPOLLOUT
	} else if c.tls.handshake.needsInput {
		want = unix.EPOLLIN
	}
	c.watch(want)
}

// feed passes records to the goroutine, which waits for them.
func (h *handshake) feed(records []byte) {
	h.started = true
	h.needsInput = false
	h.input <- bytes.Clone(records)
	h.conn.touch()
}

// abandon ends the goroutine.
func (h *handshake) abandon() {
	h.timeout.Stop()
	close(h.input)
}

// await is called by the goroutine. It returns the next input, or nil if the connection has ended.
func (h *handshake) await() []byte {
	h.conn.post(func() {
		h.needsInput = true
		h.conn.touch()
	})
	return <-h.input
}

// send is called by the goroutine.
func (h *handshake) send(records []byte) {
	c := h.conn
	records = bytes.Clone(records)
	c.post(func() {
		c.tls.sealed = append(c.tls.sealed, records...)
		c.touch()
	})
}
