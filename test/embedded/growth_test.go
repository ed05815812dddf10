//go:build integration || long

package embedded

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests how a cluster grows. It starts with one partition, and splits partitions
// automatically once it has more nodes than replicas. Before a split, the nodes observe requests
// for a while, and do not split a partition if too many requests would then span both halves.
//
// A partition is a range of hash slots that one Raft group replicates, and a split divides it in
// two. Requests that span partitions are more expensive, which is why a split is not always
// worthwhile. bubble.Test runs a test on a simulated clock and network. dialRESP3 connects and runs
// any setup commands that follow the address. c.WantWords(reply, command) sends a command and
// checks its reply, flattened into space-separated words.

// growing is a cluster that chooses its number of partitions automatically, which is the default.
type growing struct {
	*testing.T
	*vegadb.DevCluster
	db *client.Client
}

// startGrowing starts a cluster whose nodes observe requests for the given period when deciding
// whether to split a partition.
func startGrowing(t *testing.T, nodes int, period time.Duration) *growing {
	cluster := vegadbtest.StartCluster(t, nodes, func(c *vegadb.Config) {
		c.Partitions = 0
		c.Replicas = 2
		c.Machine = &node.Machine{Network: bubble.Network(t), Adjust: func(o *node.Options) {
			o.Cluster.SplitPeriod = period
			o.Cluster.RequestCost = 25 * time.Millisecond
		}}
	})
	db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
	return &growing{t, cluster, db}
}

func (g *growing) admin(request string) (reply []byte) {
	g.Helper()
	suite.EventuallySucceeds(g.T, func() (err error) {
		reply, err = g.db.Admin(g.Context(), []byte(request))
		return err
	})
	return reply
}

func (g *growing) status() (st wire.ClusterStatus) {
	g.Helper()
	if err := json.Unmarshal(g.admin(`{"op":"status"}`), &st); err != nil {
		g.Fatal(err)
	}
	return st
}

func (g *growing) addNode() {
	g.Helper()
	if _, err := g.Add(); err != nil {
		g.Fatal(err)
	}
}

func (g *growing) settle() {
	g.Helper()
	if err := g.WaitSettled(g.Context()); err != nil {
		g.Fatal(err)
	}
}

// After a third node joins a cluster with two replicas, each node must hold two thirds of the keys,
// within 25%.
func TestGrowth_MoreNodesThanReplicasShareTheKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const keys = 800
		g := startGrowing(t, 2, 100*time.Millisecond)
		batch := new(client.Batch)
		// One node ends up with two of the four partitions, which is exactly 25% below the mean. Which
		// two depends on the random node IDs, so each quarter of the slots gets the same number of keys.
		var perQuarter [4]int
		for i := 0; batch.Len() < keys; i++ {
			key := fmt.Sprint("key-", i)
			if quarter := ring.Slot([]byte(key)) / (ring.Slots / 4); perQuarter[quarter] < keys/4 {
				perQuarter[quarter]++
				batch.Put(key, nil)
			}
		}
		if _, err := g.db.Batch(t.Context(), batch); err != nil {
			t.Fatal(err)
		}
		if st := g.status(); len(st.Partitions) != 1 || !st.Splits.Auto {
			t.Fatalf("with as many nodes as replicas: %d partitions and %+v, want 1 partition and automatic splits",
				len(st.Partitions), st.Splits)
		}
		g.addNode()
		g.settle()
		suite.EventuallySucceeds(t, func() error {
			st := g.status()
			total := int64(0)
			for _, n := range st.Nodes {
				// The even share is 2*keys/3. Allow between 3/4 and 5/4 of it.
				if total += n.Keys; n.Leads == 0 || n.Keys < 2*keys/3*3/4 || n.Keys > 2*keys/3*5/4 {
					return fmt.Errorf("a node leads %d partitions and holds %d keys, want an even share",
						n.Leads, n.Keys)
				}
			}
			if len(st.Partitions) != 4 || total != 2*keys {
				return fmt.Errorf("%d partitions hold %d copies of keys, want 4 and 1600", len(st.Partitions), total)
			}
			return nil
		})
	})
}

