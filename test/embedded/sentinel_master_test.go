//go:build integration || long

package embedded

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests VegaDB's emulation of Redis Sentinel. Every node can serve every request, so the
// "master" is simply the node that Sentinel clients are directed to, and need not be a Raft leader.
// Nodes reply to Sentinel commands on the client port, and on an optional discovery port
// (sentinel-addr) that gives no access to data.
//
// onMachines provides three nodes, numbered 0 to 2, on a simulated clock and network. Node i runs
// on hostOf(i), and addrOf(i) is its client port, 8342. m.setLinksOf(host, outgoing, incoming)
// breaks or restores a node's links, and m.leaderOfB returns the Raft leader for the key "b".
// Want(reply, command) sends a command and checks its reply. wantErrorText(t, label, text,
// phrases...) checks that text, which need not be an error, contains every phrase.

const getMasterCommand = "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"

func discoveryAddrOf(i int) string { return hostOf(i) + ":26379" }

// formWithDiscovery forms a cluster with Sentinel discovery ports, and returns the indexes of the
// master and of the other two nodes.
func (m *machines) formWithDiscovery(adjust func(i int, o *node.Options)) (master, second, third int) {
	m.adjust = func(i int, c *vegadb.Config) {
		c.SentinelAddr = discoveryAddrOf(i)
		if adjust != nil {
			c.Machine.Adjust = func(o *node.Options) { adjust(i, o) }
		}
	}
	m.form()
	time.Sleep(2 * time.Second)
	master = m.masterAt(0, 1, 2)
	return master, (master + 1) % 3, (master + 2) % 3
}

// masterAt returns the index of the master. It checks that the given nodes' client ports all report
// the same master as the first node's discovery port.
func (m *machines) masterAt(nodes ...int) int {
	m.t.Helper()
	reported := resptest.Dial(m.t, discoveryAddrOf(nodes[0])).Words(getMasterCommand)
	for _, i := range nodes {
		resptest.Dial(m.t, addrOf(i)).WantWords(reported, getMasterCommand)
	}
	var number int
	if _, err := fmt.Sscanf(reported, "10.0.0.%d 8342", &number); err != nil {
		m.t.Fatalf("the master is %q, want the client port of a node", reported)
	}
	// Node i has the address 10.0.0.(i+1).
	return number - 1
}

func TestSentinel_KeepsAMasterThatServesWithoutLeading(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		_, second, _ := m.formWithDiscovery(nil)
		// In at least one iteration, leader placement prefers a node other than the master.
		for range 2 {
			before := m.masterAt(0, 1, 2)
			resptest.Dial(t, addrOf(second)).Want("+OK", "SENTINEL FAILOVER mymaster")
			time.Sleep(time.Second)
			master := m.masterAt(0, 1, 2)
			events := resptest.Dial(t, discoveryAddrOf(second), "PSUBSCRIBE *")
			// Give leader placement time to move the leaders. The master must not change, so the
			// reply to PING below must not be preceded by an event.
			time.Sleep(80 * time.Second)
			if now := m.masterAt(0, 1, 2); master == before || now != master {
				t.Fatalf("the masters were %d, %d and %d; want the failover to cause the only change",
					before, master, now)
			}
			events.Want([]any{"pong", ""}, "PING")
			if m.leaderOfB() != master {
				return
			}
		}
		t.Error("leadership never moved away from the master, so the test proved nothing")
	})
}

