//go:build integration || long

package embedded

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests WAIT and WAITAOF. WAIT returns the number of followers that have all of the
// connection's writes. WAITAOF returns two counts, for the local server and for the followers, of
// the copies that are on disk. If the writes span several partitions, the lowest count applies. A
// partition is a shard of the keys with its own Raft group, normally a leader and two followers.
//
// bubble.Test runs a test on a simulated clock and network, and startThreeNodes(t, n) starts a
// cluster with n partitions. The growing fixture is used only to send admin requests and fetch the
// cluster status.

// expectCounts sends WAIT or WAITAOF and checks the counts in its reply. It returns how long the
// reply took.
func expectCounts(c *resptest.Client, command, want string) time.Duration {
	c.T.Helper()
	start := time.Now()
	c.WantWords(want, command)
	return time.Since(start)
}

// setEventually retries SET on key until it succeeds.
func setEventually(c *resptest.Client, key string) {
	c.T.Helper()
	suite.Eventually(c.T, "SET "+key, func() bool { return resptest.Match(c.Do("SET", key, 1), "+OK") })
}

func TestWait_CountsTheReplicasThatHaveTheWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 4)
		addrs := []string{
			cluster.Addrs()[0], cluster.Addrs()[1], inprocess.StartRouter(t, cluster.Addrs()).Addr(),
		}
		var clients []*resptest.Client
		for _, addr := range addrs {
			c := resptest.Dial(t, addr)
			clients = append(clients, c)
			setEventually(c, "a")
			setEventually(c, "b")
			// The syntax is WAIT replicas timeout and WAITAOF local replicas timeout. A timeout is
			// in milliseconds, and 0 means no limit.
			expectCounts(c, "WAIT 2 0", "2")
			expectCounts(c, "WAITAOF 1 2 0", "1 2")
			if took := expectCounts(c, "WAIT 3 700", "2"); took < 700*time.Millisecond {
				t.Errorf("WAIT for too many replicas returned after %v, want it to wait for its 700ms timeout", took)
			}
		}
		expectCounts(resptest.Dial(t, cluster.RedisClusterAddrs()[0]), "WAIT 2 0", "2")

		// The stopped node leads a partition, so this also tests a failover between a write and its
		// WAIT.
		if err := cluster.Stop(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		for _, c := range clients {
			expectCounts(c, "WAITAOF 1 1 0", "1 1")
			setEventually(c, "c")
			expectCounts(c, "WAIT 2 1000", "1")
			expectCounts(c, "WAITAOF 1 2 1000", "1 1")
		}
		// This WAIT must return once the restarted node has caught up.
		clients[0].Send("WAIT 2 0")
		if _, err := cluster.Restart(2); err != nil {
			t.Fatal(err)
		}
		clients[0].WantNext(2)
	})
}

// One of four nodes is stopped, so only some partitions are missing a replica. WAIT must report the
// lower count only after the connection has written to such a partition. Reading from it does not
// count.
func TestWait_IgnoresPartitionsWithoutWritesOfTheConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 4)
		g := &growing{t, cluster, inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})}
		st := g.status()
		// slots maps each key to one of the four partitions.
		slots := ring.Even(4)
		stopped := cluster.Nodes()[3].Facts().Node.NodeID
		addr := cluster.Addrs()[0]
		keys := map[bool]string{} // keyed by whether the stopped node has a replica
		for i := range 100 {
			key := fmt.Sprint("key-", i)
			affected := false
			for _, r := range st.Partitions[slots.Of([]byte(key))].Replicas {
				affected = affected || r.Node == stopped
			}
			keys[affected] = key
		}
		if len(keys) != 2 {
			t.Fatalf("the last node has replicas of all partitions or of none, want only some: %+v", st.Partitions)
		}
		if err := cluster.Stop(t.Context(), 3); err != nil {
			t.Fatal(err)
		}
		c := resptest.Dial(t, addr)
		setEventually(c, keys[false])
		c.Words("GET " + keys[true])
		expectCounts(c, "WAIT 2 5000", "2")
		setEventually(c, keys[true])
		setEventually(c, keys[false])
		expectCounts(c, "WAIT 2 1000", "1")
	})
}

// A split moves the key to a new partition after it was written. WAITAOF must count all copies of
// that write both during and after the split.
func TestWait_FollowsASplitAfterTheWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		g := &growing{t, cluster, inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})}
		c := resptest.Dial(t, cluster.Addrs()[0])
		setEventually(c, "a") // in the upper half of the slots
		g.admin(`{"op":"split","partition":0,"force":true}`)
		suite.Eventually(t, "the split has completed", func() bool {
			expectCounts(c, "WAITAOF 1 2 0", "1 2")
			st := g.status()
			return len(st.Partitions) == 2 && st.Partitions[1].Keys == 1
		})
		expectCounts(c, "WAITAOF 1 2 0", "1 2")
	})
}

func TestWait_BlocksLikeOtherCommands(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for name, node := range map[string]*vegadb.Node{
			"standalone": vegadbtest.Start(t), "Raft": vegadbtest.StartCluster(t, 1).Nodes()[0],
		} {
			c := resptest.Dial(t, node.Addr())
			other := redisClient(t, node)
			awaitBlocked := func(n int) {
				suite.EventuallySucceeds(t, func() error {
					info := other.Info(t.Context(), "clients").Val()
					if !strings.Contains(info, fmt.Sprint("blocked_clients:", n)) {
						return errors.New(name + ": " + info)
					}
					return nil
				})
			}
			setEventually(c, "a")
			// There are no followers. WAIT times out, and in a script or transaction it must not
			// block at all.
			expectCounts(c, "WAIT 1 10", "0")
			expectCounts(c, `EVAL "return redis.call('WAIT', 1, 0)" 0`, "0")
			expectEach(c, "MULTI", "OK", "WAIT 1 0", "QUEUED")
			expectCounts(c, "EXEC", "0")

			id := c.Int("CLIENT ID")
			// CLIENT UNBLOCK must end the wait, and so must a disconnect below.
			for reason, want := range map[string]string{"TIMEOUT": ":0", "ERROR": "-UNBLOCKED"} {
				c.Send("WAIT 1 0")
				awaitBlocked(1)
				other.Do(t.Context(), "CLIENT", "UNBLOCK", id, reason)
				if reply := c.Receive(); !strings.HasPrefix(reply, want) {
					t.Errorf("%s: after CLIENT UNBLOCK %s, WAIT = %q, want %s", name, reason, reply, want)
				}
			}

			c.Send("WAIT 1 0")
			awaitBlocked(1)
			c.Close()
			awaitBlocked(0)
		}
	})
}

func TestWait_CountsTheFirstPeerOnlyWhenItHasTheWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 1, func(c *vegadb.Config) { c.Partitions = 1 })
		c := resptest.Dial(t, cluster.Addrs()[0])
		setEventually(c, "a")
		expectCounts(c, "WAITAOF 1 1 100", "1 0")
		peer, err := cluster.Add()
		if err != nil {
			t.Fatal(err)
		}
		expectCounts(c, "WAITAOF 1 1 0", "1 1")
		if keys := peer.Facts().Node.Keys; keys != 1 {
			t.Errorf("WAITAOF counted a replica that has %d keys, want 1", keys)
		}
	})
}
