package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file injects faults into the soak test's cluster, and checks that the cluster recovers.

const (
	faultLength  = 8 * time.Second
	outageLength = time.Minute
	// healLimit is how long healing a fault may take, for example until restarted nodes are ready.
	healLimit           = 2 * time.Minute
	faultsPerComparison = 7
)

// sparedNode is the number of the last node, which is never restarted or drained, because doing so
// would hide a resource leak.
const sparedNode = nodes

// restartable picks a random node other than sparedNode.
func restartable(_ context.Context, c *clustertest.Cluster, rng *rand.Rand) (*clustertest.Node, error) {
	return c.Node(1 + rng.IntN(sparedNode-1)), nil
}

// only returns a Pick that always chooses n.
func only(n *clustertest.Node) clustertest.Pick {
	return func(context.Context, *clustertest.Cluster, *rand.Rand) (*clustertest.Node, error) { return n, nil }
}

// minorFaults returns the faults that leave every partition with a majority.
func minorFaults() []clustertest.Fault {
	return []clustertest.Fault{
		clustertest.Kill(restartable, faultLength),
		clustertest.Pause(clustertest.AnyNode, faultLength),
		clustertest.Isolate(clustertest.AnyNode, faultLength),
		// Move the leadership of a random partition to a random replica.
		clustertest.Transfer(),
		// Shut a node down gracefully, and restart it without any delay.
		clustertest.Terminate(restartable, 0),
		clustertest.StalledDisk(clustertest.AnyNode, faultLength),
		// Break the link between two nodes, both of which can still reach the others.
		clustertest.Triangle(clustertest.AnyNode, faultLength),
		{Name: "drain", For: faultLength, Inject: drain},
		clustertest.Kill(restartable, outageLength),
	}
}

// outages returns the faults that leave the cluster without a majority of its nodes.
func outages() []clustertest.Fault {
	const majority = nodes/2 + 1
	return []clustertest.Fault{
		onSeveral(clustertest.Kill, majority, sparedNode-1),
		// To the routers and the clients, this looks like a network that drops all packets.
		onSeveral(clustertest.Pause, nodes, nodes),
		onSeveral(clustertest.Isolate, majority, nodes),
		onSeveral(clustertest.Kill, sparedNode-1, sparedNode-1),
		clustertest.Split(outageLength),
		onSeveral(clustertest.Pause, majority, nodes),
		onSeveral(clustertest.StalledDisk, majority, nodes),
		onSeveral(clustertest.Isolate, nodes, nodes),
	}
}

// onSeveral returns an outage that injects the same kind of fault into count random nodes whose
// numbers are at most last.
func onSeveral(kind func(clustertest.Pick, time.Duration) clustertest.Fault, count, last int) clustertest.Fault {
	inject := func(ctx context.Context, c *clustertest.Cluster, rng *rand.Rand) (_ clustertest.Heal, err error) {
		var heals []clustertest.Heal
		for _, i := range rng.Perm(last)[:count] {
			heal, injectErr := kind(only(c.Node(i+1)), outageLength).Inject(ctx, c, rng)
			heals = append(heals, heal)
			err = errors.Join(err, injectErr)
		}
		// Heal the nodes concurrently, because a restarted node is not ready without a majority.
		return func(ctx context.Context) error {
			var group errgroup.Group
			for _, heal := range heals {
				group.Go(func() error { return heal(ctx) })
			}
			return group.Wait()
		}, err
	}
	name := fmt.Sprintf("%s (%d nodes)", kind(nil, 0).Name, count)
	return clustertest.Fault{Name: name, For: outageLength, Inject: inject}
}

// A faultClass is a class of faults that are injected and checked in the same way.
type faultClass int

const (
	outage faultClass = iota
	minorFault
	sickNode
)

// cycle returns a function that returns each of the items in turn. The seed determines the first.
func cycle[T any](items []T, seed uint64) func() T {
	return func() T {
		item := items[seed%uint64(len(items))]
		seed++
		return item
	}
}