func TestSentinel_ReplacesAMasterThatDoesNotServe(t *testing.T) {
	cut := simnet.Path{Cut: true}
	// A "silent" node can neither send nor receive. A "deaf" node cannot be dialed by the others.
	for _, fault := range []string{"silent", "deaf", "hung disk"} {
		t.Run(fault, func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				var hangs [3]atomic.Bool
				old, second, third := m.formWithDiscovery(func(i int, o *node.Options) { o.FS = hangingDisk(&hangs[i]) })
				defer hangs[old].Store(false)
				events := resptest.Dial(t, discoveryAddrOf(second), "PSUBSCRIBE [-+]sdown")
				atOld := resptest.Dial(t, discoveryAddrOf(old), "SUBSCRIBE +switch-master")
				switch fault {
				case "silent":
					m.setLinksOf(hostOf(old), cut, cut)
				case "deaf":
					m.setLinksOf(hostOf(old), workingLink, simnet.Path{Latency: time.Millisecond, NoDial: true})
				case "hung disk":
					hangs[old].Store(true)
					resptest.Dial(t, addrOf(second)).Send("SET b 1")
				}
				time.Sleep(10 * time.Second)
				// In Sentinel's protocol, +sdown announces that a server is down, and -sdown that
				// it is back.
				events.WantNext([]any{"pmessage", "[-+]sdown", "+sdown", "master mymaster " + hostOf(old) + " 8342"})
				atOld.WantClosed()
				master := m.masterAt(second, third)
				// The indexes add up to 3, so 3-old-master is the remaining node.
				wantErrorText(t, "the replicas", resptest.Dial(t, addrOf(third)).Words("SENTINEL REPLICAS mymaster"),
					addrOf(old), "flags s_down,slave", addrOf(3-old-master), "flags slave")

				hangs[old].Store(false)
				// Once healed, the old master must return as a replica, without regaining its role.
				m.setLinksOf(hostOf(old), workingLink, workingLink)
				time.Sleep(20 * time.Second)
				wantErrorText(t, "the next event", resptest.Words(events.Receive()), "-sdown slave "+addrOf(old))
				if now := m.masterAt(0, 1, 2); now != master {
					t.Errorf("after the fault was healed, the master is %d, want %d", now, master)
				}
			})
		})
	}
}

func TestSentinel_FlagsAKilledMasterImmediately(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		old, second, _ := m.formWithDiscovery(nil)
		m.running[old].Kill()
		time.Sleep(100 * time.Millisecond)
		resptest.Dial(t, addrOf(second)).Want(resptest.Contains("s_down,master"), "SENTINEL MASTER mymaster")
	})
}

// When the master shuts down gracefully, its successor must be announced only after the master has
// sent its last reply, and must have every acknowledged write.
func TestSentinel_NamesTheSuccessorAfterTheLastReply(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		old, second, third := m.formWithDiscovery(nil)
		events := resptest.Dial(t, addrOf(second), "PSUBSCRIBE +s[wd]*")
		// Let the connections become idle, because a stopping node waits for recently used ones.
		time.Sleep(5 * time.Second)
		writer := resptest.Dial(t, addrOf(old))
		stopped := make(chan error, 1)
		go func() { stopped <- m.nodes[old].Close(t.Context()) }()
		done := m.nodes[old].Done()
		defer func() { <-done }()
		acknowledged := 0
		for strings.HasPrefix(writer.Do("INCR b"), ":") {
			acknowledged++
		}
		writer.Close()
		events.Want([]any{"pong", ""}, "PING") // no event so far
		master := m.masterAt(second, third)    // the query waits until there is a successor
		switched := fmt.Sprintf("mymaster %s 8342 %s 8342", hostOf(old), hostOf(master))
		events.WantNext([]any{"pmessage", "+s[wd]*", "+switch-master", switched})
		resptest.Dial(t, addrOf(master)).Want(acknowledged+1, "INCR b")
		if err := <-stopped; err != nil {
			t.Fatal(err)
		}

		// When the old master restarts, the master that it has stored is out of date.
		m.kill(old)
		resptest.Dial(t, addrOf(master)).Want("+OK", "SENTINEL FAILOVER mymaster")
		if err := m.launch(old); err != nil {
			t.Fatal(err)
		}
		for c := resptest.Dial(t, discoveryAddrOf(old)); resptest.Match(c.Do(getMasterCommand), resptest.NilArray); {
			time.Sleep(time.Millisecond)
		}
		m.masterAt(old, second, third)
	})
}

func TestSentinel_AnonymousClientDoesNotDelayTheSuccessor(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		old, second, _ := m.formWithDiscovery(nil)
		events := resptest.Dial(t, addrOf(second), "SUBSCRIBE +switch-master")
		time.Sleep(5 * time.Second)
		anonymous := resptest.Dial(t, discoveryAddrOf(old))
		stopped := make(chan error, 1)
		go func() { stopped <- m.nodes[old].Close(t.Context()) }()
		for resptest.Match(anonymous.Do("PING"), "+PONG") {
			time.Sleep(10 * time.Millisecond)
		}
		// The node now waits one second for this client to close its side of the connection.
		began := time.Now()
		events.WantNext(resptest.Contains("mymaster"))
		if took := time.Since(began); took > 700*time.Millisecond {
			t.Errorf("the successor was announced after %v, want no wait for the client", took)
		}
		if err := <-stopped; err != nil {
			t.Fatal(err)
		}
	})
}

