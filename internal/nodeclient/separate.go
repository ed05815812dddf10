package nodeclient

import (
	"context"
	"errors"
	"net"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// A LogIn prepares a connection that DialSeparate has opened. Even if it fails, it returns a function
// that closes the connection.
type LogIn func(ctx context.Context, nc net.Conn, address string) (closeConn func(), err error)

// DialSeparate opens a connection for the caller's own use, to the first node on which logIn
// succeeds. It uses only nodes with a native connection, whose handshake has shown that they belong
// to the cluster.
func (c *Client) DialSeparate(ctx context.Context, logIn LogIn) (err error) {
	nodes := c.reachableNodes()
	if len(nodes) == 0 {
		cl := c.Begin(wire.OpPing, "")
		defer c.Release(cl)
		cn, err := c.connection(ctx, cl)
		if err != nil {
			return err
		}
		nodes = []*Node{cn.link.node}
	}
	for _, n := range nodes {
		err = c.dialSeparateAt(ctx, n, logIn)
		if err == nil || errors.Is(err, ErrUnauthenticated) { // further attempts would hit the limit on failed logins
			break
		}
	}
	return err
}

func (c *Client) dialSeparateAt(ctx context.Context, n *Node, logIn LogIn) error {
	native := n.link(0).conn.Load()
	ctx, cancel := context.WithTimeout(ctx, c.opts.DialTimeout)
	defer cancel()
	nc, err := c.opts.Dial(ctx, "tcp", n.address)
	if config := c.opts.tlsConfig(); err == nil && config != nil {
		nc, err = handshakeTLS(ctx, nc, config, n.address)
	}
	if err != nil {
		return err
	}
	closeConn, err := logIn(ctx, nc, n.address)
	// A foreign node may have taken over the address before the client noticed that the native
	// connection is broken. If that connection still works, the same process accepted both.
	if err == nil && c.routes.Load() != nil && !c.responds(ctx, native) {
		err = errors.New("the node at " + n.address + " has stopped responding")
	}
	if err != nil {
		closeConn()
	}
	return err
}

// responds reports whether a PING on cn, which may be nil, receives a reply before ctx is done.
func (c *Client) responds(ctx context.Context, cn *Conn) bool {
	cl := c.Begin(wire.OpPing, "")
	defer c.Release(cl)
	c.sweeper.setTimeout(cl, true)
	if cn != nil && cn.submit(ctx, cl) {
		cn.await(ctx, cl)
	}
	return cl.Try.Outcome == retry.Replied
}