// On two nodes that both store everything, a busy partition is split only if different nodes will lead
// the halves, and only for a load that the halves can share. The keys a and b are in different halves of the slot range.
func TestGrowth_BusyPartitionIsSplitOnlyIfTheLoadGains(t *testing.T) {
	t.Parallel()
	const script = `EVAL "return redis.call('INCR', KEYS[1])" 1 `
	for _, tc := range []struct {
		name, leaders string
		pipelines     [][]string
		obstacle      string // empty if the partition must be split
	}{
		{"separate scripts", "spread", [][]string{{script + "a"}, {script + "b"}}, ""},
		{"one leader", "auto", [][]string{{script + "a"}, {script + "b"}}, "one-leader"},
		{"one tag", "spread", [][]string{{script + "{a}1", script + "{a}2"}}, "one-half"},
		{"pipelined scripts", "spread", [][]string{{script + "a", script + "b", script + "a", script + "b"}}, "requests-cross"},
		{"ordered pushes", "spread", [][]string{{"SET a 1", "SET a 1", "SET a 1", "LPUSH {b}q 1"}}, "requests-cross"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := startGrowing(t, 2, 100*time.Millisecond)
				g.admin(`{"op":"settings","key":"leaders","value":"` + tc.leaders + `"}`)
				c := dialRESP3(t, g.Nodes()[0].Addr())
				// A shortened minute lasts 600 ms, so this is long enough for a split.
				for end := time.Now().Add(1500 * time.Millisecond); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
					for _, pipeline := range tc.pipelines {
						c.SendAll(pipeline...)
						for range pipeline {
							c.Receive()
						}
					}
				}
				st := g.status()
				if split := len(st.Partitions) > 1; split != (tc.obstacle == "") {
					t.Fatalf("got %d partitions and %+v, want the obstacle %q", len(st.Partitions), st.Splits, tc.obstacle)
				}
				want := []wire.SplitVerdict{{Reason: "load", Obstacle: tc.obstacle}}
				if tc.obstacle != "" && !slices.Equal(st.Splits.Verdicts, want) {
					t.Errorf("splits = %+v, want the verdicts %+v", st.Splits, want)
				}
			})
		})
	}
}

// The keys a and b are in different halves of the slot range, so a split would separate them.
func TestGrowth_PartitionIsNotSplitIfRequestsWouldCrossTheSplit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// With such a long period, every request stays counted and the observation never finishes.
		g := startGrowing(t, 2, time.Hour)
		dialRESP3(t, g.Nodes()[0].Addr(), "SET a 1")
		g.addNode()
		c := dialRESP3(t, g.Nodes()[2].Addr())
		// Each kind of request is sent often enough to outweigh the earlier ones and determine the
		// verdict.
		for _, kind := range []struct {
			lines   []string
			times   int
			crosses bool
		}{
			// Each row gives a request, how often to send it per attempt, and whether it spans both
			// halves.
			{[]string{"MGET a b"}, 2, true},
			// The proxy forwards these commands in a single request.
			{[]string{"SET a 1", "SET b 1", "INCR a", "INCR b"}, 1, false},
			{[]string{"MULTI", "SET a 1", "SET b 1", "EXEC"}, 3, true},
			{[]string{`EVAL "return redis.call('INCR', KEYS[1])" 1 a`}, 6, false},
			{[]string{`EVAL "return redis.call('INCR', KEYS[1]) + redis.call('INCR', 'b')" 1 a`}, 6, true},
		} {
			suite.EventuallySucceeds(t, func() error {
				for range kind.times {
					c.SendAll(kind.lines...)
					for range kind.lines {
						c.Receive()
					}
				}
				// Crossed lists the partitions that are not being split because of such requests.
				if st := g.status(); slices.Contains(st.Splits.Crossed, 0) != kind.crosses || len(st.Partitions) != 1 {
					return fmt.Errorf("after %q: splits = %+v, with %d partitions",
						kind.lines, st.Splits, len(st.Partitions))
				}
				return nil
			})
		}
	})
}

// One connection keeps sending commands while the cluster gains two nodes, splits its partition,
// and drains the node that the client is connected to. Package test/programs runs the same scenario
// with popular client libraries.
func TestGrowth_ConnectionSurvivesNewNodesASplitAndADrain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGrowing(t, 1, time.Hour)
		first := g.status().Nodes[0].ID
		c := dialRESP3(t, g.Addrs()[0], "SELECT 3")
		rounds := 0
		// countUntil increments a and b, and checks their values, until the cluster's status
		// satisfies done.
		countUntil := func(done func(wire.ClusterStatus) bool) {
			suite.Eventually(t, "the cluster change has completed", func() bool {
				finished := done(g.status())
				rounds++
				c.WantWords(fmt.Sprint(rounds), "INCR a")
				c.WantWords(fmt.Sprint(2*rounds), `EVAL "return redis.call('GET', 'a') + redis.call('INCR', 'b')" 0`)
				return finished
			})
		}
		for nodes := 2; nodes <= 3; nodes++ {
			g.addNode()
			countUntil(func(st wire.ClusterStatus) bool { return len(st.Nodes) == nodes && status.Converged(&st) == nil })
		}
		g.admin(`{"op":"split","partition":0,"force":true}`)
		countUntil(func(st wire.ClusterStatus) bool { return len(st.Partitions) == 2 })
		g.admin(`{"op":"drain","node":"` + first + `"}`)
		countUntil(func(st wire.ClusterStatus) bool {
			return slices.ContainsFunc(st.Nodes, func(n wire.NodeStatus) bool { return n.ID == first && n.Replicas == 0 })
		})
	})
}
