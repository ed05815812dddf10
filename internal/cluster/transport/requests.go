package transport

import (
	"context"
	"net"
	"sync"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// DialRequests opens a connection for forwarding client requests to another node, which serves it
// with Options.Requests. The transport only performs the handshake, and does not interpret the
// traffic that follows. The connection implements network.MonitoredConn.
func (t *Transport) DialRequests(ctx context.Context, to ring.NodeID) (net.Conn, error) {
	addr, err := t.addressOf(to)
	if err != nil {
		return nil, err
	}
	c, _, err := t.open(ctx, addr, to, purposeRequests)
	if err != nil {
		return nil, err
	}
	return &dialedConn{requestConn: newRequestConn(c), to: to, recoveries: t.recoveries(to)}, nil
}

// recoveries returns how often the main connection to node has been established after a failure.
func (t *Transport) recoveries(node ring.NodeID) uint32 {
	if p := t.knownPeer(node); p != nil {
		return p.recoveries.Load()
	}
	return 0
}

// dialedConn is the dialing side of a connection for forwarded requests.
type dialedConn struct {
	*requestConn
	to         ring.NodeID
	recoveries uint32 // the result of Transport.recoveries when it was last checked
}

// PathRecovered implements network.MonitoredConn. A connection for requests has no keepalives of
// its own, so the main connection to the same node serves as the monitor.
func (d *dialedConn) PathRecovered() bool {
	before := d.recoveries
	d.recoveries = d.t.recoveries(d.to)
	return d.recoveries != before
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
