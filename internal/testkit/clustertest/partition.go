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

// direction is the data from one node to another.
type direction struct{ from, to *Node }

// cut blocks directions. heal opens them again.
func (c *Cluster) cut(directions []direction) (heal Heal, err error) {
	for _, d := range directions {
		err = errors.Join(err, c.Network.Block(d.from.Number, d.to.Number))
	}
	return func(context.Context) error {
		var err error
		for _, d := range directions {
			err = errors.Join(err, c.Network.Unblock(d.from.Number, d.to.Number))
		}
		return err
	}, err
}

// between returns the directions between a node and others: outgoing, incoming or both.
func between(n *Node, others []*Node, out, in bool) []direction {
	var all []direction
	for _, o := range others {
		if out {
			all = append(all, direction{n, o})
		}
		if in {
			all = append(all, direction{o, n})
		}
	}
	return all
}

// except returns all nodes except n, running or not.
func (c *Cluster) except(n *Node) []*Node {
	return slices.DeleteFunc(c.Nodes(), func(other *Node) bool { return other == n })
}

// cutting returns a fault that blocks the outgoing or incoming data of a node, or both.
func cutting(name string, pick Pick, during time.Duration, out, in bool) Fault {
	return picked(name, pick, during, func(_ context.Context, n *Node, _ *rand.Rand) (Heal, error) {
		return n.cluster.cut(between(n, n.cluster.except(n), out, in))
	})
}

// Isolate cuts all connections between a node and the others.
func Isolate(pick Pick, during time.Duration) Fault {
	return cutting("isolate", pick, during, true, true)
}

// Deafen blocks all data to a node, but not from it.
func Deafen(pick Pick, during time.Duration) Fault {
	return cutting("deafen", pick, during, false, true)
}

// Mute blocks all data from a node, but not to it.
func Mute(pick Pick, during time.Duration) Fault {
	return cutting("mute", pick, during, true, false)
}

// Triangle blocks the data between a node and one other. Both can still reach the rest.
func Triangle(pick Pick, during time.Duration) Fault {
	return picked("partial triangle", pick, during, func(_ context.Context, n *Node, rng *rand.Rand) (Heal, error) {
		others := n.cluster.except(n)
		return n.cluster.cut(between(n, []*Node{others[rng.IntN(len(others))]}, true, true))
	})
}

// Split divides the nodes into two halves. With an odd number of nodes, one half has the majority.
func Split(during time.Duration) Fault {
	return Fault{
		Name: "split",
		For:  during,
		Inject: func(_ context.Context, c *Cluster, rng *rand.Rand) (Heal, error) {
			nodes := c.Nodes()
			rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
			minority := nodes[:len(nodes)/2]
			majority := nodes[len(nodes)/2:]
			c.Event("split: %v from %v", minority, majority)
			var cuts []direction
			for _, n := range minority {
				cuts = append(cuts, between(n, majority, true, true)...)
			}
			return c.cut(cuts)
		},
	}
}

// Flap cuts and restores the connections of a node repeatedly.
func Flap(pick Pick, during, each time.Duration) Fault {
	return repeated("flap", pick, during, each, func(n *Node) (Heal, error) {
		return n.cluster.cut(between(n, n.cluster.except(n), true, true))
	})
}

// Lossy repeatedly closes the connections between nodes, and delays their data by different times. It needs
// proxies.
func Lossy(during, delay time.Duration) Fault {
	return Fault{
		Name: "lossy network",
		Inject: func(ctx context.Context, c *Cluster, rng *rand.Rand) (Heal, error) {
			nodes := c.Nodes()
			pause := func(context.Context) error {
				var err error
				for _, d := range c.directions() {
					err = errors.Join(err, c.Network.Slow(d.from.Number, d.to.Number, 0, 0))
				}
				return err
			}
			ctx, cancel := context.WithTimeout(ctx, during)
			defer cancel()
			for ctx.Err() == nil {
				from := nodes[rng.IntN(len(nodes))]
				to := c.except(from)[rng.IntN(len(nodes)-1)]
				err := errors.Join(
					c.Network.Slow(from.Number, to.Number, time.Duration(rng.Int64N(int64(delay)+1)), 0),
					c.Network.Reset(to.Number, from.Number),
				)
				if err != nil {
					return pause, err
				}
				timeutil.Sleep(ctx, around(rng, delay))
			}
			return pause, nil
		},
	}
}

// directions returns both directions between any two nodes.
func (c *Cluster) directions() (all []direction) {
	for _, n := range c.Nodes() {
		all = append(all, between(n, c.except(n), true, false)...)
	}
	return all
}
