//go:build integration || long

package embedded

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// A read's consistency level determines how a node makes sure that its data is fresh. A
// linearizable read confirms leadership with a quorum, and a lease read skips that round while the
// leader's lease is valid (a lease hit). A session read must see the client's own writes, a bounded
// read may be stale up to a limit, and a local read uses the replica as it is.
//
// Each partition of the keys is a Raft group, and one more group, the meta group, replicates the
// cluster's metadata. bubble.Test runs a test on a simulated clock and network. startDevCluster(t,
// 3) starts three nodes in this process.

// The test reads at every consistency level, and then checks that Node.Facts (the statistics API)
// reflects this activity. It also checks that the first node's INFO describes a healthy cluster,
// but does not look for the reads in INFO.
func TestFacts_ReflectClientActivityInACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startDevCluster(t, 3)
		db := inprocess.Open(t, client.Options{Addresses: c.Addrs()})
		if _, err := db.Put(t.Context(), "k", []byte("v")); err != nil {
			t.Fatal(err)
		}
		// Wait for the write to reach every replica, because a local read on a lagging replica may
		// legitimately miss it.
		for _, node := range c.Nodes() {
			for deadline := time.Now().Add(30 * time.Second); node.Facts().Node.Keys < 1; time.Sleep(10 * time.Millisecond) {
				if time.Now().After(deadline) {
					t.Fatal("a replica did not receive the key within 30s")
				}
			}
		}
		const readsPerLevel = 20
		for range readsPerLevel {
			for _, option := range []client.Option{
				client.WithConsistency(client.Linearizable), client.WithConsistency(client.Lease), client.WithConsistency(client.SessionReads),
				client.WithMaxStaleness(time.Minute), client.WithConsistency(client.LocalReads),
			} {
				if _, err := db.Get(t.Context(), "k", option); err != nil {
					t.Fatal(err)
				}
			}
		}
		var problem string
		for deadline := time.Now().Add(30 * time.Second); ; {
			problem = cmp.Or(statsMismatch(c, readsPerLevel), missingInInfo(redisInfo(t, c.Addrs()[0])))
			if problem == "" || time.Now().After(deadline) {
				break
			}
			time.Sleep(20 * time.Millisecond)
		}
		if problem != "" {
			t.Errorf("the statistics are still wrong after 30s: %s", problem)
		}
	})
}

// missingInInfo describes the first INFO field that does not match a healthy cluster, or returns
// "". The caller must retry, because a partition is briefly leaderless during a leadership
// transfer.
func missingInInfo(info string) string {
	for _, want := range []string{
		// No node has failed, so this node must see three live members, a connection to each of the
		// other two, and a leader for every partition.
		"cluster_nodes:3", "cluster_nodes_down:0", "peers_connected:2", "partitions_without_leader:0",
		// raft_laggards counts the replicas that are catching up, and only has to be present.
		// cluster_detached is the reason why clients should avoid the node, so it must be empty.
		"raft_laggards:", "cluster_detached:\r\n",
	} {
		if !strings.Contains(info, want) {
			return fmt.Sprintf("INFO does not contain %s:\n%s", want, info)
		}
	}
	return ""
}

// statsMismatch describes the first statistic that does not have its expected value after minReads
// reads at each consistency level, or returns "". The caller must retry, because the statistics lag
// slightly.
func statsMismatch(c *vegadb.DevCluster, minReads uint64) string {
	reads := map[string]uint64{}
	hits := uint64(0)
	sessions := int64(0)
	leaders := 0
	rounds := uint64(0)
	for _, node := range c.Nodes() {
		f := node.Facts()
		// Every node must be ready without reporting a problem, and must list all three members and
		// its two peers.
		if !f.State.Ready || f.State.Reason != "" || f.Cluster == nil || len(f.Cluster.Members) != 3 || len(f.Cluster.Peers) != 2 {
			return fmt.Sprintf("%+v", f)
		}
		for level, n := range f.Cluster.Reads.ByLevel {
			reads[level] += n
		}
		hits += f.Cluster.Reads.LeaseHits
		sessions += f.Cluster.Sessions
		rounds += f.Cluster.Raft.ReadRounds
		leaders += f.Cluster.Raft.Leaders
	}
	for level, n := range reads {
		if n < minReads { // retried reads can make n larger
			return fmt.Sprintf("%d reads at level %s, want %d", n, level, minReads)
		}
	}
	// The totals must satisfy these conditions, in order. All five consistency levels are counted,
	// because the test used each one. Lease hits do not outnumber lease reads, because only a lease
	// read can be a hit. At least one round of leadership confirmation has run, because
	// linearizable reads require it. At least one session exists, because the client's Put created
	// one. Finally, there is one Raft leader for each partition, plus one for the meta group.
	if len(reads) != 5 || hits > reads["lease"] || rounds == 0 || sessions < 1 || leaders != c.Nodes()[0].Facts().Node.Partitions+1 {
		return fmt.Sprintf("reads %v, %d lease hits, %d rounds, %d sessions, %d leaders", reads, hits, rounds, sessions, leaders)
	}
	return ""
}

// redisInfo sends INFO to a node, as Redis tools do.
func redisInfo(t *testing.T, addr string) string {
	t.Helper()
	c := resptest.Dial(t, addr)
	defer c.Close()
	return c.Words("INFO replication cluster")
}
