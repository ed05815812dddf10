package nodeclient

import (
	"errors"
	"fmt"
	"slices"
)

// This file binds a client to one cluster. Every server reports its cluster's ID in the handshake,
// and the client never sends a call to a node of another cluster, which is called a foreign node.
//
// A foreign node does not show that the client's cluster is gone. It may have taken over the
// address of a single member, while the other members are merely unreachable. The client therefore
// treats it like a node that is down, and gives up only when checkReplaced finds enough of them.

// A foreignError is the reason for rejecting a connection to a foreign node.
type foreignError struct {
	nodeID, clusterID string // as reported by the foreign node
	want              string // ID of the client's cluster
}

func (e *foreignError) Error() string {
	return fmt.Sprintf("it belongs to cluster %q, but the client was opened on cluster %q", e.clusterID, e.want)
}

// checkCluster returns an error if node n belongs to a different cluster than the first server that
// the client connected to, because it would hold different data. As an exception, a standalone
// server at that first address may return with a new cluster ID, which happens when its data has
// been deleted.
func (c *Client) checkCluster(n *Node, nodeID, clusterID string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.clusterFrom == nil || (c.clusterFrom == n && c.routes.Load() == nil) {
		if clusterID != c.clusterID {
			c.topology = nil
		}
		c.clusterID = clusterID
		c.clusterFrom = n
	}
	if clusterID != c.clusterID {
		return &foreignError{nodeID: nodeID, clusterID: clusterID, want: c.clusterID}
	}
	return nil
}

// checkReplaced is called when a connection attempt has reached a foreign node. It shuts the client
// down with ErrClusterReplaced if that node's cluster has taken over either of the following:
//
//   - The addresses of a majority of the members, so that the client's cluster cannot work again
//     even if all of its other members return.
//   - All seeds, provided that they are several nodes and that no member is reachable. This covers
//     a restore to a much smaller cluster.
func (c *Client) checkReplaced(found *foreignError) {
	members := c.seeds
	if r := c.routes.Load(); r != nil {
		members = r.nodes
	}
	onMembers, _ := countForeign(members, found.clusterID)
	onSeeds, allSeeds := countForeign(c.seeds, found.clusterID)
	tookMajority := onMembers > len(members)/2
	tookSeeds := allSeeds && onSeeds > 1 && !slices.ContainsFunc(*c.all.Load(), (*Node).reachable)
	if tookMajority || tookSeeds {
		c.shutDown(fmt.Errorf("%w: its addresses now lead to cluster %s instead of cluster %s",
			ErrClusterReplaced, found.clusterID, found.want))
	}
}

// countForeign returns how many different nodes of the given cluster replied to the latest attempts
// to connect to nodes, and whether every attempt reached one. It skips nil elements.
func countForeign(nodes []*Node, clusterID string) (count int, all bool) {
	ids := map[string]bool{}
	all = true
	for _, n := range nodes {
		if n == nil {
			continue
		}
		found, ok := errors.AsType[*foreignError](n.links[0].lastError())
		if ok && found.clusterID == clusterID {
			ids[found.nodeID] = true
		} else {
			all = false
		}
	}
	return len(ids), all
}
