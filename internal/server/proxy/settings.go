package proxy

import (
	"context"
	"errors"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// StoreSetting changes a setting of the whole cluster. It does nothing if there is only one node, which
// may belong to no cluster.
func (c *Cluster) StoreSetting(ctx context.Context, key, value string) error {
	c.Connect()
	if view := c.awaitView(ctx); view != nil && view.Nodes == 1 {
		return nil
	}
	_, err := c.Admin(ctx, wire.AdminRequest{Op: wire.AdminSettings, Key: key, Value: value})
	return err
}

// Admin sends an administrative request to any node, and returns the reply as JSON. A refusal is a
// *wire.Error. The statistics do not count it, because it is no request of a client.
func (c *Cluster) Admin(ctx context.Context, r wire.AdminRequest) ([]byte, error) {
	var reply wire.Response
	err := c.forward(ctx, AnyPartition, &wire.Request{Op: wire.OpAdmin, Body: r.Append(nil)}, &reply, false)
	if err == nil && reply.Status != wire.OK {
		err = wire.NewError(reply.Status, string(reply.Body))
	}
	return reply.Body, err
}

// ForwardToEach is ForwardToAll for a request that each node should get. It waits for up to the request
// timeout, and also returns how many nodes the cluster has now.
func (c *Cluster) ForwardToEach(ctx context.Context, req *wire.Request) (replies [][]byte, nodes int, err error) {
	to := c.awaitClient()
	if to == nil {
		return nil, 0, c.notConnected()
	}
	view := c.recentView(ctx, *to)
	if view == nil {
		return nil, 0, c.notConnected()
	}
	ctx, cancel := context.WithTimeout(ctx, c.RequestTimeout())
	defer cancel()
	replies, err = (*to).ForwardToAll(ctx, req)
	return replies, view.Nodes, err
}

// recentView asks for a View, which has the nodes that have just joined. The node that is asked may hang,
// so after a fifth of the request timeout it returns the last known View, or nil if there is none.
func (c *Cluster) recentView(ctx context.Context, to Client) *View {
	const parts = 5
	limited, cancel := context.WithTimeout(ctx, c.RequestTimeout()/parts)
	defer cancel()
	if view, err := to.View(limited); err == nil {
		return view
	}
	return c.awaitView(ctx)
}

// IsDenied reports whether the nodes have refused a request because the user of this process lacks a right.
func IsDenied(err error) bool { return errors.Is(err, client.ErrPermission) }
