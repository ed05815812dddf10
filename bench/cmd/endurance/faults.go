package main

import (
	"context"
	"errors"
	"log"
	"math/rand/v2"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// faults returns the faults of a run. Each ends only when the cluster has converged again.
func faults() []clustertest.Fault {
	all := []clustertest.Fault{
		clustertest.Kill(clustertest.AnyNode, 3*time.Second),
		clustertest.Pause(clustertest.AnyNode, 4*time.Second),
		clustertest.Terminate(clustertest.AnyNode, 0),
		clustertest.Transfer(),
		{Name: "a fourth node", Inject: joinAndLeave},
		{Name: "drain", For: 5 * time.Second, Inject: drain},
	}
	for i, fault := range all {
		all[i].Inject = func(ctx context.Context, c *clustertest.Cluster, rng *rand.Rand) (clustertest.Heal, error) {
			log.Print(fault.Name)
			end, err := fault.Inject(ctx, c, rng)
			return func(ctx context.Context) (err error) {
				if end != nil {
					err = end(ctx)
				}
				return errors.Join(err, c.WaitSettled(ctx))
			}, err
		}
	}
	return all
}

// joinAndLeave does its work while it heals, because the end of the run must not interrupt it.
func joinAndLeave(_ context.Context, c *clustertest.Cluster, _ *rand.Rand) (clustertest.Heal, error) {
	return func(ctx context.Context) error {
		n, err := c.Add(ctx)
		if err != nil {
			return err
		}
		err = errors.Join(c.WaitSettled(ctx), c.Drain(ctx, n), c.Remove(ctx, n, false))
		n.Retire()
		return errors.Join(err, n.Wipe())
	}, nil
}

// drain takes the leaders from a node. With three nodes, its replicas have nowhere to go.
func drain(ctx context.Context, c *clustertest.Cluster, rng *rand.Rand) (clustertest.Heal, error) {
	id, err := c.Node(1 + rng.IntN(3)).ID()
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		return c.Command(ctx, wire.AdminRequest{Op: wire.AdminUndrain, Node: id}, nil)
	}, c.Command(ctx, wire.AdminRequest{Op: wire.AdminDrain, Node: id}, nil)
}
