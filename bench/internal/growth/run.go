package growth

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/bench/internal/load"
	"github.com/prakashpandey/vegadb/bench/internal/peer"
)

// Options configure a run. All fields are required.
type Options struct {
	Server, Client string // the programs
	Dir            string // for the data of the nodes
	Nodes          int    // at the largest size
	Keys           uint64
	Rate           float64 // requests per second of the check, and also of the paced callers
	Log            func(format string, args ...any)
}

const (
	lastNodes  = 3
	valueBytes = 100
	// rest is the time at each size after the cluster has settled.
	rest = 5 * time.Second
	// stepPatience limits the time from a join or drain until the cluster has settled.
	stepPatience = 15 * time.Minute
)

// Sizes returns the numbers of nodes, from one to most and back to three.
func Sizes(most int) []int {
	up := []int{1, 2, lastNodes}
	for size := 5; size < most; size *= 2 {
		up = append(up, size)
	}
	down := slices.Clone(up[2:])
	slices.Reverse(down)
	return slices.Concat(up, []int{most}, down)
}

// run is the state of one run.
type run struct {
	o       Options
	kind    peer.VegaCluster
	cluster *peer.Cluster
	sampler *sampler
	result  *Result
}

// Run executes a run. It returns a result also with an error, if the load has begun.
func Run(ctx context.Context, o Options) (_ *Result, err error) {
	r := &run{o: o, kind: peer.VegaCluster{Program: o.Server}, result: &Result{Keys: o.Keys, Rate: o.Rate}}
	r.cluster = &peer.Cluster{Name: r.kind.Name()}
	defer func() { err = errors.Join(err, r.cluster.Stop()) }()
	if err := r.join(ctx, 1); err != nil {
		return nil, err
	}
	first := r.cluster.Nodes[0].Addr
	if err := load.Fill(ctx, first, load.RESP, 0, o.Keys, load.NewValues(valueBytes, 1)); err != nil {
		return nil, err
	}
	db, err := load.OpenVega(ctx, first)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	check, err := startCheck(o, first)
	if err != nil {
		return nil, err
	}
	r.sampler = startSampler(ctx, o, db, first)
	err = r.resize(ctx)
	r.result.Samples = r.sampler.stop()
	err = errors.Join(err, check.stop(&r.result.Check))
	if err == nil {
		err = r.removeDrained(ctx)
	}
	if err == nil {
		r.result.KeysLeft, err = countFilled(ctx, db, o.Keys)
	}
	return r.result, err
}

// resize takes the cluster through all sizes.
func (r *run) resize(ctx context.Context) error {
	for _, size := range Sizes(r.o.Nodes) {
		step := Step{Nodes: size, From: r.sampler.now()}
		if err := errors.Join(r.join(ctx, size), r.askAbove(ctx, size, "drain")); err != nil {
			return err
		}
		status, err := r.await(ctx, func(s *peer.VegaStatus) error { return s.Settled(size) })
		if err != nil {
			return fmt.Errorf("with %d nodes: %w", size, err)
		}
		step.describe(&status, r.sampler.now())
		r.result.Steps = append(r.result.Steps, step)
		r.o.Log("%d nodes, %d partitions after %.0f s", size, step.Partitions, step.To-step.From)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(rest):
		}
	}
	return nil
}

// join starts nodes until there are size of them, and waits until they answer.
func (r *run) join(ctx context.Context, size int) error {
	for len(r.cluster.Nodes) < size {
		if err := r.kind.Join(r.cluster, r.o.Dir); err != nil {
			return err
		}
	}
	return r.cluster.WaitReady(ctx)
}

// askAbove sends a request about each node except for the first size ones.
func (r *run) askAbove(ctx context.Context, size int, op string) error {
	addrs := r.cluster.Addrs()
	status, err := peer.AskVega(ctx, addrs[0])
	if err != nil {
		return err
	}
	for _, n := range status.Nodes {
		if slices.Contains(addrs[size:], n.Addr) {
			if _, err := peer.Admin(ctx, addrs[:1], fmt.Sprintf(`{"op":%q,"node":%q}`, op, n.ID)); err != nil {
				return fmt.Errorf("%s %s: %w", op, n.Addr, err)
			}
		}
	}
	return nil
}

// await returns the status as soon as wrong has accepted it three times in a row. One time is not enough,
// because the cluster plans its next step only when the last one has ended.
func (r *run) await(ctx context.Context, wrong func(*peer.VegaStatus) error) (status peer.VegaStatus, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepPatience)
	defer cancel()
	for good := 0; good < 3; {
		for _, n := range r.cluster.Nodes {
			if n.Proc.Exited() {
				return status, fmt.Errorf("the node at %s has ended:\n%s", n.Addr, n.Proc.Output())
			}
		}
		select {
		case <-ctx.Done():
			return status, errors.Join(ctx.Err(), err)
		case status = <-r.sampler.statuses:
		}
		good++
		if err = wrong(&status); err != nil {
			good = 0
		}
	}
	return status, nil
}

// removeDrained removes the drained nodes, and waits until they are no members.
func (r *run) removeDrained(ctx context.Context) error {
	if err := r.askAbove(ctx, lastNodes, "remove"); err != nil {
		return err
	}
	first := r.cluster.Nodes[0]
	ctx, cancel := context.WithTimeout(ctx, stepPatience)
	defer cancel()
	return first.Proc.Wait(ctx, time.Second, func() error {
		status, err := peer.AskVega(ctx, first.Addr)
		if err == nil && len(status.Nodes) != lastNodes {
			err = fmt.Errorf("%d members are left", len(status.Nodes))
		}
		return err
	})
}

// countFilled reads all filled keys, and returns how many exist.
func countFilled(ctx context.Context, db *load.Vega, keys uint64) (found uint64, err error) {
	const batch = 1000
	for from := uint64(0); from < keys; from += batch {
		var names []string
		for i := from; i < min(from+batch, keys); i++ {
			names = append(names, load.Key(i))
		}
		results, err := db.Client().GetBatch(ctx, names)
		if err != nil {
			return found, err
		}
		for i := range results {
			if results[i].Err() == nil {
				found++
			}
		}
	}
	return found, nil
}
