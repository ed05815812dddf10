//go:build integration || long

package embedded

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/testnet"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests a node or router that is isolated from the cluster, or a node whose disk hangs.
// Such a server must report that it is not ready, and an isolated one must also disconnect its
// clients so that they fail over. The healthy servers must stay ready. The tests use the machines
// fixture, which has a simulated network and clock.
//
// m.form starts three nodes with two partitions, which hold the keys b and a respectively. m.adjust
// edits each node's configuration before it starts. m.kill(i) crashes node i, and m.launch(i)
// restarts it with its data. hostOf(i) and addrOf(i) locate node i, and routerAddr locates the
// router, a server that only forwards requests. A simnet.Path describes one direction of a link:
// Cut drops all packets, and workingLink restores it.
//
// c.Want(reply, command) sends a command and checks its reply. In the expected reply, "+" marks a
// status, "-" an error, and a trailing "..." a prefix. resptest.Lost reports that a connection
// broke or timed out instead of delivering a reply.

// leaderOfB returns the index of the node that leads the first partition, which contains the key b.
func (m *machines) leaderOfB() int {
	v := status.New(m.status(0))
	name := v.Name(v.Status.Partitions[0].Leader)
	// The nodes 0, 1 and 2 are named db1, db2 and db3.
	return int(name[len("db")] - '1')
}

// setLinksOf changes the network paths between host and all other nodes, and resets their
// connections.
func (m *machines) setLinksOf(host string, outgoing, incoming simnet.Path) {
	for i := range m.nodes {
		if other := hostOf(i); other != host {
			m.network.SetPath(host, other, outgoing)
			m.network.SetPath(other, host, incoming)
			m.network.Reset(host, other)
		}
	}
}

// hangingDisk returns a file system on which syncing the log blocks while hangs is set.
func hangingDisk(hangs *atomic.Bool) vfs.FS {
	return vfs.Inject(vfs.OS(), func(op vfs.Op) error {
		for op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, ".wal") && hangs.Load() {
			time.Sleep(100 * time.Millisecond)
		}
		return nil
	})
}

// withoutProbes disables the probes with which a node checks whether it can reach any leader, so
// that the node never considers itself isolated.
func withoutProbes(t *testing.T) func(*vegadb.Config) {
	return func(c *vegadb.Config) {
		c.Machine = &node.Machine{Network: testnet.Of(t), Adjust: func(o *node.Options) { o.Cluster.NoProbes = true }}
	}
}

func wantUnready(t *testing.T, state stats.State, reason string) {
	t.Helper()
	if state.Ready || !strings.Contains(state.Reason+state.What, reason) {
		t.Errorf("state = %+v, want unready with the reason %q", state, reason)
	}
}

func wantReadyFor(t *testing.T, d time.Duration, states ...func() stats.State) {
	t.Helper()
	for start := time.Now(); time.Since(start) < d; time.Sleep(100 * time.Millisecond) {
		for i, get := range states {
			if state := get(); !state.Ready {
				t.Fatalf("after %v, the state of server %d is %+v, want ready", time.Since(start), i, state)
			}
		}
	}
}

// wantClientsToFailOver opens many kinds of connections to a server and then calls cut to isolate
// it. The server must close every connection, so that its clients move to another server. It may
// leave a pipeline without replies only if the client can safely resend that pipeline.
func wantClientsToFailOver(t *testing.T, address string, cut func()) {
	t.Helper()
	// The connections in silent must be closed without a reply. Those in replying must get either
	// all of their replies or, if a resend is safe, none.
	silent := map[string]*resptest.Client{
		"a subscriber": resptest.Dial(t, address, "SUBSCRIBE __keyevent@0__:expired"),
	}
	type pipeline struct {
		*resptest.Client
		replies int
		// hasEffect is true if the pipeline is certain to have taken effect. Otherwise, the outcome
		// depends on whether a leader received the write.
		hasEffect bool
	}
	replying := map[string]pipeline{"EXEC": {resptest.Dial(t, address, "WATCH b", "MULTI", "SET b 2"), 1, false}}
	send := func(hasEffect bool, commands ...string) {
		c := resptest.Dial(t, address)
		c.SendAll(commands...)
		replying[strings.Join(commands, "; ")] = pipeline{c, len(commands), hasEffect}
	}
	if address != routerAddr {
		silent["a blocked client"] = resptest.Dial(t, address, "INCR {b}count")
		silent["a blocked client"].Send("BLPOP {b}jobs 0")
		send(true, "INCR {b}count", "BLPOP {b}jobs 0", "PING")
	}
	send(true, "INCR {b}count", "WAIT 5 0")
	worker := resptest.Dial(t, address, "BRPOP jobs 0.1")
	silent["an idle worker"] = worker
	time.Sleep(time.Second)
	cut()
	start := time.Now()
	// Wait briefly, so that an isolated leader still holds its lease. The clock is simulated.
	time.Sleep(200 * time.Millisecond)
	replying["EXEC"].Send("EXEC")
	worker.Send("BRPOP jobs 1")
	for _, command := range []string{"GET a", "GET b", "MGET a b", "DBSIZE", "SCAN 0", "PUBSUB NUMSUB news"} {
		c := resptest.Dial(t, address)
		c.SendAll("PING", command, "NO-SUCH-COMMAND", "PING")
		c.WantNext("+PONG")
		silent[command] = c
	}
	for _, command := range []string{
		"SET a 2", "MSET a 2 b 2", "BRPOP jobs 1", `EVAL "return redis.call('incr', KEYS[1])" 1 b`,
	} {
		send(false, command, "NO-SUCH-COMMAND", "PING")
	}
	send(true, "INCR b", "INCR b", "GET b", "PING")
	for name, c := range silent {
		if reply := c.Receive(); !resptest.Lost(reply) {
			t.Errorf("%s received %q, want the connection to be closed", name, reply)
		}
	}
	for name, c := range replying {
		var replies []string
		for reply := c.Receive(); !resptest.Lost(reply); reply = c.Receive() {
			replies = append(replies, reply)
		}
		if len(replies) != c.replies && (c.hasEffect || len(replies) > 0) {
			t.Errorf("%s received %q before the connection was closed, want %d replies", name, replies, c.replies)
		}
	}
	if took := time.Since(start); took > 12*time.Second {
		t.Errorf("the last connection was closed after %v, want at most 12s", took)
	}

	c := resptest.Dial(t, address)
	c.Want(resptest.NilArray, "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster")
	// An isolated server must not offer itself as a master to Sentinel clients.
	c.Want([]any{}, "SENTINEL MASTERS")
	c.Want("-ERR No such master...", "SENTINEL MASTER mymaster")
}

