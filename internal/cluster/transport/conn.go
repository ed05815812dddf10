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

// writePiece is the number of bytes to which one write deadline applies.
const writePiece = 512 << 10

// conn is an open connection, with or without TLS.
type conn struct {
	net.Conn          // for reads and writes
	raw      net.Conn // the TCP connection below TLS
	t        *Transport
	proof    *proof // nil: no secret; set by the handshake, then used by the goroutine that sends or reads a reply
	writing  sync.Mutex

	// Guarded by t.mu; zero until the connection has passed Options.Introduce.
	member ring.NodeID
}

// track registers a connection, so that Close closes it too. It returns nil if the transport is closed; raw
// is then closed as well.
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

// release closes the connection and removes it from the transport.
func (c *conn) release() {
	c.abort()
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	delete(c.t.conns, c)
}

// abort closes the connection immediately, also during reads and writes. It skips TLS's closing message,
// because sending it could block. That is safe, because every message of this protocol has a known end.
func (c *conn) abort() { c.raw.Close() }

// send writes b in pieces. Each piece has its own deadline, so a large message does not time out as long as
// it makes progress.
func (c *conn) send(b []byte) error {
	c.writing.Lock()
	defer c.writing.Unlock()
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

// frames returns a reader for the connection's frames.
func (c *conn) frames(largest int, idle time.Duration) *frameReader {
	return &frameReader{src: c, max: largest, deadline: c.SetReadDeadline, idle: idle, frameTimeout: c.t.limits.Frame}
}

// keepalive is a frame without payload.
var keepalive [frameHeader]byte

// withKeepalives sends keepalives while f runs. If that fails, the other side is gone, and
// withKeepalives cancels f's context.
func (c *conn) withKeepalives(ctx context.Context, f func(ctx context.Context)) {
	ctx, cancel := context.WithCancel(ctx)
	var beat sync.WaitGroup
	beat.Go(func() {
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
	beat.Wait()
}

// drain reads until the other side closes. Closing earlier could destroy the last data that was written to
// it.
func (c *conn) drain() {
	if w, ok := c.raw.(interface{ CloseWrite() error }); ok {
		w.CloseWrite()
	}
	c.SetReadDeadline(time.Now().Add(c.t.limits.Idle))
	io.Copy(io.Discard, c.raw)
}

// upgrade starts TLS on the connection, as client if this side has dialled, otherwise as server.
func (c *conn) upgrade(ctx context.Context, dialled bool) error {
	config := c.t.options.TLS
	if config == nil {
		return nil
	}
	wrap := tls.Server
	if dialled {
		wrap = tls.Client
	}
	secure := wrap(c.Conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		return err
	}
	c.Conn = secure
	return nil
}
