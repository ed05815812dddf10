package proxy

import (
	"cmp"
	"context"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file contains the administrative requests that a node or router sends to its cluster. CONFIG
// SET uses them to store a cluster-wide setting, and commands that must reach every node, such as
// CLIENT LIST, use them to find and contact the nodes.

// StoreSetting changes a setting that is stored in the cluster, so that it also reaches nodes that
// restart or join later. It connects to the cluster if necessary. It does nothing if there is only
// one node, because that node may be a standalone server.
func (c *Cluster) StoreSetting(ctx context.Context, key, value string) error {
	c.Connect()
	if view := c.awaitView(ctx); view != nil && view.Nodes == 1 {
		return nil
	}
	_, err := c.Admin(ctx, wire.AdminRequest{Op: wire.AdminSettings, Key: key, Value: value})
	return err
}

// Admin sends an admin request to any node and returns the JSON reply. If the node rejects the
// request, the error is a *wire.Error. Admin requests are not counted in the statistics, because
// they do not come from a client.
func (c *Cluster) Admin(ctx context.Context, r wire.AdminRequest) ([]byte, error) {
	var reply wire.Response
	err := c.forward(ctx, AnyPartition, &wire.Request{Op: wire.OpAdmin, Body: r.Append(nil)}, &reply)
	return reply.Body, cmp.Or(err, reply.Err())
}

// Member is a node in the cluster.
type Member struct {
	wire.TopologyNode
	conn Client
}

// Forward sends a request to the node, without retries, and returns the reply body.
func (m Member) Forward(ctx context.Context, req *wire.Request) ([]byte, error) {
	return m.conn.ForwardTo(ctx, m.ID, req)
}

// Leaders returns the latest slot table that the client knows, and the node ID of each partition's
// leader, which is "" if the leader is unknown. It connects to the cluster if necessary.
func (c *Cluster) Leaders(ctx context.Context) (slots *ring.Table, leaders []string, err error) {
	c.Connect()
	if c.awaitView(ctx) == nil {
		return nil, nil, c.notConnected()
	}
	topology, err := c.connected().Topology(ctx)
	leaders = make([]string, len(topology.Partitions))
	for i, p := range topology.Partitions {
		if int(p.Leader) < len(topology.Nodes) {
			leaders[i] = topology.Nodes[p.Leader].ID
		}
	}
	return topology.Slots, leaders, err
}

// Members returns all nodes, including those that are down. It connects to the cluster if
// necessary.
func (c *Cluster) Members(ctx context.Context) (members []Member, err error) {
	cl := c.awaitClient()
	if cl == nil {
		return nil, c.notConnected()
	}
	topology, err := (*cl).Topology(ctx)
	for _, node := range topology.Nodes {
		members = append(members, Member{node, *cl})
	}
	return members, err
}
