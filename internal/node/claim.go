package node

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Protection against a second cluster at the same address. Suppose a node loses its disk and is started
// again without --join. It would create a new cluster and accept writes that belong to the old one. But the
// members of the old cluster still connect to this address and expect their node. While they do, this node
// is not ready and refuses writes.

const (
	// claimWait is how long a node with a new data directory waits for such connections before it
	// accepts clients. Members try to connect to a missing node about once per second.
	claimWait = 2 * time.Second
	// claimDuration is how long the node refuses writes after such a connection.
	claimDuration = 10 * time.Second
)

// claim is the last time that another cluster expected its node here.
type claim struct {
	cluster, node ring.NodeID // the other cluster, and its expected node
	at            int64       // time in NowMs
}

// peerOfAnotherCluster is called when a peer expects a node of another cluster here.
func (c *cluster) peerOfAnotherCluster(other, expected ring.NodeID) {
	if c.set.Clustered() || other == c.dir.Former || mutant.On(mutant.SecondCluster) {
		return // the node has peers of its own, or was recovered from the last copy of that cluster
	}
	c.claim.Store(&claim{cluster: other, node: expected, at: c.peers.NowMs()})
	if !c.own.SetAddressClaimed(true) {
		c.logger.Error("this node takes no writes: " + c.claimReason())
	}
}

// claimReason returns the reason why the node must not accept clients, or "".
func (c *cluster) claimReason() string {
	last := c.claim.Load()
	if !c.own.AddressClaimed() || last == nil {
		return ""
	}
	return fmt.Sprintf(
		"members of cluster %.8s expect their node %.8s at this peer address, and this is the new cluster %.8s. "+
			"If this node has lost its disk, start it with an empty data directory and --join; "+
			"if it is to stay apart, give it another peer address or cluster secret, "+
			"or remove the node %.8s from its cluster",
		last.cluster, last.node, c.dir.Cluster, last.node)
}

// expireClaim lets the node accept clients when no other cluster expects its node here any more.
func (c *cluster) expireClaim() {
	if c.own.AddressClaimed() &&
		(c.set.Clustered() || c.peers.NowMs()-c.claim.Load().at > claimDuration.Milliseconds()) {
		c.own.SetAddressClaimed(false)
		c.logger.Info("no other cluster claims this node's peer address any more: it takes writes")
	}
}

// awaitClaims gives members of another cluster time to connect to a node with a new data directory. It
// returns at once if the port or the secret is new too, because then nobody can connect.
func (n *Node) awaitClaims(ctx context.Context) error {
	c := n.cluster
	if c == nil || !n.dir.Created || c.o.SecretCreated || len(c.o.Join) > 0 ||
		c.o.PeerAddr == "" || strings.HasSuffix(c.o.PeerAddr, ":0") {
		return nil
	}
	n.progress.begin("looking for members of another cluster that expect a node here")
	select {
	case <-time.After(claimWait):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
