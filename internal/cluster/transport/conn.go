package transport

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// writePiece is the maximum number of bytes written under a single write deadline.
const writePiece = 512 << 10

// conn is an open connection to another node, with or without TLS.
type conn struct {
	net.Conn          // used for reads and writes
	raw      net.Conn // the underlying TCP connection
	t        *Transport
	version  uint8 // the negotiated protocol version of an accepted connection
	// proof authenticates messages with the cluster secret, and is nil if no secret is configured.
	// It is set during the handshake, and afterward used only by the goroutine that sends or reads
	// a reply.
	proof   *proof
	writeMu sync.Mutex
	frame   []byte // guarded by writeMu; scratch space for trySend

	// member is the ID of the remote node once the connection has passed Options.Introduce, and
	// zero until then. It is guarded by t.mu.
	member ring.NodeID
}

// track registers a connection so that Close will close it. If the transport is already closed,
// track closes raw and returns nil.
func (t *Transport) track(raw net.Conn) *conn {
	c := &conn{Conn: network.WithRawCalls(raw), raw: raw, t: t}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		raw.Close()
		return nil
	}
	t.conns[c] = struct{}{}
	return c
}

// release closes the connection and unregisters it from the transport.
func (c *conn) release() {
	c.abort()
	c.writeMu.Lock() // wait for trySend
	c.frame = nil
	c.writeMu.Unlock()
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	delete(c.t.conns, c)
}

// abort closes the connection immediately, interrupting any reads and writes in progress. It does
// not send the TLS close notification, because doing so could block. Truncation is still detected,
// because every message in this protocol has an explicit length or end marker.
func (c *conn) abort() { c.raw.Close() }

// send writes b in pieces, each with its own deadline, so that a large message does not time out as
// long as it is making progress.
func (c *conn) send(b []byte) error {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	return c.sendLocked(b)
}

func (c *conn) sendLocked(b []byte) error {
	for piece := range slices.Chunk(b, writePiece) {
		if err := c.SetWriteDeadline(time.Now().Add(c.t.limits.Write)); err != nil {
			return err
		}
		if _, err := c.Write(piece); err != nil {
			return err
		}
	}
	return nil
}

// trySend sends a frame on the calling goroutine, without blocking. It returns false if it has sent
// nothing, because the connection is busy or does not support this.
func (c *conn) trySend(parts [][]byte) bool {
	w, ok := c.Conn.(network.TryWriter)
	if !ok || !c.writeMu.TryLock() {
		return false
	}
	c.frame = appendFrame(c.frame[:0], parts...)
	n := w.TryWrite(c.frame)
	if n == 0 || n == len(c.frame) {
		c.writeMu.Unlock()
		return n > 0
	}
	// The socket buffer is full. Nothing else may be written until the frame is complete. This
	// goroutine ends with the write deadline or the connection, and release waits for it.
	go func() {
		defer c.writeMu.Unlock()
		if c.sendLocked(c.frame[n:]) != nil {
			c.abort()
		}
	}()
	return true
}

// frames returns a reader for the connection's frames. The reader fails if a payload exceeds
// maxBytes or if no data arrives within idleTimeout.
func (c *conn) frames(maxBytes int, idleTimeout time.Duration) *frameReader {
	return &frameReader{src: c, max: maxBytes, deadline: c.SetReadDeadline, idle: idleTimeout,
		frameTimeout: c.t.limits.Frame}
}

// keepalive is the encoding of a frame with an empty payload.
var keepalive [frameHeader]byte

// withKeepalives runs f and sends keepalives until it returns. If a keepalive cannot be sent, the
// remote side is gone, so withKeepalives cancels f's context and closes the connection.
func (c *conn) withKeepalives(ctx context.Context, f func(ctx context.Context)) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for timeutil.Sleep(ctx, c.t.keepaliveEvery()) {
			if err := c.send(keepalive[:]); err != nil {
				cancel()
				c.abort()
				return
			}
		}
	})
	f(ctx)
	cancel()
	wg.Wait()
}

// drain shuts down the write side and discards input until the remote side closes the connection.
// Closing a socket with unread input resets the connection, which could keep the remote side from
// reading the last message sent to it.
func (c *conn) drain() {
	if w, ok := c.raw.(interface{ CloseWrite() error }); ok {
		w.CloseWrite()
	}
	c.SetReadDeadline(time.Now().Add(c.t.limits.Idle))
	io.Copy(io.Discard, c.raw)
}

// upgrade performs the TLS handshake if TLS is configured. The side that dialed acts as the TLS
// client.
func (c *conn) upgrade(ctx context.Context, dialed bool) error {
	config := c.t.options.TLS
	if config == nil {
		return nil
	}
	wrap := tls.Server
	if dialed {
		wrap = tls.Client
	}
	secure := wrap(c.Conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		return err
	}
	c.Conn = secure
	return nil
}
