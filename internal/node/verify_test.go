//go:build integration || long

package node

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/healthtest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests the verifier, which checks that the replicas of each partition hold the same
// data. In each round, the leader appends a checksum marker to the log, every replica hashes its
// table at that marker, and the results are stored in the meta group.
//
// All replicas hash at the same log index, so a different hash means different data.
//
// startPeers(t, n, policy) starts n in-process nodes with in-memory disks and the given fsync
// policy, and awaitConverged(r) waits until the cluster has settled with r replicas per partition.
// bubble runs a test with a simulated clock and network, so sleeps take no real time. powerOff(i)
// simulates a power failure on node i, which loses its unsynced writes, and start(i) restarts the
// node. lookUp reads a key directly from one replica's table.

// administer executes an admin request on node 0 and returns the reply.
func (c *testCluster) administer(r wire.AdminRequest) []byte {
	c.t.Helper()
	reply, err := c.nodes[0].Admin(c.t.Context(), r.Append(nil))
	if err != nil {
		c.t.Fatalf("Admin(%s) failed: %v", r.Op, err)
	}
	return reply
}

// verify runs one round of the consistency check and returns the cluster status, which includes the
// results.
func (c *testCluster) verify() *wire.ClusterStatus {
	c.t.Helper()
	var started wire.AdminVerifyReply
	if err := json.Unmarshal(c.administer(wire.AdminRequest{Op: wire.AdminVerify}), &started); err != nil {
		c.t.Fatal(err)
	}
	return c.awaitRound(started.Round)
}

// awaitRound waits until all running nodes have the results of the given round, and returns the
// cluster status.
func (c *testCluster) awaitRound(round uint64) *wire.ClusterStatus {
	c.t.Helper()
	pending := func(pl meta.Placement) bool { return pl.Verification.Round < round }
	suite.Eventually(c.t, fmt.Sprintf("all nodes have the results of round %d", round), func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *Node) bool {
			return n != nil && slices.ContainsFunc(n.meta.View().Placements, pending)
		})
	})
	return c.nodes[0].status.ClusterStatus(c.t.Context())
}

// wantAllEqual checks that every partition in st has three verified replicas with equal hashes.
func (c *testCluster) wantAllEqual(st *wire.ClusterStatus) {
	c.t.Helper()
	for _, p := range st.Partitions {
		if v := p.Verification; len(v.Checked) != 3 || len(v.Differing) > 0 {
			c.t.Errorf("partition %d: Verification = %+v, want three equal replicas", p.Number, v)
		}
	}
}

// corrupt changes a value directly in one node's table, bypassing the log.
func corrupt(n *Node, key, value string) {
	table := n.set.Partition([]byte(key)).Table
	h := table.Hash([]byte(key))
	s := table.Stripe(h)
	s.Lock()
	defer s.Unlock()
	var e store.Entry
	s.Find(h, []byte(key), &e)
	s.Put(h, []byte(key), []byte(value), store.Meta{Version: e.Version})
}

// wantProblem checks that every running node reports a problem containing text, both in the output
// of "cluster status --check" and in the metric that alerts use.
func (c *testCluster) wantProblem(text string) {
	c.t.Helper()
	for i, n := range c.nodes {
		if n == nil {
			continue
		}
		health := status.Evaluate(n.status.ClusterStatus(c.t.Context()))
		if health.Passes() || !strings.Contains(health.Line(), text) {
			c.t.Errorf("node %d reports %q, want a failure containing %q", i, health.Line(), text)
		}
		if got := n.status.Stats().Cluster.Partitions.Differing; got != 1 {
			c.t.Errorf("node %d: Partitions.Differing = %d, want 1", i, got)
		}
	}
}

func TestVerify_ChangedReplicaIsReportedUntilItIsReplaced(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"follower", "leader"} {
		t.Run(role, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startPeers(t, 3, wal.Always)
				c.awaitConverged(3)
				c.put("key", "right")
				c.wantAllEqual(c.verify())

				number := c.partitionOf("key")
				bad := slices.Index(c.nodes, c.leader(number))
				if role == "follower" {
					bad = (bad + 1) % 3
				}
				// Change one replica, and write a snapshot so that the wrong value survives a
				// restart. The next round must name that node.
				corrupt(c.nodes[bad], "key", "wrong")
				snapshotNow(t, c.nodes[bad])
				c.verify()
				problem := fmt.Sprintf("partition %d has different data on %s than",
					number, c.nodes[0].meta.NameOf(c.ids[bad]))
				c.wantProblem(problem)
				c.awaitConverged(3)
				suite.Eventually(t, "the divergent replica neither leads nor serves reads", func() bool {
					reader, p := c.nodes[bad].set.Reader, c.nodes[bad].set.Partitions()[number]
					return c.leader(number) != c.nodes[bad] && !reader.Follows(p)
				})

				for i := range c.nodes {
					c.powerOff(i)
				}
				for i := range c.nodes {
					c.start(i)
				}
				c.awaitConverged(3)
				c.wantProblem(problem)
				// The report has survived a restart of the whole cluster, and nothing may have been
				// repaired automatically.
				if got := lookUp(c.nodes[bad].set.Partitions()[number], "key"); got != "wrong" {
					t.Fatalf("the divergent replica has the value %q, want it unchanged until a "+
						"repair is requested", got)
				}

				// Replace the divergent replica. The cluster must verify its successor and become
				// healthy again.
				before := c.nodes[0].meta.View().Placements[number].Verification.Index
				healthtest.Incident(t, health.ReplicasDiffer, problem, c.findings(0), func() {
					c.administer(wire.AdminRequest{Op: wire.AdminReplace, Partition: &number, Node: c.ids[bad].String()})
				})
				suite.Eventually(t, "the new replica is verified automatically", func() bool {
					return c.nodes[0].meta.View().Placements[number].Verification.Index > before
				})
				c.awaitConverged(3)
				st := c.nodes[0].status.ClusterStatus(t.Context())
				c.wantAllEqual(st)
				if health := status.Evaluate(st); !health.Passes() {
					t.Errorf("after the repair, health = %q, want it to pass", health.Line())
				}
				c.awaitReplicated(map[string]string{"key": "right"})
			})
		})
	}
}

