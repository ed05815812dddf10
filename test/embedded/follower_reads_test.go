//go:build integration || long

package embedded

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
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
		cluster, setClock := startWithClocks(t)
		i := findFollower(t, cluster)
		follower := cluster.Nodes()[i]
		c := resptest.Dial(t, follower.Addr())
		c.Want("+OK", "SET k v EX 100")
		c.Want(1, "HSET h f v")
		c.Words("HEXPIRE h 100 FIELDS 1 f")
		time.Sleep(100 * time.Millisecond) // a follower forwards reads while writes keep arriving

		// By the follower's clock the keys have expired, but it must still return them.
		setClock(i, time.Hour)
		c.Want("v", "GET k")
		c.Want(100, "TTL k")
		c.Want("v", "HGET h f")
		// The follower must have served these reads itself, or the test would prove nothing.
		if n := readsAtFollowers(follower); n != 3 {
			t.Errorf("the follower served %d reads, want 3", n)
		}

		// Now the reverse: a key that has expired must be gone, although the follower's clock is
		// behind.
		tried := func() uint64 { return follower.Facts().Cluster.Reads.ByLevel["linearizable"] }
		// The follower looks at the key itself, but only the leader can confirm such a recent expiry. Now and
		// then, a periodic entry moves the log time past the expiry first, so the test makes several attempts.
		const attempts = 10
		forwarded := false
		for attempt := 0; attempt < attempts && !forwarded; attempt++ {
			setClock(i, 0)
			c.Want("+OK", "SET k v PX 20")
			setClock(i, -time.Hour)
			time.Sleep(20 * time.Millisecond)
			triedBefore, servedBefore := tried(), readsAtFollowers(follower)
			c.Want(nil, "GET k")
			forwarded = tried() > triedBefore && readsAtFollowers(follower) == servedBefore
		}
		if !forwarded {
			t.Errorf("the follower forwarded none of %d reads of a key that had just expired", attempts)
		}
		time.Sleep(2 * time.Second) // the log time passes the expiry
		before := readsAtFollowers(follower)
		c.Want(nil, "GET k")
		if n := readsAtFollowers(follower) - before; n != 1 {
			t.Errorf("the follower served %d more reads, want 1", n)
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

// formWithRedisCluster starts a cluster with one partition. It returns the indexes of the leader and
// of a follower, and a connection to each one's Redis Cluster port. The follower's has sent READONLY.
func (m *machines) formWithRedisCluster(policy string) (leader, follower int, writer, reader *resptest.Client) {
	m.adjust = func(_ int, c *vegadb.Config) {
		c.RedisClusterAddr = config.RedisClusterAuto
		c.Partitions = 1
		c.Eviction = policy
	}
	m.form()
	leader = m.leaderOfB()
	follower = (leader + 1) % len(m.nodes)
	writer = dialRESP3(m.t, m.nodes[leader].RedisClusterAddr())
	reader = dialRESP3(m.t, m.nodes[follower].RedisClusterAddr(), "READONLY")
	return leader, follower, writer, reader
}

// The link from the leader to one follower is slow, so that this follower is always behind when a
// write is acknowledged. It serves the reads itself if it can catch up quickly, and otherwise
// forwards them. It also forwards them if the leader needs to see every read for eviction.
func TestReadOnly_SeesEveryAcknowledgedWrite(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		delay      time.Duration
		policy     string
		atFollower bool
	}{
		"near":    {10 * time.Millisecond, "noeviction", true},
		"lagging": {150 * time.Millisecond, "noeviction", false},
		"lru":     {10 * time.Millisecond, "allkeys-lru", false},
	} {
		t.Run(name, func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				leader, follower, writer, reader := m.formWithRedisCluster(test.policy)
				const get = "return(redis.call([[GET]],KEYS[1]))"
				sha := writer.Words("SCRIPT LOAD", get)
				writer.Want("lib", "FUNCTION LOAD", "#!lua name=lib\nredis.register_function{function_name='get', "+
					"callback=function(KEYS) "+get+" end, flags={'no-writes'}}")
				m.network.SetPath(hostOf(leader), hostOf(follower), simnet.Path{Latency: test.delay})

				// In each pipeline and its replies, # stands for the number of the latest write.
				for i, read := range [][2]string{
					{"GET {k}", "#"},
					{"MGET {k} {k}#", "# #"},
					{"GET {k}; PING; EXISTS {k}#; GET {k}", "# PONG 1 #"},
					{"MULTI; GET {k}; EXEC", "OK QUEUED #"},
					{"SINTER {k}set#; SINTERCARD 1 {k}set#", "# 1"},
					{"SORT_RO {k}set# GET {k}*", "#"},
					{"EVAL_RO " + get + " 1 {k}", "#"},
					{"EVALSHA_RO " + sha + " 1 {k}", "#"},
					{"EVALSHA " + sha + " 1 {k}", "#"},
					{"FCALL_RO get 1 {k}", "#"},
					{"XREAD BLOCK 1 STREAMS {k}stream# 0", "{k}stream# 1-1 f #"},
					{"KEYS {k}#", "{k}#"},
					{"SCAN 0 MATCH {k}# COUNT 1000", "0 {k}#"},
				} {
					number := strings.NewReplacer("#", fmt.Sprint(i))
					writer.DoAll(strings.Split(number.Replace(
						"MULTI; MSET {k} # {k}# #; SADD {k}set# #; XADD {k}stream# 1-1 f #; EXEC"), "; ")...)
					var got []string
					lines := strings.Split(number.Replace(read[0]), "; ")
					for _, line := range lines {
						reader.Send(line)
					}
					for range lines {
						got = append(got, resptest.Words(reader.Receive()))
					}
					if got, want := strings.Join(got, " "), number.Replace(read[1]); got != want {
						t.Errorf("%q at the follower returned %q, want %q", lines, got, want)
					}
				}

				// Lone reads stay at the follower even while the partition is being written.
				const reads = 20
				before := m.nodes[follower].Facts().Cluster.Reads.AtFollower
				for i := range reads {
					writer.Want("+OK", "SET k", i)
					reader.Want(fmt.Sprint(i), "GET k")
				}
				served := m.nodes[follower].Facts().Cluster.Reads.AtFollower - before
				if (served == reads) != test.atFollower {
					t.Errorf("the follower served %d of %d reads, want all of them: %v", served, reads, test.atFollower)
				}

				cache := dialRESP3(t, m.nodes[follower].RedisClusterAddr(), "READONLY", "CLIENT TRACKING ON")
				writer.Want("+OK", "SET k old")
				cache.Want("old", "GET k")
				time.Sleep(time.Second) // let the follower catch up even if it forwarded the read

				writer.Want("+OK", "SET k new")
				reader.Want("+OK", "VEGA CONSISTENCY local")
				reader.Want("old", "GET k")
				reader.Want("+OK", "VEGA CONSISTENCY default")
				reader.Want("-MOVED...", "SET k v")
				for _, cancel := range []string{"READWRITE", "RESET"} {
					reader.Want("+OK", "READONLY")
					reader.Do(cancel)
					reader.Want("-MOVED...", "GET k")
				}
			})
		})
	}
}

