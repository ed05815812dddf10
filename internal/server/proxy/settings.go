package proxy

import (
	"cmp"
	"context"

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
	return reply.Body, cmp.Or(err, reply.Err())
}

// Member is a node of the cluster.
type Member struct {
	client.TopologyNode
	via Client
}

// Forward sends a request to the node, and returns the body of its reply. It makes one attempt.
func (m Member) Forward(ctx context.Context, req *wire.Request) ([]byte, error) {
	return m.via.ForwardTo(ctx, m.ID, req)
}

// Members returns the nodes, including those that are down. The first call connects to the cluster.
func (c *Cluster) Members(ctx context.Context) (members []Member, err error) {
	to := c.awaitClient()
	if to == nil {
		return nil, c.notConnected()
	}
	topology, err := (*to).Topology(ctx)
	for _, node := range topology.Nodes {
		members = append(members, Member{node, *to})
	}
	return members, err
}
