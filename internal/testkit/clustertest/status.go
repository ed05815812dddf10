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

// requestTimeout limits a single request to a node. It is needed because a paused node never
// replies.
const requestTimeout = time.Second

// PartitionOf returns the partition that a key belongs to. It assumes the initial layout, so the
// result may be wrong after a partition has been split.
func (c *Cluster) PartitionOf(key string) int {
	// ring.Even builds the initial layout, which divides the hash slots evenly among the
	// partitions.
	return ring.Even(c.options.Partitions).Of([]byte(key))
}

// Leader waits until some node reports being the leader of a partition, and returns that node.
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

// LeaderOf is like Leader, for the partition that key belongs to.
func (c *Cluster) LeaderOf(ctx context.Context, key string) (*Node, error) {
	return c.Leader(ctx, c.PartitionOf(key))
}

// Others returns all running nodes except n.
func (c *Cluster) Others(n *Node) []*Node {
	return slices.DeleteFunc(c.running(), func(other *Node) bool { return other == n })
}

// AnyLeader is a [Pick], a function that selects the target of a fault. It chooses the leader of a
// random partition.
func AnyLeader(ctx context.Context, c *Cluster, rng *rand.Rand) (*Node, error) {
	return c.Leader(ctx, rng.IntN(c.options.Partitions))
}

// MetaLeader is a Pick that chooses the leader of the meta group.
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

// Status returns the cluster status as seen by the first running node that responds.
func (c *Cluster) Status(ctx context.Context) (s wire.ClusterStatus, err error) {
	err = c.Command(ctx, wire.AdminRequest{Op: wire.AdminStatus}, &s)
	return s, err
}

// Command sends an administrative request to each running node in turn until one of them executes
// it.
func (c *Cluster) Command(ctx context.Context, req wire.AdminRequest, reply any) error {
	errs := errors.New("no node executed the request")
	for _, n := range c.running() {
		reqCtx, cancel := context.WithTimeout(ctx, 10*requestTimeout)
		err := n.Command(reqCtx, req, reply)
		cancel()
		if err == nil {
			return nil
		}
		errs = errors.Join(errs, err)
	}
	return errs
}

// WaitSettled waits until the cluster has converged: every partition is led by its preferred
// leader, all voters are on active nodes, and no replica is being moved.
func (c *Cluster) WaitSettled(ctx context.Context) error { return c.awaitStatus(ctx, status.Converged) }

// awaitStatus polls the cluster status until check returns nil for it.
func (c *Cluster) awaitStatus(ctx context.Context, check func(*wire.ClusterStatus) error) error {
	return Poll(ctx, func() error {
		s, err := c.Status(ctx)
		if err != nil {
			return err
		}
		return check(&s)
	})
}
