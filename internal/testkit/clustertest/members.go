//go:build unix

package clustertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file contains administrative operations, such as draining or upgrading a node, and wraps
// them as faults so that a Nemesis can run them during a workload. A fault's Inject function starts
// it, and the Heal function that it returns ends it. Operations that must run to completion do
// their work in Heal, which is not interrupted when the workload ends.

// Drain moves all replicas and leaderships off a node, and waits until no replica is left on it.
func (c *Cluster) Drain(ctx context.Context, n *Node) error {
	id, err := c.commandForNode(ctx, n, wire.AdminRequest{Op: wire.AdminDrain})
	if err != nil {
		return err
	}
	return c.awaitStatus(ctx, func(s *wire.ClusterStatus) error {
		for _, p := range s.Partitions {
			if status.HasReplica(&p, id) {
				return fmt.Errorf("drain %s: it still has a replica of partition %d", n, p.Number)
			}
		}
		return nil
	})
}

// Remove removes a node from the cluster. force must be set if the node is dead or still has
// replicas.
func (c *Cluster) Remove(ctx context.Context, n *Node, force bool) error {
	_, err := c.commandForNode(ctx, n, wire.AdminRequest{Op: wire.AdminRemove, Force: force})
	return err
}

// commandForNode sends an administrative request concerning n, retrying until the cluster accepts
// it. It returns the node's ID.
func (c *Cluster) commandForNode(ctx context.Context, n *Node, req wire.AdminRequest) (id string, err error) {
	c.Event("%s %s", req.Op, n)
	req.Node, err = n.ID()
	if err == nil {
		err = Poll(ctx, func() error { return c.Command(ctx, req, nil) })
	}
	return req.Node, err
}

// Replacement returns a fault that replaces the node chosen by pick. It starts a new node, and then
// drains, removes and stops the old one. The fault lasts until the replacement is complete.
func Replacement(pick Pick) Fault {
	// The duration is zero, so the nemesis calls Heal immediately.
	return nodeFault("replace a node", pick, 0, func(_ context.Context, old *Node, _ *rand.Rand) (Heal, error) {
		return old.replace, nil // do the work in Heal, which is not interrupted when the test ends
	})
}

// replace adds a new node to the cluster, and then drains, removes and stops n.
func (n *Node) replace(ctx context.Context) error {
	c := n.cluster
	newNode, err := c.Add(ctx)
	if err != nil {
		return err
	}
	c.Event("%s replaces %s", newNode, n)
	if err := errors.Join(c.Drain(ctx, n), c.Remove(ctx, n, false)); err != nil {
		return err
	}
	n.Retire()
	return nil
}

// Transfer returns a fault that transfers the leadership of a random partition to a random replica.
func Transfer() Fault {
	return Fault{
		Name: "leadership transfer",
		Inject: func(ctx context.Context, c *Cluster, rng *rand.Rand) (Heal, error) {
			s, err := c.Status(ctx)
			if err != nil {
				return nil, err
			}
			p := s.Partitions[rng.IntN(len(s.Partitions))]
			to := p.Replicas[rng.IntN(len(p.Replicas))]
			c.Event("transferring partition %d from %s to %s", p.Number, p.Leader, to.Node)
			err = c.Command(ctx, wire.AdminRequest{Op: wire.AdminTransfer, Partition: &p.Number, Node: to.Node}, nil)
			if err != nil {
				c.Event("transfer: %v", err) // the cluster may legitimately reject the request
			}
			return nil, nil
		},
	}
}

// PartitionSplit returns a fault that starts splitting a random partition. The split may still be
// in progress during later faults.
func PartitionSplit() Fault {
	return Fault{
		Name: "partition split",
		Inject: func(ctx context.Context, c *Cluster, rng *rand.Rand) (Heal, error) {
			s, err := c.Status(ctx)
			if err == nil {
				number := rng.IntN(len(s.Partitions))
				err = c.Command(ctx, wire.AdminRequest{Op: wire.AdminSplit, Partition: &number, Force: true}, nil)
			}
			if err != nil {
				c.Event("split: %v", err) // the cluster may legitimately reject the request
			}
			return nil, nil
		},
	}
}

// Snapshots returns a fault that makes a random node write snapshots and waits until they are
// complete.
func Snapshots() Fault {
	return Fault{
		Name: "snapshots",
		Inject: func(ctx context.Context, c *Cluster, rng *rand.Rand) (Heal, error) {
			if n, err := AnyNode(ctx, c, rng); err == nil {
				_, err = n.Ask(ctx, wire.Request{Op: wire.OpSnapshot, OpFlags: wire.SnapshotWait})
				c.Event("snapshots on %s: %v", n, err) // another nemesis may have killed the node
			}
			return nil, nil
		},
	}
}

// RollingRestart returns a fault that restarts the running nodes one at a time, waiting for each to
// become ready before restarting the next.
func RollingRestart() Fault { return RollingUpgrade("") }

// Upgrade shuts the node down if it is running, and starts it again with the given server binary.
func (n *Node) Upgrade(ctx context.Context, server string) error {
	if n.Running() {
		if err := n.Terminate(ctx); err != nil {
			return err
		}
	}
	n.binary = server
	return n.Start(ctx)
}

// RollingUpgrade is like RollingRestart, but also switches each node to the given server binary,
// unless server is empty.
func RollingUpgrade(server string) Fault {
	return Fault{
		Name: "rolling restart",
		Inject: func(_ context.Context, c *Cluster, _ *rand.Rand) (Heal, error) {
			return func(ctx context.Context) error {
				for _, n := range c.running() {
					c.Event("restart %s", n)
					if err := n.Upgrade(ctx, cmp.Or(server, n.binary)); err != nil {
						return err
					}
				}
				return nil
			}, nil
		},
	}
}
