package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file injects faults into the soak test's three-node cluster, and checks that the cluster
// recovers. It uses three helpers from run.go: repeat calls a function periodically until the
// test's time is up, retry calls a function until it succeeds or five minutes have passed, and
// check records a failure without stopping the test.

// sparedNode is the number of the last node, which is never restarted or drained, because doing so
// would hide a resource leak.
const sparedNode = nodes

// restartable picks a random node other than sparedNode.
func restartable(_ context.Context, c *clustertest.Cluster, rng *rand.Rand) (*clustertest.Node, error) {
	return c.Node(1 + rng.IntN(sparedNode-1)), nil
}

// injectFaults cycles through the kinds of fault until the run ends. After each fault, it waits for
// the cluster to recover.
func (r *run) injectFaults(ctx context.Context) {
	const duration = 8 * time.Second
	faults := []clustertest.Fault{
		clustertest.Kill(restartable, duration),
		clustertest.Pause(clustertest.AnyNode, duration),
		clustertest.Isolate(clustertest.AnyNode, duration),
		// Move the leadership of a random partition to a random replica.
		clustertest.Transfer(),
		// Shut a node down gracefully, and restart it without any delay.
		clustertest.Terminate(restartable, 0),
		clustertest.StalledDisk(clustertest.AnyNode, duration),
		// Break the link between two nodes, both of which can still reach the third.
		clustertest.Triangle(clustertest.AnyNode, duration),
		{Name: "drain", For: duration, Inject: drain},
	}
	r.repeat(ctx, r.faultEvery, func(i int) error {
		// Look for crashes first, because a fault that restarts a node would hide one.
		r.restartCrashedNodes()
		// Consecutive seeds select consecutive faults. A Nemesis is the fault injector. With a
		// Count of 1, it injects the fault once and then heals it.
		seed := r.seed + uint64(i)
		next := faults[seed%uint64(len(faults))]
		nemesis := clustertest.Nemesis{Seed: seed, Faults: []clustertest.Fault{next}, Count: 1}
		_, err := nemesis.Run(ctx, r.cluster)
		r.counts.add("faults", 1)
		if errors.Is(err, context.DeadlineExceeded) {
			log.Printf("fault injection timed out, which is not yet a failure: %v", err)
			err = nil
		}
		return errors.Join(err, r.awaitRecovery(ctx))
	})
}

// restartCrashedNodes records a failure for each node that has crashed, and restarts the node.
func (r *run) restartCrashedNodes() {
	for _, n := range r.cluster.Nodes() {
		if !n.Running() {
			r.check(fmt.Errorf("%s exited unexpectedly:\n%s", n, n.Log(10)))
			r.check(n.Launch())
		}
	}
}

// awaitRecovery waits until the cluster has converged, and restarts any node that crashes meanwhile.
func (r *run) awaitRecovery(ctx context.Context) error {
	return r.retry(ctx, "recovery", func() error {
		r.restartCrashedNodes()
		s, err := r.cluster.Status(ctx)
		if err != nil {
			return err
		}
		return status.Converged(&s)
	})
}

// compareReplicas asks the cluster to verify that the replicas of each partition hold the same
// data, and records a failure if they differ. Verification runs in the background in numbered
// rounds, so compareReplicas starts a round and polls until every partition has reported it. If the
// round missed a replica, it starts another.
func (r *run) compareReplicas(ctx context.Context) error {
	var started wire.AdminVerifyReply
	return r.retry(ctx, "replica comparison", func() error {
		if started.Round == 0 {
			if err := r.cluster.Command(ctx, wire.AdminRequest{Op: wire.AdminVerify}, &started); err != nil {
				return err
			}
		}
		s, err := r.cluster.Status(ctx)
		if err != nil {
			return err
		}
		for _, p := range s.Partitions {
			switch v := p.Verification; {
			case len(v.Differing) > 0:
				r.check(fmt.Errorf("the replicas of partition %d differ: %+v", p.Number, v))
				return nil
			case v.Round < started.Round:
				return errors.New("verification is still running")
			case len(v.Checked) < nodes:
				// Make the next attempt start a new verification round.
				started.Round = 0
				return fmt.Errorf("partition %d has unchecked replicas: %v", p.Number, v.Unchecked)
			}
		}
		r.counts.add("comparisons", 1)
		return nil
	})
}

// drain is a fault that makes a node give up its replicas. When the fault is healed, the node
// copies them back from the leaders.
func drain(ctx context.Context, c *clustertest.Cluster, rng *rand.Rand) (clustertest.Heal, error) {
	id, err := c.Node(1 + rng.IntN(sparedNode-1)).ID()
	if err != nil {
		return nil, err
	}
	// Start the drain now, and return a function that heals the fault by undoing it.
	return func(ctx context.Context) error {
		return clustertest.Poll(ctx, func() error {
			return c.Command(ctx, wire.AdminRequest{Op: wire.AdminUndrain, Node: id}, nil)
		})
	}, c.Command(ctx, wire.AdminRequest{Op: wire.AdminDrain, Node: id}, nil)
}
