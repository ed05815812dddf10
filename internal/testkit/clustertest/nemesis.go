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

// Fault is a fault of a cluster that lasts for a while.
type Fault struct {
	Name string
	// For is its duration, with a random factor between 0.5 and 1.5.
	For time.Duration
	// Inject starts the fault, and returns the function that ends it. It takes all random choices from rng.
	Inject func(ctx context.Context, c *Cluster, rng *rand.Rand) (heal Heal, err error)
}

// Heal ends a fault.
type Heal = func(context.Context) error

// Nemesis injects faults, one after the other.
type Nemesis struct {
	Seed   uint64 // seed for all random choices; the test should print it
	Faults []Fault
	Pause  time.Duration // average time between two faults; default 500 ms
	Count  int           // number of faults; default 0: until the time is over
}

// healWithin is the time limit for ending a fault, for example for starting a node.
const healWithin = 120 * time.Second

// Run injects faults until ctx ends or Count is reached. It always ends the last fault. It returns the
// number of faults.
func (n Nemesis) Run(ctx context.Context, c *Cluster) (struck int, err error) {
	if len(n.Faults) == 0 {
		return 0, nil
	}
	rng := rand.New(rand.NewPCG(n.Seed, 0xfa17))
	calm := cmp.Or(n.Pause, 500*time.Millisecond)
	for n.Count == 0 || struck < n.Count {
		if !timeutil.Sleep(ctx, around(rng, calm)) {
			return struck, nil
		}
		if err := n.injectOnce(ctx, c, n.Faults[rng.IntN(len(n.Faults))], rng); err != nil {
			return struck, err
		}
		struck++
	}
	return struck, nil
}

func (n Nemesis) injectOnce(ctx context.Context, c *Cluster, f Fault, rng *rand.Rand) error {
	c.Event("%s", f.Name)
	heal, err := f.Inject(ctx, c, rng)
	if err != nil && ctx.Err() != nil {
		err = nil // it was interrupted
	}
	if err == nil {
		timeutil.Sleep(ctx, around(rng, f.For))
	}
	if heal != nil {
		within, cancel := context.WithTimeout(context.WithoutCancel(ctx), healWithin)
		defer cancel()
		err = errors.Join(err, heal(within))
	}
	c.Event("%s is over", f.Name)
	if err != nil {
		return fmt.Errorf("%s: %w", f.Name, err)
	}
	return nil
}

// around returns a random duration between half and one and a half times d.
func around(rng *rand.Rand, d time.Duration) time.Duration {
	return d/2 + time.Duration(rng.Int64N(int64(d)+1))
}

// Pick chooses the node for a fault.
type Pick func(ctx context.Context, c *Cluster, rng *rand.Rand) (*Node, error)

// AnyNode chooses one of the running nodes. It does not choose a node that is starting for the first time,
// because the test is waiting for that node.
func AnyNode(_ context.Context, c *Cluster, rng *rand.Rand) (*Node, error) {
	running := slices.DeleteFunc(c.running(), func(n *Node) bool { return !n.served.Load() })
	if len(running) == 0 {
		return nil, errors.New("no node runs")
	}
	return running[rng.IntN(len(running))], nil
}

func (c *Cluster) running() []*Node {
	return slices.DeleteFunc(c.Nodes(), func(n *Node) bool { return !n.Running() })
}

// Kill kills a node and later starts it again.
func Kill(pick Pick, down time.Duration) Fault {
	return onNode("kill -9", pick, down, func(n *Node) (Heal, error) {
		n.Kill()
		return n.Start, nil
	})
}

// Terminate stops a node cleanly and later starts it again.
func Terminate(pick Pick, down time.Duration) Fault {
	return onNode("stop", pick, down, func(n *Node) (Heal, error) {
		// The end of the test must not interrupt it.
		ctx, cancel := context.WithTimeout(context.Background(), stopWithin)
		defer cancel()
		return n.Start, n.Terminate(ctx)
	})
}

// Pause stops a process (SIGSTOP), to simulate a long pause of the runtime or a starved CPU.
func Pause(pick Pick, during time.Duration) Fault { return onNode("pause", pick, during, pause) }

// Stutter pauses a process repeatedly for short times, to simulate a slow disk or a busy machine.
func Stutter(pick Pick, during, each time.Duration) Fault {
	return repeated("stutter", pick, during, each, pause)
}

func pause(n *Node) (Heal, error) { return healBy(n.Resume), n.Pause() }

// FullDisk fills the disk of a node. It needs Options.DiskBytes.
func FullDisk(pick Pick, full time.Duration) Fault {
	return onNode("full disk", pick, full, func(n *Node) (Heal, error) { return healBy(n.FreeDisk), n.FillDisk() })
}

// StalledDisk makes every write and fsync of a node wait. It needs Options.DiskBytes.
func StalledDisk(pick Pick, stalled time.Duration) Fault {
	return onNode("stalled disk", pick, stalled, func(n *Node) (Heal, error) {
		return healBy(n.ThawDisk), n.FreezeDisk(2*stalled + healWithin)
	})
}

// healBy returns a Heal that needs no context.
func healBy(end func() error) Heal { return func(context.Context) error { return end() } }

// picked returns a fault that hits the node chosen by pick.
func picked(
	name string, pick Pick, during time.Duration, strike func(context.Context, *Node, *rand.Rand) (Heal, error),
) Fault {
	return Fault{
		Name: name,
		For:  during,
		Inject: func(ctx context.Context, c *Cluster, rng *rand.Rand) (Heal, error) {
			n, err := pick(ctx, c, rng)
			if err != nil {
				return nil, err
			}
			c.Event("%s: %s", name, n)
			return strike(ctx, n, rng)
		},
	}
}

// repeated returns a fault that begins and ends again and again. Both phases take the time each.
func repeated(name string, pick Pick, during, each time.Duration, strike func(*Node) (Heal, error)) Fault {
	return picked(name, pick, 0, func(ctx context.Context, n *Node, _ *rand.Rand) (Heal, error) {
		ctx, cancel := context.WithTimeout(ctx, during)
		defer cancel()
		for ctx.Err() == nil {
			heal, err := strike(n)
			timeutil.Sleep(ctx, each)
			if err := errors.Join(err, heal(ctx)); err != nil {
				return nil, err
			}
			timeutil.Sleep(ctx, each)
		}
		return nil, nil
	})
}

// onNode is picked for a fault that needs neither a context nor random numbers.
func onNode(name string, pick Pick, during time.Duration, strike func(*Node) (Heal, error)) Fault {
	return picked(name, pick, during, func(_ context.Context, n *Node, _ *rand.Rand) (Heal, error) { return strike(n) })
}