// A blocked read keeps waiting while its node becomes the leader, and then a follower again.
func TestReadOnly_BlockedReadSurvivesLeaderChanges(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		follower := findFollower(t, cluster)
		reader := dialRESP3(t, cluster.RedisClusterAddrs()[follower], "READONLY")
		reader.Send("XREAD BLOCK 0 STREAMS s $")
		for range 3 {
			moveLeaders(t, cluster, func(leader int) int { return (leader + 1) % 3 })
			time.Sleep(time.Second)
		}
		dialRESP3(t, cluster.Addrs()[0]).Want("1-1", "XADD s 1-1 f v")
		if got := resptest.Words(reader.Receive()); got != "s 1-1 f v" {
			t.Errorf("XREAD returned %q, want the new entry", got)
		}
	})
}

// A follower invalidates the keys that a client has cached from it. Once it is isolated, it can
// neither do that nor confirm a read, so it invalidates everything and rejects reads.
func TestReadOnly_IsolatedFollowerServesOnlyLocalReads(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		_, follower, writer, reader := m.formWithRedisCluster("noeviction")
		cache := dialRESP3(t, m.nodes[follower].RedisClusterAddr(), "READONLY", "CLIENT TRACKING ON")
		cache.Want(nil, "GET k")
		writer.Want("+OK", "SET k old")
		if got := resptest.Words(cache.Receive()); got != "invalidate k" {
			t.Errorf("the caching client received %q, want an invalidation of k", got)
		}
		cache.Want("old", "GET k")

		m.setLinksOf(hostOf(follower), simnet.Path{Cut: true}, simnet.Path{Cut: true})
		writer.Want("+OK", "SET k new")
		for _, read := range []string{"GET k", "GET k", "EVAL_RO return(1) 1 k", "XREAD BLOCK 0 STREAMS s 0", "DBSIZE"} {
			reader.Want("-CLUSTERDOWN...", read)
		}
		if got := resptest.Words(cache.Receive()); !strings.HasPrefix(got, "invalidate") {
			t.Errorf("the caching client received %q, want an invalidation", got)
		}
		reader.Want("+OK", "VEGA CONSISTENCY local")
		reader.Want("old", "GET k")
		reader.Want(1, "DBSIZE")
	})
}

// The connections stay open, but the other nodes stop replying, as if they were frozen.
func TestReadOnly_SilentLeaderCausesAnErrorThatClientsRetry(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		_, follower, _, reader := m.formWithRedisCluster("allkeys-lru")
		reader.Want(nil, "GET k")
		for i := range m.nodes {
			m.network.SetPath(hostOf(i), hostOf(follower), simnet.Path{Latency: 20 * time.Second})
		}
		reader.Want("-CLUSTERDOWN...", "GET k")
	})
}

func TestReadOnly_NodeWithoutAReplicaRedirects(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		moved := 0
		for _, addr := range startUnreplicated(t).RedisClusterAddrs() {
			if strings.HasPrefix(dialRESP3(t, addr, "READONLY").Do("GET k"), "-MOVED") {
				moved++
			}
		}
		if moved != 1 {
			t.Errorf("%d of the two nodes replied MOVED, want 1", moved)
		}
	})
}