func TestIsolation_NodeIsUnreadyAndDisconnectsItsClients(t *testing.T) {
	// The firewall blocks new connections in one direction.
	firewall := simnet.Path{Latency: workingLink.Latency, NoDial: true}
	for name, c := range map[string]struct{ outgoing, incoming simnet.Path }{
		"all packets":          {simnet.Path{Cut: true}, simnet.Path{Cut: true}},
		"outgoing connections": {firewall, workingLink},
	} {
		t.Run(name, func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				m.form()
				m.placeLeaders("spread") // so that DBSIZE needs another node
				victim := m.leaderOfB()
				idle := resptest.Dial(t, addrOf(victim), "SET b 1", "VEGA CONSISTENCY local")
				wantClientsToFailOver(t, addrOf(victim), func() {
					m.setLinksOf(hostOf(victim), c.outgoing, c.incoming)
				})
				wantReadyFor(t, 6*time.Second, m.nodes[(victim+1)%3].State, m.nodes[(victim+2)%3].State)
				wantUnready(t, m.nodes[victim].State(), "is isolated")
				resptest.Dial(t, addrOf(victim), "CLIENT SETINFO LIB-NAME vega-client").Want("-...", "GET b")
				// A connection that uses local reads stays open and is served from the node's own
				// replica.
				idle.Want("1", "GET b")
				idle.Want("-WRONGTYPE...", "LLEN b")
				idle.Want("-NOQUORUM 1 usable...", "SENTINEL CKQUORUM mymaster")
				idle.Want(resptest.Contains("is isolated"), "INFO")
				idle.Want("-CLUSTERDOWN...", "ACL SETUSER someone")

				m.setLinksOf(hostOf(victim), workingLink, workingLink)
				m.awaitReady(victim)
				idle.Want("+OK", "SET b 3")
			})
		})
	}
}

func TestIsolation_WriteWithAnUnknownOutcomeGetsItsError(t *testing.T) {
	for name, distanceFromLeader := range map[string]int{"leader": 0, "follower": 1} {
		t.Run(name, func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				m.form()
				victim := (m.leaderOfB() + distanceFromLeader) % 3
				resptest.Dial(t, addrOf(victim), "RPUSH {b}jobs 1", "LLEN {b}jobs")
				time.Sleep(time.Second)
				clients := map[string]*resptest.Client{}
				for _, command := range []string{"INCR b", "BRPOP {b}jobs 1", "BRPOP {b}empty 1"} {
					clients[command] = resptest.Dial(t, addrOf(victim), "GET b")
				}
				clients["DECR b"] = resptest.Dial(t, addrOf(victim), "HELLO 3", "SUBSCRIBE news")
				for i := range m.nodes {
					// The connections stay open, so the node cannot tell which of its messages
					// arrived.
					if i != victim {
						m.setLink(hostOf(victim), hostOf(i), simnet.Path{Cut: true})
					}
				}
				for command, c := range clients {
					c.Send(command)
				}
				for command, c := range clients {
					// A pop from an empty list has written nothing, so its connection is closed
					// without an error.
					if command != "BRPOP {b}empty 1" {
						c.WantNext(resptest.Contains("may or may not have taken effect"))
					}
					c.WantClosed()
				}
			})
		})
	}
}

