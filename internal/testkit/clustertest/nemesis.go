//go:build unix

package clustertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// A Fault is a temporary failure that a Nemesis can inject into a cluster.
type Fault struct {
	Name string
	// For is the average duration of the fault. Each injection scales it by a random factor between
	// 0.5 and 1.5.
	For time.Duration
	// Inject starts the fault and returns the function that heals it, or nil if there is nothing to
	// heal. It must use rng for all random choices.
	Inject func(ctx context.Context, c *Cluster, rng *rand.Rand) (heal Heal, err error)
}

// A Heal undoes a fault.
type Heal = func(context.Context) error

// A Nemesis injects randomly chosen faults into a cluster, one at a time. It repeatedly waits,
// injects a fault, lets the fault last for a while, and heals it.
type Nemesis struct {
	Seed   uint64 // seed for all random choices; the test should print it
	Faults []Fault
	Pause  time.Duration // average time between two faults; default 500 ms
	Count  int           // number of faults to inject; zero means no limit
}

// healTimeout limits how long healing a fault may take, for example restarting a node.
const healTimeout = 120 * time.Second

// Run injects faults until ctx is done or Count is reached, and returns the number of faults
// injected. It always heals the last fault, even if ctx is done.
func (n Nemesis) Run(ctx context.Context, c *Cluster) (injected int, err error) {
	if len(n.Faults) == 0 {
		return 0, nil
	}
	// The second half of the seed is an arbitrary constant.
	rng := rand.New(rand.NewPCG(n.Seed, 0xfa17))
	interval := cmp.Or(n.Pause, 500*time.Millisecond)
	for n.Count == 0 || injected < n.Count {
		if !timeutil.Sleep(ctx, jitter(rng, interval)) {
			return injected, nil
		}
		if err := n.injectOnce(ctx, c, n.Faults[rng.IntN(len(n.Faults))], rng); err != nil {
			return injected, err
		}
		injected++
	}
	return injected, nil
}

// injectOnce injects f, waits for its duration, and heals it. It heals the fault even if the
// injection failed or ctx is done.
func (n Nemesis) injectOnce(ctx context.Context, c *Cluster, f Fault, rng *rand.Rand) error {
	c.Event("%s", f.Name)
	heal, err := f.Inject(ctx, c, rng)
	if err != nil && ctx.Err() != nil {
		err = nil // the injection was merely interrupted
	}
	if err == nil {
		timeutil.Sleep(ctx, jitter(rng, f.For))
	}
	if heal != nil {
		healCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), healTimeout)
		defer cancel()
		err = errors.Join(err, heal(healCtx))
	}
	c.Event("%s healed", f.Name)
	if err != nil {
		return fmt.Errorf("%s: %w", f.Name, err)
	}
	return nil
}

// jitter returns a random duration between 0.5*d and 1.5*d.
func jitter(rng *rand.Rand, d time.Duration) time.Duration {
	return d/2 + time.Duration(rng.Int64N(int64(d)+1))
}

// A Pick chooses the node that a fault affects.
type Pick func(ctx context.Context, c *Cluster, rng *rand.Rand) (*Node, error)

// AnyNode is a Pick that chooses a random running node. It skips nodes that have never been ready,
// because the test is still waiting for them to start.
func AnyNode(_ context.Context, c *Cluster, rng *rand.Rand) (*Node, error) {
	running := slices.DeleteFunc(c.running(), func(n *Node) bool { return !n.wasReady.Load() })
	if len(running) == 0 {
		return nil, errors.New("no node is running")
	}
	return running[rng.IntN(len(running))], nil
}

func (c *Cluster) running() []*Node {
	return slices.DeleteFunc(c.Nodes(), func(n *Node) bool { return !n.Running() })
}

// Kill returns a fault that kills a node with SIGKILL and later restarts it.
func Kill(pick Pick, downtime time.Duration) Fault {
	return onNode("kill -9", pick, downtime, func(n *Node) (Heal, error) {
		n.Kill()
		return n.Start, nil
	})
}