func TestVerify_SilentReplicaIsNeitherEqualNorDifferent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		c.put("key", "right")
		c.verify() // ensures that all replicas have the key
		c.powerOff(2)
		for _, p := range c.verify().Partitions {
			v := p.Verification
			if len(v.Checked) != 2 || len(v.Differing) > 0 || v.Unchecked[0].Node != c.ids[2].String() {
				t.Errorf("partition %d: Verification = %+v, want two equal hashes and node 2 unchecked", p.Number, v)
			}
		}

		// With only two hashes, the verifier can detect a difference but cannot tell which replica
		// is wrong.
		corrupt(c.nodes[1], "key", "wrong")
		c.verify()
		c.wantProblem("no majority agrees")

		// The skipped replica is checked when its node returns, and breaks the tie.
		c.start(2)
		// The verifier's longest retry delay is five minutes.
		time.Sleep(6 * time.Minute)
		c.wantProblem("different data on " + c.nodes[0].meta.NameOf(c.ids[1]))

		c.put("key", "overwritten")
		c.wantAllEqual(c.verify())
	})
}

func TestVerify_ReplicasFromTheLogASnapshotAndARestartAreEqual(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 1, wal.Always)
		for i := range 20 {
			// Node 0 applies these writes from its log. The nodes that join later receive them in a
			// snapshot.
			c.put(fmt.Sprint("key-", i), "value")
		}
		first := c.nodes[0]
		// One key expires almost immediately and the other in an hour. Expiry must not make the
		// hashes differ.
		for _, lifetime := range []int64{100, 3_600_000} {
			key := fmt.Sprint("expires-", lifetime)
			entry := command.AppendPut(command.Begin(nil), []byte(key), nil,
				command.PutOp{ExpireAt: first.Now() + lifetime})
			if _, err := first.set.Writer.Submit(first.set.Partition([]byte(key)), first.Now(),
				entry, nil); err != nil {
				t.Fatal(err)
			}
		}
		c.add(wal.Always)
		c.add(wal.Always)
		c.awaitConverged(3)
		c.powerOff(2)
		c.start(2)
		c.awaitConverged(3)
		c.administer(wire.AdminRequest{Op: wire.AdminSplit, Partition: new(0)})
		// The cluster started with four partitions.
		suite.Eventually(t, "the split is complete", func() bool { return first.meta.View().Slots().Len() == 5 })
		c.awaitConverged(3)
		c.wantAllEqual(c.verify())
	})
}

func TestVerify_RunsAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &testCluster{t: t, version: clusterversion.Oldest}
		for range 3 {
			c.add(wal.Always)
		}
		c.awaitConverged(3)
		c.put("key", "value")
		for i := range c.nodes {
			c.powerOff(i)
			c.opts[i].Cluster.NewestVersion = clusterversion.Newest
			c.start(i)
			c.awaitConverged(3)
		}
		// No round was requested, so round 1 must have been started by the rolling upgrade.
		c.wantAllEqual(c.awaitRound(1))
	})
}

func TestVerify_ScheduleSurvivesRestartsAndIsQuietInBetween(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		c.administer(wire.AdminRequest{Op: wire.AdminSettings, Key: "verify-interval", Value: "40s"})
		// Restart the cluster every 15 s. If a restart reset the 40 s interval, no round would ever
		// start.
		for restarts := 0; c.nodes[0].meta.View().VerifyRound == 0; restarts++ {
			if restarts == 5 {
				t.Fatal("no round has started after 5 restarts, want the schedule to survive restarts")
			}
			time.Sleep(15 * time.Second)
			for i := range c.nodes {
				c.powerOff(i)
			}
			for i := range c.nodes {
				c.start(i)
			}
			c.awaitConverged(3)
		}
		c.administer(wire.AdminRequest{Op: wire.AdminSettings, Key: "verify-interval", Value: "off"})
		c.wantAllEqual(c.verify())

		indexes := func() (sum uint64) {
			for _, p := range c.nodes[0].set.Present() {
				sum += p.State().Index
			}
			return sum + c.nodes[0].meta.View().Index
		}
		before := indexes()
		time.Sleep(time.Minute)
		if after := indexes(); after != before {
			t.Errorf("the logs of an idle cluster grew by %d entries, want 0", after-before)
		}
	})
}

// A leader change can discard a checksum marker. The node that proposed the marker then times out,
// and the marker must be proposed again.
func TestVerify_LostMarkerIsProposedAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		synctest.Wait()
		var lost atomic.Bool
		for _, n := range c.nodes {
			n.network.HandleCall(peers.CallHash, func(ctx context.Context, body []byte) ([]byte, error) {
				// A request with index 0 asks the leader to append a marker. Make the first such
				// request fail.
				if bytes.Contains(body, []byte(`"index":0`)) && lost.CompareAndSwap(false, true) {
					time.Sleep(4 * time.Second)
					return []byte(`{"skipped":"the marker was lost"}`), nil
				}
				return peers.HandleJSON(n.hasher.Handle)(ctx, body)
			})
		}
		c.wantAllEqual(c.verify())
		if !lost.Load() {
			t.Error("test setup: no marker was lost")
		}
	})
}
