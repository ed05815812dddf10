package netloop

import (
	"bytes"
	"crypto/tls"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// handshake is a TLS handshake in progress on a connection that is served by an epoll event loop.
// It runs on a separate goroutine, which keeps the expensive signature off the loop.
//
// The loop still performs all I/O, so no other goroutine touches the descriptor. The tls.Conn reads
// from and writes to a tlsLayer, an in-memory net.Conn, which calls await and send below. These use
// conn.post, which runs a function on the loop's goroutine:
//
//	handshake goroutine      event loop
//	await ─────────────────▶ sets needsInput and reads from the socket
//	      ◀───────────────── feed passes on the bytes that were read
//	send ──────────────────▶ appends to tlsLayer.sealed, the records to write
//	Handshake returns ─────▶ finishHandshake
//
// Each step on the loop calls conn.touch, which schedules continueHandshake for the end of the
// loop's iteration. The handshake goroutine owns the tls.Conn and tlsLayer.received until the
// handshake completes.
type handshake struct {
	conn       *conn
	input      chan []byte // capacity 1; closed when the connection is closed
	timeout    *time.Timer
	needsInput bool // the goroutine is waiting for input; owned by the loop
	started    bool // the client has sent data; owned by the loop
}

// detectTLS peeks at the connection's first byte, and starts a handshake if the client is using
// TLS. It returns false if no data has arrived yet.
func (c *conn) detectTLS() bool {
	first := c.loop.records[:1]
	n, err := rawIO(unix.SYS_RECVFROM, c.fd, first, unix.MSG_PEEK)
	switch {
	case err == unix.EAGAIN || err == unix.EINTR:
		return false
	case err != 0 || n == 0: // the caller's read will hit the same EOF or error
	case first[0] == tlsFirstByte:
		c.startHandshake()
	default:
		c.plainClient = true
		c.loop.opts.PlainClients.Add(1)
	}
	c.undetected = false
	return true
}

// startHandshake starts the TLS handshake goroutine and the timer for handshake-timeout.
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

// handshaking reports whether a TLS handshake is in progress.
func (c *conn) handshaking() bool { return c.tls != nil && c.tls.handshake != nil }

// finishHandshake switches the connection over to its session, or closes it if err is not nil. If
// err is nil, the handshake goroutine has finished using the tls.Conn.
func (c *conn) finishHandshake(err error) {
	if c.closed || !c.handshaking() {
		return
	}
	if err != nil {
		c.failHandshake(err)
		return
	}
	t := c.tls
	t.handshake.timeout.Stop()
	t.handshake = nil
	// Requests may have arrived together with the last handshake message. Leave them for resume to
	// decrypt. A posted function must not run the session, because if a slow command caused another
	// goroutine to take over the loop, the remaining posted functions would be lost.
	t.hasEarlyRecords = true
	c.touch()
}

// failHandshake closes a connection whose handshake has failed. A client that did not use TLS is
// sent an explanation first.
func (c *conn) failHandshake(err error) {
	// Load balancers and health checks connect and disconnect without sending anything. Do not
	// report that as a failure.
	isProbe := !c.tls.handshake.started && err == io.ErrUnexpectedEOF
	if !isProbe {
		c.ses.Fail(FailedHandshake, err)
	}
	if !isPlaintext(err) {
		c.abort()
		return
	}
	c.writeSocket([]byte(tlsRequired))
	c.retire()
	// Closing the socket while it has unread input would discard the reply.
	c.loop.linger(c.fd, unix.EPOLL_CTL_MOD)
}

// continueHandshake replaces send while the handshake is in progress. It writes only handshake
// records, because the session's output must not be sent yet.
func (c *conn) continueHandshake() {
	if !c.flush() || c.loop.draining || c.ses.State().Is(Closing) {
		c.abort()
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

// feed passes received records to the handshake goroutine, which must be waiting for input.
func (h *handshake) feed(records []byte) {
	h.started = true
	h.needsInput = false
	h.input <- bytes.Clone(records)
	h.conn.touch()
}

// abandon makes the handshake goroutine exit.
func (h *handshake) abandon() {
	h.timeout.Stop()
	close(h.input)
}

// await asks the loop for more input and blocks until it arrives. It returns nil if the connection
// has been closed. It runs on the handshake goroutine.
func (h *handshake) await() []byte {
	h.conn.post(func() {
		h.needsInput = true
		h.conn.touch()
	})
	return <-h.input
}

// send queues records for the loop to write. It runs on the handshake goroutine.
func (h *handshake) send(records []byte) {
	c := h.conn
	records = bytes.Clone(records)
	c.post(func() {
		c.tls.sealed = append(c.tls.sealed, records...)
		c.touch()
	})
}
