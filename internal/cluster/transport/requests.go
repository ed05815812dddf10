package transport

import (
	"context"
	"net"
	"sync"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// DialRequests opens a connection for forwarding client requests to another node, which serves it
// with Options.Requests. The transport only performs the handshake, and does not interpret the
// traffic that follows.
func (t *Transport) DialRequests(ctx context.Context, to ring.NodeID) (net.Conn, error) {
	addr, err := t.addressOf(to)
	if err != nil {
		return nil, err
	}
	c, _, err := t.open(ctx, addr, to, purposeRequests)
	if err != nil {
		return nil, err
	}
	return newRequestConn(c), nil
}

// receiveRequests passes a connection to Options.Requests and waits until the connection is closed.
func (t *Transport) receiveRequests(c *conn) {
	r := newRequestConn(c)
	t.options.Requests(r)
	select {
	case <-r.closed:
	case <-t.ctx.Done():
		r.Close()
	}
}

// requestConn is the net.Conn used for forwarded requests. Closing it also unregisters it from the
// transport and unblocks receiveRequests.
type requestConn struct {
	*conn
	once   sync.Once
	closed chan struct{}
}

func newRequestConn(c *conn) *requestConn { return &requestConn{conn: c, closed: make(chan struct{})} }

// Close implements net.Conn.
func (r *requestConn) Close() error {
	r.once.Do(func() {
		r.release()
		close(r.closed)
	})
	return nil
}
