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
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// expectCounts sends WAIT or WAITAOF, and compares its numbers. It returns how long the reply took.
func (c *plainClient) expectCounts(command, want string) time.Duration {
	c.t.Helper()
	start := time.Now()
	got, elements := c.ask(command)
	if elements != nil {
		got = strings.Join(elements, " ")
	}
	if got = strings.ReplaceAll(got, ":", ""); got != want {
		c.t.Errorf("%s = %q, want %q", command, got, want)
	}
	return time.Since(start)
}

func (c *plainClient) set(key string) {
	c.t.Helper()
	suite.Eventually(c.t, "SET "+key, func() bool {
		reply, _ := c.ask("SET " + key + " 1")
		return reply == "+OK"
	})
}

func TestWait_CountsTheReplicasThatHaveTheWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 4)
		addrs := []string{
			cluster.Addrs()[0], cluster.Addrs()[1], inprocess.StartRouter(t, cluster.Addrs()).Addr(),
		}
		var clients []*plainClient
		for _, addr := range addrs {
			c := dialPlain(t, addr)
			clients = append(clients, c)
			c.set("a")
			c.set("b")
			c.expectCounts("WAIT 2 0", "2")
			c.expectCounts("WAITAOF 1 2 0", "1 2")
			if took := c.expectCounts("WAIT 3 700", "2"); took < 700*time.Millisecond {
				t.Errorf("WAIT for too many replicas returned after %v, before its timeout", took)
			}
		}
		dialPlain(t, cluster.RedisClusterAddrs()[0]).expectCounts("WAIT 2 0", "2")

		// The node leads a partition, so this is also a failover between a write and its WAIT.
		if err := cluster.Stop(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		for _, c := range clients {
			c.expectCounts("WAITAOF 1 1 0", "1 1")
			c.set("c")
			c.expectCounts("WAIT 2 1000", "1")
			c.expectCounts("WAITAOF 1 2 1000", "1 1")
		}
		fmt.Fprint(clients[0], "WAIT 2 0\r\n")
		if _, err := cluster.Restart(2); err != nil {
			t.Fatal(err)
		}
		if reply, err := clients[0].in.ReadString('\n'); reply != ":2\r\n" {
			t.Errorf("after the replica has returned, WAIT without a timeout = %q, %v, want 2", reply, err)
		}
	})
}

func TestWait_IgnoresPartitionsWithoutWritesOfTheConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 4)
		g := &growing{t, cluster, inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})}
		st := g.status()
		slots := ring.Even(4)
		stopped := cluster.Nodes()[3].Facts().Node.NodeID
		addr := cluster.Addrs()[0]
		keys := map[bool]string{} // by whether the stopped node has a replica
		for i := range 100 {
			key := fmt.Sprint("key-", i)
			affected := false
			for _, r := range st.Partitions[slots.Of([]byte(key))].Replicas {
				affected = affected || r.Node == stopped
			}
			keys[affected] = key
		}
		if len(keys) != 2 {
			t.Fatalf("the last node has a replica of all partitions or of none: %+v", st.Partitions)
		}
		if err := cluster.Stop(t.Context(), 3); err != nil {
			t.Fatal(err)
		}
		c := dialPlain(t, addr)
		c.set(keys[false])
		c.ask("GET " + keys[true])
		c.expectCounts("WAIT 2 5000", "2")
		c.set(keys[true])
		c.set(keys[false])
		c.expectCounts("WAIT 2 1000", "1")
	})
}

func TestWait_FollowsASplitAfterTheWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		g := &growing{t, cluster, inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})}
		c := dialPlain(t, cluster.Addrs()[0])
		c.set("a") // in the upper half of the slots
		g.admin(`{"op":"split","partition":0,"force":true}`)
		suite.Eventually(t, "the split has happened", func() bool {
			c.expectCounts("WAITAOF 1 2 0", "1 2")
			st := g.status()
			return len(st.Partitions) == 2 && st.Partitions[1].Keys == 1
		})
		c.expectCounts("WAITAOF 1 2 0", "1 2")
	})
}

func TestWait_BlocksLikeOtherCommands(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for name, node := range map[string]*vegadb.Node{
			"standalone": vegadbtest.Start(t), "Raft": vegadbtest.StartCluster(t, 1).Nodes()[0],
		} {
			c := dialPlain(t, node.Addr())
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
			c.set("a")
			c.expectCounts("WAIT 1 10", "0")
			c.expectCounts(`EVAL "return redis.call('WAIT', 1, 0)" 0`, "0")
			c.expectEach("MULTI", "OK", "WAIT 1 0", "QUEUED")
			c.expectCounts("EXEC", "0")

			id, _ := c.ask("CLIENT ID")
			for reason, want := range map[string]string{"TIMEOUT": ":0", "ERROR": "-UNBLOCKED"} {
				fmt.Fprint(c, "WAIT 1 0\r\n")
				awaitBlocked(1)
				other.Do(t.Context(), "CLIENT", "UNBLOCK", id[1:], reason)
				if reply, _ := c.in.ReadString('\n'); !strings.HasPrefix(reply, want) {
					t.Errorf("%s: after CLIENT UNBLOCK %s, WAIT = %q, want %s", name, reason, reply, want)
				}
			}

			fmt.Fprint(c, "WAIT 1 0\r\n")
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
		c := dialPlain(t, cluster.Addrs()[0])
		c.set("a")
		c.expectCounts("WAITAOF 1 1 100", "1 0")
		peer, err := cluster.Add()
		if err != nil {
			t.Fatal(err)
		}
		c.expectCounts("WAITAOF 1 1 0", "1 1")
		if keys := peer.Facts().Node.Keys; keys != 1 {
			t.Errorf("WAITAOF has counted a replica with %d keys, want 1", keys)
		}
	})
}