// injectFaults injects outages, minor faults and sick nodes in turn until the run ends, and records a
// history across each of them. It then prints how long each feature needed to recover from the
// outages.
func (r *run) injectFaults(ctx context.Context) error {
	r.checkFeatures(ctx, "before the first fault")
	times := recoveryTimes{}
	rng := rand.New(rand.NewPCG(r.seed, 0))
	schedule := []faultClass{outage, minorFault, sickNode, outage, minorFault}
	// The five faults normally take about eight minutes together.
	wantOutages := max(1, int(r.length/(5*time.Minute)))
	if r.onlySick {
		schedule = []faultClass{sickNode}
		wantOutages = 0
	}
	nextOutage := cycle(outages(), r.seed)
	nextMinorFault := cycle(minorFaults(), r.seed)
	nextSickness := cycle(sicknesses(), r.seed)
	// The last fault must be over while the workloads are still running.
	lastStart := r.length - r.calm - outageLength - recoveryLimit
	for i := 0; time.Since(r.began) < lastStart && ctx.Err() == nil; i++ {
		recording, stopRecording := context.WithCancel(ctx)
		var history sync.WaitGroup
		history.Go(func() { r.check(r.checkHistory(recording, i)) })
		if timeutil.Sleep(ctx, r.calm) {
			r.faulty.Store(true)
			switch schedule[i%len(schedule)] {
			case outage:
				f := nextOutage()
				healing := r.inject(ctx, f, true, rng)
				took := r.checkFeatures(ctx, "after "+f.Name)
				took["(ending the outage, including restarts)"] = healing
				for feature, d := range took {
					times[feature] = append(times[feature], d)
				}
			case minorFault:
				f := nextMinorFault()
				r.inject(ctx, f, false, rng)
				r.checkFeatures(ctx, "after "+f.Name)
			case sickNode:
				r.injectSickness(ctx, nextSickness(), rng)
			}
			r.check(r.awaitRecovery(ctx))
			r.faulty.Store(false)
		}
		stopRecording()
		history.Wait()
		// Also compare the replicas during the run, because a snapshot from the leader could repair
		// a divergent replica before the final comparison. This needs a long time without faults.
		if (i+1)%faultsPerComparison == 0 {
			r.check(r.compareReplicas(ctx))
		}
	}
	times.print(os.Stdout)
	log.Print("injected faults: ", &r.injected)
	if got := r.counts.get("outages"); got < wantOutages {
		return fmt.Errorf("the run had %d outages, want at least %d", got, wantOutages)
	}
	if r.onlySick && r.counts.get("sick nodes") == 0 {
		return errors.New("the run was too short for a sick node")
	}
	return nil
}

// inject injects a fault for exactly its duration, heals it, and returns how long healing took.
func (r *run) inject(ctx context.Context, f clustertest.Fault, isOutage bool, rng *rand.Rand) time.Duration {
	// Look for crashes first, because a fault that restarts a node would hide one.
	r.restartCrashedNodes()
	r.cluster.Event("%s", f.Name)
	heal, err := f.Inject(ctx, r.cluster, rng)
	if err == nil {
		r.injected.add(f.Name, 1)
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		log.Printf("fault injection timed out, which is not yet a failure: %v", err)
	case err != nil:
		r.check(fmt.Errorf("%s: %w", f.Name, err))
	case isOutage:
		r.holdOutage(ctx, f)
	default:
		timeutil.Sleep(ctx, f.For)
		r.counts.add("minor faults", 1)
	}
	began := time.Now()
	if heal != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), healLimit)
		defer cancel()
		r.check(heal(ctx))
	}
	r.cluster.Event("%s healed", f.Name)
	return time.Since(began)
}

// holdOutage waits for the duration of an outage. It counts the outage only if a write to all
// partitions fails in the middle of it.
func (r *run) holdOutage(ctx context.Context, f clustertest.Fault) {
	end := time.Now().Add(f.For)
	timeutil.Sleep(ctx, f.For/2)
	if writeEverywhere(ctx, r.servers[nodes].redis, "outage", 1) == nil {
		r.check(fmt.Errorf("a write to all partitions succeeded during %s", f.Name))
	} else {
		r.counts.add("outages", 1)
	}
	timeutil.Sleep(ctx, time.Until(end))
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
			case len(v.Checked) < replicas:
				// Make the next attempt start a new verification round.
				started.Round = 0
				return fmt.Errorf("partition %d has unchecked replicas: %v", p.Number, v.Unchecked)
			}
		}
		r.counts.add("comparisons", 1)
		return nil
	})
}

// drain is a fault that asks a node to give up its replicas. The other nodes lack the room for them,
// so the drain must be forced, and moves only the replicas that fit. The fault is healed once the
// drain has been canceled and the node has its share again.
func drain(ctx context.Context, c *clustertest.Cluster, rng *rand.Rand) (clustertest.Heal, error) {
	id, err := c.Node(1 + rng.IntN(sparedNode-1)).ID()
	if err != nil {
		return nil, err
	}
	// Start the drain now, and return a function that heals the fault by undoing it.
	return func(ctx context.Context) error {
		err := clustertest.Poll(ctx, func() error {
			return c.Command(ctx, wire.AdminRequest{Op: wire.AdminUndrain, Node: id}, nil)
		})
		if err != nil {
			return err
		}
		return c.WaitSettled(ctx)
	}, c.Command(ctx, wire.AdminRequest{Op: wire.AdminDrain, Node: id, Force: true}, nil)
}
