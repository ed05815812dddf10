//go:build integration || long

package embedded

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

func TestLease_ServesAllReadsUnlessAnyoneDemandsLinearizable(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// With this policy, followers forward all reads to the leader.
		cluster := startThreeNodes(t, 1, func(c *vegadb.Config) { c.Eviction = "allkeys-lru" })
		addrs := append(slices.Clone(cluster.Addrs()), inprocess.StartRouter(t, cluster.Addrs()).Addr())
		resptest.Dial(t, addrs[0]).DoAll("SET k v", createIndex)
		time.Sleep(time.Second) // of simulated time, in which the cluster reaches its newest version

		hits := func() (n uint64) {
			for _, node := range cluster.Nodes() {
				n += node.Facts().Cluster.Reads.LeaseHits
			}
			return n
		}
		check := func(addr, setup string, wantLease bool, requests ...string) {
			t.Helper()
			for _, commands := range requests {
				c := resptest.Dial(t, addr)
				c.DoAll("VEGA CONSISTENCY lease", "GET k", "VEGA CONSISTENCY default", setup)
				before := hits()
				for command := range strings.SplitSeq(commands, "; ") {
					if reply := c.Do(command); strings.HasPrefix(reply, "-") {
						t.Fatalf("%s = %q", command, reply)
					}
				}
				if got := hits() > before; got != wantLease {
					t.Errorf("at %s after %s, %q used a lease: %v, want %v", addr, setup, commands, got, wantLease)
				}
			}
		}
		const script = `"return redis.call('GET', KEYS[1])" 1 k`
		reads := []string{"GET k", "WATCH k", "MULTI; GET k; EXEC", "EVAL_RO " + script, "SCAN 0", "FT.SEARCH idx *"}
		for i, addr := range addrs {
			searchesHere := i < len(cluster.Nodes()) && resptest.Dial(t, cluster.RedisClusterAddrs()[i]).Do("EXISTS k") != ":1\r\n"
			if searchesHere { // a follower asks the leader for its commit index instead
				check(addr, "PING", true, reads[:len(reads)-1]...)
			} else {
				check(addr, "PING", true, reads...)
			}
			check(addr, "VEGA CONSISTENCY linearizable", false, reads...)
			check(addr, "PING", false, "SET k w NX", "EVAL "+script, "BLPOP empty 0.1")
			check(addr, "WATCH k", false, "MULTI; GET k; EXEC")
		}
		for _, addr := range cluster.Addrs() {
			check(addr, "CONFIG SET read-consistency linearizable", false, reads...)
			resptest.Dial(t, addr).Want("+OK", "CONFIG SET read-consistency lease")
		}
	})
}

func TestFollowerRead_HonorsTheSettingLocal(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1, func(c *vegadb.Config) { c.ReadConsistency = "local" })
		follower := cluster.Nodes()[slices.IndexFunc(cluster.Nodes(), func(n *vegadb.Node) bool { return n.Facts().Node.Led == 0 })]
		resptest.Dial(t, follower.Addr()).Want(nil, "GET k")
		if reads := follower.Facts().Cluster.Reads; reads.ByLevel["local"] == 0 || reads.AtFollower != 0 {
			t.Errorf("the follower counts the reads %+v, want a local read that has not asked the leader", reads)
		}
	})
}
