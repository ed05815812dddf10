package transport

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// DialRequests opens a connection on which this node forwards client requests to another node.
// Options.Requests of the other node handles them; this package does not know their protocol.
func (t *Transport) DialRequests(ctx context.Context, to ring.NodeID) (net.Conn, error) {
	addr, ok := t.options.Resolve(to)
	if !ok {
		return nil, fmt.Errorf("node %s: %w", to, ErrUnknownNode)
	}
	c, _, err := t.open(ctx, addr, to, purposeRequests)
	if err != nil {
		return nil, err
	}
	if err := c.SetDeadline(time.Time{}); err != nil {
		c.release()
		return nil, err
	}
	return newRequestConn(c), nil
}

// receiveRequests passes a connection to Options.Requests and waits until it is closed.
func (t *Transport) receiveRequests(c *conn, h hello) error {
	if err := c.sendAnswer(h); err != nil {
		return err
	}
	r := newRequestConn(c)
	t.options.Requests(r)
	select {
	case <-r.closed:
	case <-t.ctx.Done():
		r.Close()
	}
	return nil
}

// requestConn is a connection that Options.Requests closes.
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