func TestIsolation_RouterDisconnectsItsClients(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		router := m.startRouter()
		cut := simnet.Path{Cut: true}
		wantClientsToFailOver(t, routerAddr, func() { m.setLinksOf(routerHost, cut, cut) })
		wantUnready(t, router.State(), "")
		m.setLinksOf(routerHost, workingLink, workingLink)
		suite.Eventually(t, "the router is ready again", func() bool { return router.State().Ready })

		m.kill(0)
		m.kill(1)
		time.Sleep(15 * time.Second)
		wantUnready(t, router.State(), "") // the reason depends on which leaders it has cached
	})
}

func TestReady_OtherServersStayReadyWhenOneIsUnreachable(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		router := m.startRouter()
		for round := range 6 {
			victim := round % 3
			others := []string{hostOf((victim + 1) % 3), hostOf((victim + 2) % 3)}
			// In the later rounds, the router stays connected and still receives the isolated
			// node's view of the cluster.
			if round < 3 {
				others = append(others, routerHost)
			}
			for _, host := range others {
				m.setLink(hostOf(victim), host, simnet.Path{Cut: true})
			}
			wantReadyFor(t, 12*time.Second, m.nodes[(victim+1)%3].State, m.nodes[(victim+2)%3].State, router.State)
			resptest.Dial(t, routerAddr, "MSET a 1 b 1")
			for _, host := range others {
				m.setLink(hostOf(victim), host, workingLink)
			}
			time.Sleep(10 * time.Second)
		}
	})
}

// When it loses its majority, a running node stays ready as long as it can serve a partition. A
// node that restarts in that state must not become ready.
func TestReady_OneWorkingPartitionIsEnoughWithoutTheMetaGroup(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.adjust = func(_ int, c *vegadb.Config) { c.Replicas = 1 }
		m.form()
		survivor := m.leaderOfB()
		m.kill((survivor + 1) % 3)
		m.kill((survivor + 2) % 3)
		wantReadyFor(t, 15*time.Second, m.nodes[survivor].State)
		c := resptest.Dial(t, addrOf(survivor))
		// The only replica of a was on a dead node, while b is on the survivor.
		c.Want("-CLUSTERDOWN...", "SET a 1")
		c.Want("+OK", "SET b 1")
		c.Want("-NOSCRIPT...", "EVALSHA", strings.Repeat("0", 40), 1, "b")

		m.kill(survivor)
		if err := m.launch(survivor); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		wantUnready(t, m.nodes[survivor].State(), "needs a majority of the meta group")
	})
}

func TestHungDisk_LeaderRepliesInTimeAndBecomesUnready(t *testing.T) {
	for _, policy := range []string{"always", "everysec"} {
		t.Run(policy, func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				var hangs [3]atomic.Bool
				m.adjust = func(i int, c *vegadb.Config) {
					c.Fsync = policy
					c.Machine.FS = hangingDisk(&hangs[i])
				}
				m.form()
				victim := m.leaderOfB()
				// This worker's poll waits at the leader, which must end it although it cannot step down.
				resptest.Dial(t, addrOf((victim+1)%3)).Send("BLPOP {b}jobs 0")
				time.Sleep(time.Second)
				hangs[victim].Store(true)
				defer hangs[victim].Store(false)
				c := resptest.Dial(t, addrOf(victim))
				for i := range 10 {
					c.Want(i+1, "INCR b") // the write that hits the hang is retried on the new leader
					time.Sleep(time.Second)
				}
				c.SendAll("GET b", "INCR b", "PUBLISH news 1")
				// Each of the ten increments was applied exactly once. PUBLISH has no receivers.
				c.WantNext("10", 11, 0)
				c.Want(1, "RPUSH {b}jobs job")
				time.Sleep(time.Second)
				c.Want(0, "LLEN {b}jobs")
				wantUnready(t, m.nodes[victim].State(), "disk has not responded")
				if line := m.health(victim); !strings.HasPrefix(line, "degraded") {
					t.Errorf("status reported by the node with the hung disk = %q, want degraded", line)
				}
				hangs[victim].Store(false)
				m.awaitReady(victim)
			})
		})
	}
}

func TestHungDisk_StandaloneNodeIsUnready(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		var hangs atomic.Bool
		m.adjust = func(_ int, c *vegadb.Config) {
			c.PeerAddr = "none"
			c.Join = ""
			c.Fsync = "everysec"
			c.Machine.FS = hangingDisk(&hangs)
		}
		if err := m.launch(0); err != nil {
			t.Fatal(err)
		}
		m.awaitReady(0)
		hangs.Store(true)
		defer hangs.Store(false)
		resptest.Dial(t, addrOf(0), "SET a 1")
		// A short hang is tolerated, but after seven seconds the node must report it.
		wantReadyFor(t, 4*time.Second, m.nodes[0].State)
		time.Sleep(3 * time.Second)
		wantUnready(t, m.nodes[0].State(), "disk has not responded")
		hangs.Store(false)
		m.awaitReady(0)
	})
}
