//go:build unix

package clustertest

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// This file defines faults that partition the network between the nodes. (They are unrelated to
// partitions of the key space.) They require a Proxied or Namespaces network, and never affect
// clients. Where a function has a pick argument, it selects the affected node each time the fault
// is injected.

// block blocks traffic from each sender to each receiver, and also in the opposite direction if
// bothWays is true. The returned function unblocks it.
func (c *Cluster) block(senders, receivers []*Node, bothWays bool) (Heal, error) {
	forEachPair := func(change func(from, to int) error) (err error) {
		for _, from := range senders {
			for _, to := range receivers {
				err = errors.Join(err, change(from.Number, to.Number))
				if bothWays {
					err = errors.Join(err, change(to.Number, from.Number))
				}
			}
		}
		return err
	}
	// Block the pairs now, and return a Heal that unblocks the same pairs.
	return func(context.Context) error { return forEachPair(c.Network.Unblock) }, forEachPair(c.Network.Block)
}

// except returns all nodes except n, running or not.
func (c *Cluster) except(n *Node) []*Node {
	return slices.DeleteFunc(c.Nodes(), func(other *Node) bool { return other == n })
}

// isolate blocks all traffic between n and the other nodes.
func (n *Node) isolate() (Heal, error) { return n.cluster.block([]*Node{n}, n.cluster.except(n), true) }

// Isolate returns a fault that blocks all traffic between a node and its peers.
func Isolate(pick Pick, duration time.Duration) Fault {
	return onNode("isolate", pick, duration, (*Node).isolate)
}

// Deafen returns a fault that blocks traffic from a node's peers, while the node can still send.
func Deafen(pick Pick, duration time.Duration) Fault {
	return onNode("deafen", pick, duration, func(n *Node) (Heal, error) {
		return n.cluster.block(n.cluster.except(n), []*Node{n}, false)
	})
}

// Mute returns a fault that blocks traffic to a node's peers, while the node can still receive.
func Mute(pick Pick, duration time.Duration) Fault {
	return onNode("mute", pick, duration, func(n *Node) (Heal, error) {
		return n.cluster.block([]*Node{n}, n.cluster.except(n), false)
	})
}

// Triangle returns a fault that blocks traffic between a node and one random peer. Both can still
// reach all other nodes.
func Triangle(pick Pick, duration time.Duration) Fault {
	return nodeFault("partial network partition",
		pick, duration, func(_ context.Context, n *Node, rng *rand.Rand) (Heal, error) {
			others := n.cluster.except(n)
			return n.cluster.block([]*Node{n}, []*Node{others[rng.IntN(len(others))]}, true)
		})
}

// Split returns a fault that partitions the network into two random halves. If the number of nodes
// is odd, one half has a majority.
func Split(duration time.Duration) Fault {
	return Fault{
		Name: "split",
		For:  duration,
		Inject: func(_ context.Context, c *Cluster, rng *rand.Rand) (Heal, error) {
			nodes := c.Nodes()
			rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
			minority := nodes[:len(nodes)/2]
			majority := nodes[len(nodes)/2:]
			c.Event("split: %v from %v", minority, majority)
			return c.block(minority, majority, true)
		},
	}
}

// Flap returns a fault that alternately isolates and reconnects a node, switching once per
// interval, for the given total duration.
func Flap(pick Pick, duration, interval time.Duration) Fault {
	return repeatedFault("flap", pick, duration, interval, (*Node).isolate)
}

// Lossy returns a fault that, for the given duration, repeatedly resets connections between random
// nodes and delays their traffic by random amounts of up to delay. It requires a Proxied network.
func Lossy(duration, delay time.Duration) Fault {
	return Fault{
		Name: "lossy network",
		Inject: func(ctx context.Context, c *Cluster, rng *rand.Rand) (Heal, error) {
			nodes := c.Nodes()
			ctx, cancel := context.WithTimeout(ctx, duration)
			defer cancel()
			for ctx.Err() == nil {
				from := nodes[rng.IntN(len(nodes))]
				to := c.except(from)[rng.IntN(len(nodes)-1)]
				c.Link(from, to).Slow(time.Duration(rng.Int64N(int64(delay)+1)), 0)
				c.Link(to, from).Reset()
				timeutil.Sleep(ctx, jitter(rng, delay))
			}
			for _, l := range c.links() {
				l.Slow(0, 0)
			}
			return nil, nil
		},
	}
}

// links returns the links between all pairs of nodes, in both directions.
func (c *Cluster) links() (all []*Link) {
	for _, from := range c.Nodes() {
		for _, to := range c.except(from) {
			all = append(all, c.Link(from, to))
		}
	}
	return all
}