// Terminate returns a fault that shuts a node down gracefully and later restarts it.
func Terminate(pick Pick, downtime time.Duration) Fault {
	return onNode("stop", pick, downtime, func(n *Node) (Heal, error) {
		// Use a separate context, so that the end of the test does not interrupt the shutdown.
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		return n.Start, n.Terminate(ctx)
	})
}

// Pause returns a fault that suspends a node with SIGSTOP, simulating a long runtime pause or CPU
// starvation.
func Pause(pick Pick, duration time.Duration) Fault { return onNode("pause", pick, duration, pause) }

// Stutter returns a fault that suspends and resumes a node once per interval, for the given total
// duration. It simulates a slow disk or a busy machine.
func Stutter(pick Pick, duration, interval time.Duration) Fault {
	return repeatedFault("stutter", pick, duration, interval, pause)
}

// pause suspends n immediately and returns the Heal that resumes it.
func pause(n *Node) (Heal, error) { return asHeal(n.Resume), n.Pause() }

// FullDisk returns a fault that fills a node's disk. It requires Options.DiskBytes.
func FullDisk(pick Pick, duration time.Duration) Fault {
	return onNode("full disk", pick, duration, func(n *Node) (Heal, error) { return asHeal(n.FreeDisk), n.FillDisk() })
}

// StalledDisk returns a fault that blocks all writes and fsyncs on a node. It requires
// Options.DiskBytes.
func StalledDisk(pick Pick, duration time.Duration) Fault {
	return onNode("stalled disk", pick, duration, func(n *Node) (Heal, error) {
		// The limit is only a safety net, so it is well above the fault's longest duration of
		// 1.5*duration.
		return asHeal(n.ThawDisk), n.FreezeDisk(2*duration + healTimeout)
	})
}

// StutteringDisk returns a fault that stalls and releases a node's disk once per interval, for the
// given total duration. It requires Options.DiskBytes.
func StutteringDisk(pick Pick, duration, interval time.Duration) Fault {
	return repeatedFault("stuttering disk", pick, duration, interval, func(n *Node) (Heal, error) {
		return asHeal(n.ThawDisk), n.FreezeDisk(interval + healTimeout)
	})
}

// asHeal adapts a function that does not take a context to a Heal.
func asHeal(undo func() error) Heal { return func(context.Context) error { return undo() } }

// nodeFault returns a fault that applies inject to the node chosen by pick.
func nodeFault(
	name string, pick Pick, duration time.Duration, inject func(context.Context, *Node, *rand.Rand) (Heal, error),
) Fault {
	return Fault{
		Name: name,
		For:  duration,
		Inject: func(ctx context.Context, c *Cluster, rng *rand.Rand) (Heal, error) {
			n, err := pick(ctx, c, rng)
			if err != nil {
				return nil, err
			}
			c.Event("%s: %s", name, n)
			return inject(ctx, n, rng)
		},
	}
}

// repeatedFault returns a fault that is injected and healed over and over for the given duration.
// The faulty and healthy phases each last for interval.
func repeatedFault(name string, pick Pick, duration, interval time.Duration, inject func(*Node) (Heal, error)) Fault {
	// The function below does its own waiting and healing, so the Fault has no duration and no
	// Heal.
	return nodeFault(name, pick, 0, func(ctx context.Context, n *Node, _ *rand.Rand) (Heal, error) {
		ctx, cancel := context.WithTimeout(ctx, duration)
		defer cancel()
		for ctx.Err() == nil {
			heal, err := inject(n)
			timeutil.Sleep(ctx, interval)
			if err := errors.Join(err, heal(ctx)); err != nil {
				return nil, err
			}
			timeutil.Sleep(ctx, interval)
		}
		return nil, nil
	})
}

// onNode is like nodeFault, for faults that need neither a context nor random numbers.
func onNode(name string, pick Pick, duration time.Duration, inject func(*Node) (Heal, error)) Fault {
	return nodeFault(name, pick, duration, func(_ context.Context, n *Node, _ *rand.Rand) (Heal, error) {
		return inject(n)
	})
}
