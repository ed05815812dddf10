package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file makes a node sick, and checks what docs/cluster.md promises under "A sick node".

const (
	// handoverLimit is how soon a sick node must have given up its leaderships. The guide promises
	// about ten seconds, but a snapshot can hide the sickness for a while.
	handoverLimit = 30 * time.Second
	// longestProbation is the longest hold that the test waits for. Earlier faults can extend a hold
	// to ten minutes, so the test clears a longer one, as an operator would after a repair.
	longestProbation = time.Minute
	// slowWrite is the round trip to a node with a slow network, and is shorter than every stall. A
	// write that waits for a sick node therefore usually takes at least this long.
	slowWrite = 300 * time.Millisecond
)

// A sickness is a fault that leaves a node alive, but much worse than its peers.
type sickness struct {
	name     string
	causes   []fitness.Cause // the causes that the status may report for it
	restarts bool            // whether it restarts the node, which rules out sparedNode
	inject   injector
}

// An injector makes n sick. The caller must call heal even after an error.
type injector func(ctx context.Context, c *clustertest.Cluster, n *clustertest.Node) (heal func() error, err error)

func sicknesses() []sickness {
	return []sickness{
		{
			name: "stalling disk", causes: []fitness.Cause{fitness.Stalls, fitness.Disk},
			inject: inBackground(clustertest.StutteringDisk, 3*time.Second),
		},
		{name: "slow network", causes: []fitness.Cause{fitness.Network}, inject: slowNetwork},
		{
			// A pause counts against a node if it lasts for half a second.
			name: "pausing process", causes: []fitness.Cause{fitness.Stalls, fitness.CPU},
			inject: inBackground(clustertest.Stutter, 700*time.Millisecond),
		},
		{name: "crash loop", causes: []fitness.Cause{fitness.Crashes}, restarts: true, inject: crashLoop},
	}
}

// inBackground runs a fault that switches on and off once per interval, until it is healed.
func inBackground(
	kind func(pick clustertest.Pick, duration, interval time.Duration) clustertest.Fault, interval time.Duration,
) injector {
	return func(ctx context.Context, c *clustertest.Cluster, n *clustertest.Node) (func() error, error) {
		ctx, cancel := context.WithCancel(ctx)
		var group errgroup.Group
		group.Go(func() error {
			_, err := kind(only(n), time.Hour, interval).Inject(ctx, c, nil)
			return err
		})
		return func() error {
			cancel()
			return group.Wait()
		}, nil
	}
}

// slowNetwork delays all traffic between n and its peers.
func slowNetwork(_ context.Context, c *clustertest.Cluster, n *clustertest.Node) (func() error, error) {
	peers := c.Others(n)
	setRoundTrip := func(trip time.Duration) error {
		for _, peer := range peers {
			c.Link(n, peer).Slow(trip/2, 0)
			c.Link(peer, n).Slow(trip/2, 0)
		}
		return nil
	}
	return func() error { return setRoundTrip(roundTrip) }, setRoundTrip(slowWrite)
}

// crashLoop kills and restarts n three times, which earns it a hold of at least a minute. The node
// then stays up, because a crash during the feature checks may legitimately lose a popped element.
func crashLoop(ctx context.Context, _ *clustertest.Cluster, n *clustertest.Node) (_ func() error, err error) {
	ctx, cancel := context.WithTimeout(ctx, healLimit)
	defer cancel()
	for i := 0; i < 3 && err == nil; i++ {
		err = n.Restart(ctx)
		timeutil.Sleep(ctx, 2*time.Second) // lets the node record its startup and rejoin its groups
	}
	return func() error { return nil }, err
}

// A patient is the node that a sickness affects.
type patient struct {
	*run
	sickness
	node *clustertest.Node
	id   string
}

// injectSickness makes a leader sick, checks that the cluster works around it, heals it, and checks
// that it is fit to lead again.
func (r *run) injectSickness(ctx context.Context, s sickness, rng *rand.Rand) {
	r.restartCrashedNodes()
	p := &patient{run: r, sickness: s}
	if err := r.retry(ctx, "choosing a leader", func() error { return p.choose(ctx, rng) }); err != nil {
		r.check(err)
		return
	}
	r.cluster.Event("%s", p)
	heal, err := s.inject(ctx, r.cluster, p.node)
	if err == nil {
		r.counts.add("sick nodes", 1)
		r.injected.add(s.name, 1)
		err = p.checkSick(ctx)
	}
	p.report(errors.Join(err, heal()))
	r.cluster.Event("%s healed", p)
	r.checkFeatures(ctx, "after "+p.String())
	p.report(p.awaitFit(ctx))
}

// report records a failure that names the patient, if err is not nil.
func (p *patient) report(err error) {
	if err != nil {
		p.check(fmt.Errorf("%s: %w", p, err))
	}
}

func (p *patient) String() string { return fmt.Sprint(p.name, " on ", p.node) }

// choose selects the leader of a random partition. It skips nodes that are already held back, because
// they would pass the checks without the sickness.
func (p *patient) choose(ctx context.Context, rng *rand.Rand) (err error) {
	p.node, err = clustertest.AnyLeader(ctx, p.cluster, rng)
	if err != nil {
		return err
	}
	if p.restarts && p.node.Number == sparedNode {
		return errors.New("the node must not be restarted")
	}
	p.id, err = p.node.ID()
	if err != nil {
		return err
	}
	_, n, err := p.status(ctx)
	if err == nil && n.Fitness != nil {
		return errors.New("the node is already sick")
	}
	return err
}

