//go:build unix && long

package faults

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file tests the "leaders" setting, which controls where partition leaders are placed.
// "spread" distributes them over the nodes, "together" moves them to the coordinator (the leader of
// partition 0, which commits cross-partition writes), and "auto" chooses according to the workload.
//
// A partition is a shard of the keys with its own Raft group. Spreading the leaders balances the
// load, whereas keeping them together saves network round trips for writes that span partitions.

func setLeaders(t *testing.T, c *clustertest.Cluster, value string) error {
	t.Helper()
	request := wire.AdminRequest{Op: wire.AdminSettings, Key: "leaders", Value: value}
	return c.Command(waitCtx(t), request, new(wire.AdminSettingsReply))
}

// awaitStatus polls the cluster status until check returns nil.
func awaitStatus(t *testing.T, c *clustertest.Cluster, check func(*wire.ClusterStatus) error) {
	t.Helper()
	ctx := waitCtx(t)
	err := clustertest.Poll(ctx, func() error {
		s, err := c.Status(ctx)
		if err != nil {
			return err
		}
		return check(&s)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// ledBy returns a check that passes if every partition has a leader and the leaders are on exactly
// the given number of nodes.
func ledBy(nodes int) func(*wire.ClusterStatus) error {
	return func(s *wire.ClusterStatus) error {
		var leads []int
		sum := 0
		for _, n := range s.Nodes {
			if n.Leads > 0 {
				leads = append(leads, n.Leads)
				sum += n.Leads
			}
		}
		if len(leads) != nodes || sum != len(s.Partitions) {
			return fmt.Errorf("partitions led per node = %v, want all leaders on %d nodes", leads, nodes)
		}
		return nil
	}
}

// crossPartitionScript increments two keys that are in different partitions.
const crossPartitionScript = "EVAL \"redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])\" 2 @:a @:b"

// The leaders must gather on one node again after the coordinator is killed, restarted or drained.
func TestLeaders_TogetherFollowTheCoordinator(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Options{Nodes: 3})
	if err := setLeaders(t, c, "together"); err != nil {
		t.Fatal(err)
	}
	awaitStatus(t, c, ledBy(1))
	coordinator := func() *clustertest.Node {
		n, err := c.Leader(waitCtx(t), 0)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	first := coordinator()
	first.Kill()
	awaitStatus(t, c, ledBy(1))
	if err := first.Start(waitCtx(t)); err != nil {
		t.Fatal(err)
	}
	if err := c.WaitSettled(waitCtx(t)); err != nil {
		t.Fatal(err)
	}
	awaitStatus(t, c, ledBy(1))

	drained := coordinator()
	if err := c.Drain(waitCtx(t), drained); err != nil {
		t.Fatal(err)
	}
	awaitStatus(t, c, ledBy(1))
	if err := setLeaders(t, c, "spread"); err != nil {
		t.Fatal(err)
	}
	// The drained node must lead nothing, which leaves two nodes.
	awaitStatus(t, c, ledBy(2))
	if coordinator() == drained {
		t.Errorf("%s is still the coordinator after being drained", drained)
	}
}

// This test takes a minute, because leaders=auto waits that long before it moves leaders.
func TestLeaders_AutoColocateWhileWritesCross(t *testing.T) {
	t.Parallel()
	// Use four nodes, because a three-node cluster keeps its leaders together in any case.
	c := clustertest.Start(t, clustertest.Options{Nodes: 4})
	// countUp runs the script in a loop through a router (a proxy) until stop is called, with "@"
	// replaced by k.name. The leaders start out spread over all four nodes, and this load must
	// bring them together.
	k := redisCounter(t, startRouter(t, c).Addr(), 0, crossPartitionScript, false)
	if c.PartitionOf(k.name+":a") == c.PartitionOf(k.name+":b") {
		t.Fatal("both keys are in the same partition, but the test needs different ones")
	}
	stop := countUp(t, []*counter{k})
	defer stop()
	awaitStatus(t, c, ledBy(4))
	awaitStatus(t, c, func(s *wire.ClusterStatus) error {
		// The status must also name the script as the cause, along with a pattern of hash tags that
		// would put its keys in one partition.
		got := s.Transactions
		if !got.LeadersTogether || got.Recent.Across == 0 || got.Recent.Locks == 0 || len(got.CrossPartition) != 1 ||
			!strings.HasPrefix(got.CrossPartition[0].Request, "script ") ||
			!slices.Equal(got.CrossPartition[0].Tagged, []string{"{*}:*"}) {
			return fmt.Errorf("transaction status = %+v, want leaders together and the script reported as "+
				"cross-partition", got)
		}
		return nil
	})
}
