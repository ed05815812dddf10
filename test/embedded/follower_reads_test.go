//go:build integration || long

package embedded

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests follower reads. A node that is a follower for a key's partition can serve a read
// from its own replica, after confirming with the leader that the replica is up to date. The result
// must be the same as if the leader had served it.
//
// bubble.Test runs a test on a simulated clock and network. startThreeNodes(t, n) starts three
// nodes whose keys are divided into n partitions, each replicated by its own Raft group.
// c.Want(reply, command) sends a command and checks its reply. A node's Redis Cluster port replies
// MOVED for keys that it does not lead, which is how the tests find a follower.

// readsAtFollowers returns the total number of reads that the nodes have served as followers.
func readsAtFollowers(nodes ...*vegadb.Node) (n uint64) {
	for _, node := range nodes {
		n += node.Facts().Cluster.Reads.AtFollower
	}
	return n
}

// findFollower returns the index of a node that does not lead the cluster's only partition.
func findFollower(t *testing.T, cluster *vegadb.DevCluster) int {
	for i, addr := range cluster.RedisClusterAddrs() {
		if reply := resptest.Dial(t, addr).Do("GET k"); strings.HasPrefix(reply, "-MOVED") {
			return i
		}
	}
	t.Fatal("no node replied with MOVED, want a follower")
	return 0
}

func TestFollowerRead_SeesEachWriteEvenAfterASplitAndAFailover(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 2)
		db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs()})
		nodes := cluster.Nodes()
		written := 0
		// Each key is read on every node, so at least one of the reads goes to a follower.
		readEverywhere := func() error {
			const keys = 8
			before := readsAtFollowers(nodes...)
			for i := range keys {
				written++
				resptest.Dial(t, nodes[0].Addr()).Want("+OK", fmt.Sprintf("MSET key%d %d other %[2]d", i, written))
				for _, node := range nodes {
					resptest.Dial(t, node.Addr()).Want(fmt.Sprint(written), fmt.Sprint("GET key", i))
				}
			}
			if got, want := readsAtFollowers(nodes...)-before, uint64(keys*(len(nodes)-1)); got != want {
				return fmt.Errorf("followers served %d reads, want %d", got, want)
			}
			return nil
		}
		suite.EventuallySucceeds(t, readEverywhere)

		suite.EventuallySucceeds(t, func() error {
			_, err := db.Admin(t.Context(), []byte(`{"op":"split","partition":1}`))
			return err
		})
		suite.EventuallySucceeds(t, readEverywhere)
		awaitPartitions(t, db, 3)
		suite.EventuallySucceeds(t, readEverywhere)

		if err := cluster.Stop(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		nodes = nodes[1:]
		suite.EventuallySucceeds(t, readEverywhere)
	})
}

// The test moves the follower's clock an hour ahead and then an hour back. Neither may change
// whether a key is considered expired.
func TestFollowerRead_KeysExpireByTheLeadersClock(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		offsets := map[string]*atomic.Int64{"node1": {}, "node2": {}, "node3": {}}
		began := time.Now()
		cluster := vegadbtest.StartCluster(t, 3, func(cfg *vegadb.Config) {
			cfg.Partitions = 1
			cfg.Machine = &node.Machine{Network: bubble.Network(t), Adjust: func(o *node.Options) {
				offset := offsets[filepath.Base(o.Dir)]
				o.Clock = func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
				o.Elapsed = func() time.Duration { return time.Since(began) }
			}}
		})
		i := findFollower(t, cluster)
		follower := cluster.Nodes()[i]
		offset := offsets[fmt.Sprint("node", i+1)]
		c := resptest.Dial(t, follower.Addr())
		c.Want("+OK", "SET k v EX 100")
		c.Want(1, "HSET h f v")
		c.Words("HEXPIRE h 100 FIELDS 1 f")
		time.Sleep(100 * time.Millisecond) // a follower forwards reads while writes keep arriving

		// By the follower's clock the keys have expired, but it must still return them.
		offset.Store(int64(time.Hour))
		c.Want("v", "GET k")
		c.Want(100, "TTL k")
		c.Want("v", "HGET h f")

		// Now the reverse: a key that has expired must be gone, although the follower's clock is
		// behind.
		offset.Store(0)
		c.Want("+OK", "SET k v PX 20")
		offset.Store(int64(-time.Hour))
		time.Sleep(20 * time.Millisecond)
		c.Want(nil, "GET k")
		// The follower must have served all four reads itself, or the test would prove nothing.
		if n := readsAtFollowers(follower); n != 4 {
			t.Errorf("the follower served %d reads, want 4", n)
		}
	})
}

// The leader must see a read if it is part of WATCH, if the eviction policy tracks accesses (LRU
// and LFU), or if key-miss events are enabled (the flag "m", which "A" does not include). In the
// table, atFollower is 0 if the read must be forwarded.
func TestFollowerRead_IsForwardedIfTheLeaderMustSeeIt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		follower := cluster.Nodes()[findFollower(t, cluster)]
		c := resptest.Dial(t, follower.Addr())
		c.Want("+OK", "SET k v")
		for _, step := range []struct {
			commands   string
			atFollower uint64
		}{
			{"GET k", 1},
			{"WATCH k; UNWATCH", 0},
			{"CONFIG SET maxmemory-policy allkeys-lru; GET k", 0},
			{"CONFIG SET maxmemory-policy allkeys-lfu; GET k", 0},
			{"CONFIG SET maxmemory-policy volatile-ttl; GET k", 1},
			{"CONFIG SET notify-keyspace-events Em; GET k", 0},
			{"CONFIG SET notify-keyspace-events KEA; GET k", 1},
			{"VEGA CONSISTENCY lease; GET k", 1},
		} {
			before := readsAtFollowers(follower)
			for command := range strings.SplitSeq(step.commands, "; ") {
				if reply := c.Words(command); reply != "OK" && reply != "v" {
					t.Fatalf("%s = %s, want OK or v", command, reply)
				}
			}
			if n := readsAtFollowers(follower) - before; n != step.atFollower {
				t.Errorf("%s: the follower served %d reads, want %d", step.commands, n, step.atFollower)
			}
		}
	})
}

// A follower read relies on the follower and the leader together forming a majority, which proves
// that the leader is still current. Two of five voters are not a majority, so every read must be
// forwarded to the leader.
func TestFollowerRead_IsForwardedAmongFiveVoters(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 5, func(c *vegadb.Config) { c.Partitions, c.Replicas = 1, 5 })
		for i, node := range cluster.Nodes() {
			c := resptest.Dial(t, node.Addr())
			c.Want("+OK", fmt.Sprint("SET k ", i))
			c.Want(fmt.Sprint(i), "GET k")
		}
		if n := readsAtFollowers(cluster.Nodes()...); n != 0 {
			t.Errorf("followers served %d reads, want 0", n)
		}
	})
}