// status returns the cluster status as one of the patient's peers sees it, and the patient's entry.
func (p *patient) status(ctx context.Context) (*wire.ClusterStatus, *wire.NodeStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	s, err := p.cluster.Node(p.node.Number%nodes + 1).Status(ctx)
	if err != nil {
		return nil, nil, err
	}
	i := slices.IndexFunc(s.Nodes, func(n wire.NodeStatus) bool { return n.ID == p.id })
	if i < 0 {
		return nil, nil, errors.New("the status does not list the node")
	}
	return &s, &s.Nodes[i], nil
}

// await polls the status until check accepts it. If that takes longer than limit, the error includes
// the cluster's health, because other sick nodes can explain a failure.
func (p *patient) await(
	ctx context.Context, what string, limit time.Duration, check func(*wire.ClusterStatus, *wire.NodeStatus) error,
) error {
	for began := time.Now(); ; {
		s, n, err := p.status(ctx)
		if err == nil {
			if err = check(s, n); err == nil {
				log.Printf("%s: %s after %.1fs", p, what, time.Since(began).Seconds())
				return nil
			}
			h := status.Evaluate(s)
			err = fmt.Errorf("%w; the cluster is %s", err, h.Line())
		}
		if time.Since(began) > limit || !timeutil.Sleep(ctx, 500*time.Millisecond) {
			return fmt.Errorf("the node was not %s within %v: %w", what, limit, err)
		}
	}
}

// checkSick checks that the cluster holds the patient back, and keeps working while it is sick.
func (p *patient) checkSick(ctx context.Context) error {
	if err := p.await(ctx, "held back", handoverLimit, p.checkHeld); err != nil {
		return err
	}
	err := p.checkWrites(ctx)
	p.checkFeatures(ctx, "during "+p.String())
	// A node that is held back may win an election, so allow it some time to hand over again.
	return errors.Join(err, p.await(ctx, "still held back", callTimeout, p.checkHeld))
}

// checkHeld returns an error unless the status names the patient and the cause, and other nodes lead
// all groups. That includes the coordinator's role, which belongs to the leader of partition 0.
func (p *patient) checkHeld(s *wire.ClusterStatus, n *wire.NodeStatus) error {
	if n.Fitness == nil || !n.Fitness.Held {
		return errors.New("it is allowed to lead")
	}
	if !slices.ContainsFunc(p.causes, func(c fitness.Cause) bool { return c.String() == n.Fitness.Cause }) {
		return fmt.Errorf("the cause is %s, want one of %v", n.Fitness.Cause, p.causes)
	}
	namesPatient := func(f health.Finding) bool {
		return f.Server == n.Name && (f.Code == health.NodeSlow || f.Code == health.NodeCrashes)
	}
	if !slices.ContainsFunc(status.Evaluate(s).Findings, namesPatient) {
		return errors.New("no finding names it")
	}
	if s.Meta.Leader == "" || s.Meta.Leader == p.id {
		return errors.New("no other node leads the meta group")
	}
	for _, partition := range s.Partitions {
		if partition.Leader == "" || partition.Leader == p.id {
			return fmt.Errorf("no other node leads partition %d", partition.Number)
		}
	}
	return nil
}

// checkWrites checks that writes through a router do not wait for the patient. The stalls take up
// half of the time, so a writer that waited for them would lose about twice the share that is allowed
// here for a busy machine.
func (p *patient) checkWrites(ctx context.Context) error {
	const period = 12 * time.Second // covers two stalls of the disk
	var lost time.Duration
	end := time.Now().Add(period)
	for i := 0; time.Now().Before(end) && timeutil.Sleep(ctx, 20*time.Millisecond); i++ {
		began := time.Now()
		err := p.servers[nodes].redis.Set(ctx, fmt.Sprint("sick:", i%spreadKeys), i, 0).Err()
		if err != nil {
			return fmt.Errorf("a write through a router failed: %w", err)
		}
		if took := time.Since(began); took >= slowWrite {
			lost += took
		}
	}
	summary := fmt.Sprintf("slow writes took up %v of %v", lost.Round(time.Millisecond), period)
	if lost > period/4 {
		return errors.New(summary)
	}
	log.Printf("%s: %s", p, summary)
	return nil
}

// awaitFit waits until the healed patient is no longer held back.
func (p *patient) awaitFit(ctx context.Context) error {
	_, n, err := p.status(ctx)
	if err != nil {
		return err
	}
	if n.Fitness != nil && n.Fitness.RemainingMs > longestProbation.Milliseconds() {
		p.counts.add("cleared holds", 1)
		request := wire.AdminRequest{Op: wire.AdminAvoid, Node: p.id, Clear: true}
		if err := p.cluster.Command(ctx, request, nil); err != nil {
			return err
		}
	}
	const limit = longestProbation + recoveryLimit
	return p.await(ctx, "fit again", limit, func(_ *wire.ClusterStatus, n *wire.NodeStatus) error {
		if n.Fitness != nil || n.State != wire.NodeActive {
			return fmt.Errorf("it is %s, and its fitness is %+v", n.State, n.Fitness)
		}
		return nil
	})
}
