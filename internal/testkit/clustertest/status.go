//go:build unix

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// askWithin is the time limit for one request to one node, because a paused node does not answer.
const askWithin = time.Second

// PartitionOf returns the partition of a key.
func (c *Cluster) PartitionOf(key string) int {
	return ring.Even(c.options.Partitions).Of([]byte(key))
}

// Leader waits until a node is the leader of a partition, and returns it.
func (c *Cluster) Leader(ctx context.Context, partition int) (*Node, error) {
	var leader *Node
	err := Poll(ctx, func() error {
		for _, n := range c.running() {
			if n.leads(ctx, partition) {
				leader = n
				return nil
			}
		}
		return fmt.Errorf("partition %d: %w", partition, errNoLeader)
	})
	return leader, err
}

// LeaderOf is Leader for the partition of a key.
func (c *Cluster) LeaderOf(ctx context.Context, key string) (*Node, error) {
	return c.Leader(ctx, c.PartitionOf(key))
}

// Others returns all running nodes except n.
func (c *Cluster) Others(n *Node) []*Node {
	return slices.DeleteFunc(c.running(), func(other *Node) bool { return other == n })
}

// AnyLeader chooses the leader of a random partition.
func AnyLeader(ctx context.Context, c *Cluster, rng *rand.Rand) (*Node, error) {
	return c.Leader(ctx, rng.IntN(c.options.Partitions))
}

// MetaLeader chooses the leader of the meta group.
func MetaLeader(ctx context.Context, c *Cluster, _ *rand.Rand) (leader *Node, err error) {
	err = c.awaitStatus(ctx, func(s *wire.ClusterStatus) error {
		for _, n := range c.Nodes() {
			if id, err := n.ID(); err == nil && id == s.Meta.Leader {
				leader = n
				return nil
			}
		}
		return errNoLeader
	})
	return leader, err
}

// Status returns the state of the cluster from the first running node that answers.
func (c *Cluster) Status(ctx context.Context) (s wire.ClusterStatus, err error) {
	err = c.Command(ctx, wire.AdminRequest{Op: wire.AdminStatus}, &s)
	return s, err
}

// Command sends an administrative request to the running nodes, one after the other, until one has executed
// it.
func (c *Cluster) Command(ctx context.Context, req wire.AdminRequest, reply any) error {
	errs := errors.New("no node has carried it out")
	for _, n := range c.running() {
		asked, cancel := context.WithTimeout(ctx, 10*askWithin)
		err := n.Command(asked, req, reply)
		cancel()
		if err == nil {
			return nil
		}
		errs = errors.Join(errs, err)
	}
	return errs
}

// WaitSettled waits until every partition has its preferred leader and all its voters on active nodes, and
// no replica is moving.
func (c *Cluster) WaitSettled(ctx context.Context) error { return c.awaitStatus(ctx, status.Converged) }

// awaitStatus waits until check accepts the status of the cluster.
func (c *Cluster) awaitStatus(ctx context.Context, check func(*wire.ClusterStatus) error) error {
	return Poll(ctx, func() error {
		s, err := c.Status(ctx)
		if err != nil {
			return err
		}
		return check(&s)
	})
}