func TestSentinel_DiscoveryPortLimitsInputAndOutput(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const discovery = "127.0.0.1:26379"
		vegadbtest.Start(t, func(c *vegadb.Config) { c.SentinelAddr = discovery })
		// A short request with many arguments is accepted, but a request of 20 KB is not.
		resptest.Dial(t, discovery).Want([]any{"subscribe", "a", 1}, "SUBSCRIBE a b c d e f g h i j k")
		word := strings.Repeat("x", 10_000)
		resptest.Dial(t, discovery).Want("-ERR Protocol error...", "AUTH", word, word)

		flood := strings.Repeat(resptest.Inline("PING "+word), 2000)
		if _, err := resptest.Dial(t, discovery).Write([]byte(flood)); err == nil {
			t.Error("the server buffered 20 MB of replies for an unauthenticated client, want a disconnect")
		}
	})
}

func TestSentinel_ListsSentinelsOfTheSameKindOfPort(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.formWithDiscovery(nil)
		for addr, port := range map[string]string{addrOf(0): "8342", discoveryAddrOf(0): "26379"} {
			wantErrorText(t, addr, resptest.Dial(t, addr).Words("SENTINEL SENTINELS mymaster"),
				"ip 10.0.0.2 port "+port, "ip 10.0.0.3 port "+port)
		}
	})
}

func TestSentinel_DiscoveryPortServesNothingElse(t *testing.T) {
	t.Parallel()
	const discovery = "127.0.0.1:26379"
	for _, password := range []string{"", "secret"} {
		bubble.Test(t, func(t *testing.T) {
			n := vegadbtest.Start(t, func(c *vegadb.Config) {
				c.SentinelAddr = discovery
				c.RequirePass = password
				c.ACLPasswordHash = config.HashSHA256
				c.MaxConnections = 6
			})
			c := resptest.Dial(t, discovery, "AUTH default secret", "HELLO 3 AUTH default secret", "CLIENT SETNAME a")
			c.WantWords("sentinel mymaster", "ROLE")
			wantErrorText(t, "INFO", c.Do("INFO"), "redis_mode:sentinel",
				"master0:name=mymaster,status=ok,address="+n.Addr())
			if got := c.Do("INFO keyspace memory stats replication"); strings.Contains(got, "#") {
				t.Errorf("INFO = %q, want no sections about the data", got)
			}
			for _, command := range []string{
				"GET k", "SET k v", "MOVE k 1", "KEYS *", "MULTI", "RESET", "MONITOR", "SYNC", "SHUTDOWN",
				"EVAL return 0", "CLIENT LIST", "CONFIG GET *", "ACL LIST", "PUBSUB CHANNELS", "SSUBSCRIBE news",
				"PUBLISH +switch-master forged", "SENTINEL FAILOVER mymaster",
			} {
				c.Want("-ERR unknown command at sentinel-addr...", command)
			}
			c.Want("-ERR a client of sentinel-addr may have...", "SUBSCRIBE", strings.Repeat("x", 200))
			c.Want("+OK", "CLIENT TRACKING ON BCAST")
			id := c.Int("CLIENT ID")

			// The port must reject the native protocol, and a fourth connection.
			subscriber := resptest.Dial(t, discovery, "PSUBSCRIBE *")
			native := resptest.Dial(t, discovery)
			native.SendRaw(string([]byte{wire.MagicByte}) + "VDB\r\n")
			native.WantNext("-ERR...")
			resptest.Dial(t, discovery).WantNext("-ERR max number of clients reached")

			application := resptest.Dial(t, n.Addr(), "AUTH default secret", "CONFIG SET notify-keyspace-events KEA")
			// Nothing done on the client port may reach the discovery clients: no invalidation,
			// keyspace event, forged announcement or pause.
			application.Want("-ERR...", "CLIENT TRACKING ON BCAST REDIRECT", id)
			application.Want("+OK", "SET k v")
			application.Want(0, "PUBLISH +switch-master forged")
			application.Want("+OK", "CLIENT PAUSE 3600000")
			time.Sleep(time.Minute) // longer than handshake-timeout
			subscriber.Want([]any{"pong", ""}, "PING")
			c.WantWords(strings.ReplaceAll(n.Addr(), ":", " "), getMasterCommand)
		})
	}
}
