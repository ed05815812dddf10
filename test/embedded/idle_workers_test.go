//go:build integration || long

package embedded

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests the cost of idle queue workers, which repeatedly send blocking commands such as
// BLPOP or XREADGROUP and find nothing. Such polls must write nothing to the log, yet they must
// still notice every change, and a new entry must wake only the workers that receive it.
//
// All tests run on a simulated clock and network. c.Want(reply, command) sends a command and checks
// its reply. WantNext checks the reply to a command that was sent earlier. keyInPartition(prefix,
// p) returns a key in partition p of 12. A router is a server that only forwards requests.

// queueServer is a single node or a cluster. addrs lists the nodes' addresses, followed by the
// address of a router.
type queueServer struct {
	nodes []*vegadb.Node
	addrs []string
}

// onQueueServers runs test on a single node, and on a cluster whose leaders are spread across its
// nodes.
func onQueueServers(t *testing.T, test func(*testing.T, *queueServer)) {
	t.Parallel()
	run := func(t *testing.T, nodes ...*vegadb.Node) {
		s := &queueServer{nodes: nodes}
		for _, n := range nodes {
			s.addrs = append(s.addrs, n.Addr())
		}
		s.addrs = append(s.addrs, inprocess.StartRouter(t, s.addrs).Addr())
		test(t, s)
	}
	bubble.Run(t, "single node", func(t *testing.T) { run(t, vegadbtest.Start(t)) })
	bubble.Run(t, "cluster", func(t *testing.T) {
		cluster := startThreeNodes(t, spreadPartitions)
		keepLeadersSpread(t, cluster)
		run(t, cluster.Nodes()...)
	})
}

// entriesDuring returns the number of log entries that the nodes write while work runs.
func (s *queueServer) entriesDuring(work func()) uint64 {
	count := func() (n uint64) {
		for _, node := range s.nodes {
			if facts := node.Facts(); facts.Cluster != nil {
				n += facts.Cluster.Raft.Applied
			} else {
				n += facts.Log.Records
			}
		}
		return n
	}
	before := count()
	// First wait until earlier work has finished, that is, until the count is stable for this much
	// simulated time.
	const quiet = 200 * time.Millisecond
	for time.Sleep(quiet); count() != before; time.Sleep(quiet) {
		before = count()
	}
	work()
	return count() - before
}

func TestBlockingPop_IsNotLoggedIfItFindsNothing(t *testing.T) {
	keys := strings.NewReplacer("@a", keyInPartition("a", 1), "@b", keyInPartition("b", 2),
		"@s", keyInPartition("s", 3), "@t", keyInPartition("t", 4))
	onQueueServers(t, func(t *testing.T, s *queueServer) {
		admin := dialRESP3(t, s.addrs[0])
		// The stream is so large that a coordinator does not fetch it from its leader.
		large := strings.Repeat("x", 300<<10)
		for _, key := range []string{keys.Replace("@s"), keys.Replace("@t")} {
			admin.Want("1-1", "XADD", key, "1-1", "f", large)
			admin.Want("+OK", "XGROUP CREATE", key, "g", "$")
			admin.Want(nil, "XREADGROUP GROUP g c BLOCK 1 STREAMS", key, ">")
			admin.Want(0, "XGROUP CREATECONSUMER", key, "g", "c") // the consumer already exists
		}
		for _, addr := range s.addrs {
			c := dialRESP3(t, addr, "VEGA CONSISTENCY local")
			for _, pop := range []string{
				"BLPOP @a 0.1", "BRPOP @a @b 0.1", "BLMOVE @a @b LEFT LEFT 0.1", "BRPOPLPUSH @a @a 0.1",
				"BLMPOP 0.1 2 @b @a LEFT", "BZPOPMIN @b 0.1", "BZMPOP 0.1 2 @a @b MAX",
				"XREAD BLOCK 100 STREAMS @s @t $ $", "XREADGROUP GROUP g c BLOCK 100 STREAMS @s >",
				"XREADGROUP GROUP g c BLOCK 100 STREAMS @s @t > >",
			} {
				n := s.entriesDuring(func() {
					for range 3 {
						c.Want(nil, keys.Replace(pop))
					}
				})
				if n != 0 {
					t.Errorf("%s at %s wrote %d log entries, want none", pop, addr, n)
				}
			}
			db := inprocess.Open(t, client.Options{Addresses: []string{addr}})
			n := s.entriesDuring(func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if element, err := db.List("jobs").PopLeft(ctx, client.WithWait()); err == nil {
					t.Errorf("PopLeft returned %q, want a timeout", element)
				}
			})
			if n != 0 {
				t.Errorf("PopLeft at %s wrote %d log entries, want none", addr, n)
			}
		}
	})
}

// A peek must never take an element, even if its keys span partitions or it is sent to the
// coordinator, where it is rejected.
func TestPeek_NeverTakesAnElement(t *testing.T) {
	onQueueServers(t, func(t *testing.T, s *queueServer) {
		c := dialRESP3(t, s.addrs[0])
		c.Want(1, "RPUSH b job")
		for _, addr := range s.addrs {
			db := nodeclient.Of(inprocess.Open(t, client.Options{Addresses: []string{addr}}))
			for _, flags := range []uint8{0, wire.CommandAcross} {
				for _, pop := range []string{"BLPOP b 0", "BLPOP a b 0", "BLMOVE b a LEFT LEFT 0"} {
					req := wire.Request{Op: wire.OpCommand, OpFlags: wire.CommandReads | flags}
					req.Body = wire.AppendCommand(nil, 2, strings.Fields(pop))
					var reply wire.Response
					err := db.Forward(t.Context(), 0, &req, &reply)
					if err != nil || (reply.Status != wire.InvalidArgument && string(reply.Body) != ":1\r\n") {
						t.Errorf("the peek %s at %s returned %q, %v; want 1 or a rejection", pop, addr, reply.Body, err)
					}
					c.Want(1, "LLEN b")
				}
			}
		}
	})
}

// A blocking command normally tries to pop first, and only then waits at the leader in a long poll.
// For a worker whose previous command timed out, the server skips that first attempt. The poll must
// detect every change that the attempt would have detected.
func TestBlockingPop_IdleWorkerSeesChangesBetweenPolls(t *testing.T) {
	onQueueServers(t, func(t *testing.T, s *queueServer) {
		other := dialRESP3(t, s.addrs[0])
		for _, addr := range s.addrs {
			for change, want := range map[string]any{"RPUSH b job": []any{"b", "job"}, "SET b 1": "-WRONGTYPE..."} {
				worker := dialRESP3(t, addr)
				worker.Send("BLPOP a b 1")
				time.Sleep(time.Second / 2)
				// This read makes the leaders confirm their leadership, which also confirms that
				// the keys are empty.
				other.Want(0, "EXISTS a b")
				worker.WantNext(nil)
				other.Do(change)
				worker.Want(want, "BLPOP a b 1")
				other.Do("DEL b")
			}
		}
	})
}

// Each command is sent on a new connection with a minimal timeout, so its duration consists of the
// round trips that it needs to start waiting and to confirm that its keys are empty.
func TestBlockingCommands_RoundTripsDoNotGrowWithTheirKeys(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		z := newZonedCluster(m)
		m.placeLeaders("spread")
		many := newManyKeys(9000, strings.Fields(z.keys.Replace("$a $x $y"))...).absent
		few := many[:24]
		for _, command := range []func(keys []string) []any{
			func(keys []string) []any { return []any{"BLPOP", keys, "0.001"} },
			func(keys []string) []any { return []any{"BZMPOP 0.001", len(keys), keys, "MIN"} },
			func(keys []string) []any {
				return []any{"XREAD BLOCK 1 STREAMS", keys, slices.Repeat([]string{"$"}, len(keys))}
			},
		} {
			for _, server := range z.servers {
				measure := func(keys []string) int {
					c := dialRESP3(t, server)
					began := time.Now()
					c.Want(nil, command(keys)...)
					return toRoundTrips(time.Since(began))
				}
				limit := measure(few) + 2 // background work can add or save a round trip
				for _, keys := range [][]string{many[:300], many} {
					if got := measure(keys); got > limit {
						t.Errorf("%v with %d keys took %d round trips at %s, want at most %d",
							command(nil)[0], len(keys), got, server, limit)
					}
				}
			}
		}
	})
}

// queueWorkers lists the ways in which a worker can wait on the key @, each with the commands that
// prepare the key, add a job, and show that the job is still there.
var queueWorkers = []struct{ prepare, pop, push, count string }{
	{"PING", "BRPOP @ 1", "RPUSH @ job", "LLEN @"},
	{"PING", "BLPOP a b @ 0", "RPUSH @ job", "LLEN @"},
	{"PING", "BLMOVE @ a LEFT LEFT 1", "RPUSH @ job", "LLEN @"},
	{"PING", "BZPOPMIN @ 1", "ZADD @ 1 job", "ZCARD @"},
	{"XGROUP CREATE @ g $ MKSTREAM", "XREADGROUP GROUP g c BLOCK 1000 STREAMS @ >", "XADD @ * f job",
		`EVAL "return #redis.call('XREADGROUP', 'GROUP', 'g', 'd', 'STREAMS', KEYS[1], '>')" 1 @`},
}

// While a server is isolated, TCP keeps its requests and delivers them when the network heals. They
// must not take jobs that were added after their workers had left.
func TestIdleWorkers_TakeNoJobAfterTheyHaveLeft(t *testing.T) {
	for i, name := range []string{"leader", "follower", "router"} {
		t.Run(name, func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				m.form()
				m.startRouter()
				leader := m.leaderOfB()
				server := []string{addrOf(leader), addrOf((leader + 1) % 3), routerAddr}[i]
				healthy := resptest.Dial(t, addrOf((leader+2)%3))
				withKey := func(command string, i int) string {
					return strings.ReplaceAll(command, "@", fmt.Sprint("{b}", i))
				}
				var workers sync.WaitGroup
				work := func(pop string) {
					c := resptest.Dial(t, server)
					time.AfterFunc(10*time.Second, func() { c.Close() }) // a router keeps blocked clients
					workers.Go(func() {
						reply := c.Do(pop)
						for reply == "*-1\r\n" {
							reply = c.Do(pop)
						}
						if !resptest.Lost(reply) {
							t.Errorf("%s returned %q, want the connection to be closed", pop, reply)
						}
					})
				}
				for i, w := range queueWorkers {
					healthy.Want(resptest.Any, withKey(w.prepare, i))
					work(withKey(w.pop, i))
				}
				db := inprocess.Open(t, client.Options{Addresses: []string{server}})
				workers.Go(func() {
					for range 10 {
						ctx, cancel := context.WithTimeout(t.Context(), time.Second)
						_, err := db.List("{b}0").PopLeft(ctx, client.WithWait())
						cancel()
						if errors.Is(err, client.ErrUnknownOutcome) {
							t.Errorf("PopLeft on an idle queue returned %v, want a definite failure", err)
						}
					}
				})
				time.Sleep(2500 * time.Millisecond)
				setLinks := func(p simnet.Path) {
					host, _, _ := strings.Cut(server, ":")
					for i := range m.nodes {
						if hostOf(i) != host {
							m.setLink(host, hostOf(i), p)
						}
					}
				}
				setLinks(simnet.Path{Cut: true})
				// Old requests are delivered only if the server retransmits before the leader does.
				resptest.Dial(t, server).Send("INCR b")
				time.Sleep(3200 * time.Millisecond)
				work("BRPOP {b}0 1") // this worker has not found the queue empty yet
				workers.Wait()

				for i, w := range queueWorkers {
					healthy.Want(resptest.Any, withKey(w.push, i))
				}
				setLinks(workingLink)
				time.Sleep(time.Minute)
				for i, w := range queueWorkers {
					healthy.Want(1, withKey(w.count, i))
				}
			})
		})
	}
}

// Twelve consumers wait in each of the groups g and h, along with twelve plain readers. A new entry
// must reach all readers, but only the first consumer of each group.
func TestXAdd_WakesOnlyTheConsumersThatGetItsEntries(t *testing.T) {
	onQueueServers(t, func(t *testing.T, s *queueServer) {
		producer := dialRESP3(t, s.addrs[0], "XGROUP CREATE s g $ MKSTREAM", "XGROUP CREATE s h $")
		wait := func(i int, command string) *resptest.Client {
			c := dialRESP3(t, s.addrs[i%len(s.addrs)])
			c.Send(command)
			time.Sleep(100 * time.Millisecond) // let the client join the wait queue
			return c
		}
		var inG, inH, readers []*resptest.Client
		for i := range 12 {
			inG = append(inG, wait(i, fmt.Sprintf("XREADGROUP GROUP g c%d COUNT 1 BLOCK 0 STREAMS s >", i)))
			inH = append(inH, wait(i, fmt.Sprintf("XREADGROUP GROUP h c%d BLOCK 0 CLAIM 99999 STREAMS s >", i)))
			readers = append(readers, wait(i, "XREAD COUNT 1 BLOCK 0 STREAMS s $"))
		}
		wantEntry := func(id string, clients ...*resptest.Client) {
			t.Helper()
			for _, c := range clients {
				if reply := c.Receive(); !strings.Contains(reply, id) {
					t.Errorf("a consumer received %q, want the entry %s", reply, id)
				}
			}
		}
		n := s.entriesDuring(func() {
			producer.Want("1-1", "XADD s 1-1 f v")
			wantEntry("1-1", append(readers, inG[0], inH[0])...)
			time.Sleep(time.Second)
		})
		// The XADD itself and one delivery in each of the two groups are logged. Waking any other
		// consumer would add entries.
		if n > 3 {
			t.Errorf("XADD caused %d log entries, want one for itself and one for each group", n)
		}

		// The next consumer in group g disconnects, so the three new entries go to the following
		// three, one each. The consumers in group h have no COUNT, so one of them receives all
		// three.
		inG[1].Conn.Close()
		producer.DoAll("MULTI", "XADD s 2-1 f v", "XADD s 2-2 f v", "XADD s 2-3 f v", "EXEC")
		wantEntry("2-", inG[2], inG[3], inG[4])
		wantEntry("2-3", inH[1])
		// Destroying the group wakes its remaining consumers with an error.
		producer.Want(1, "XGROUP DESTROY s g")
		for _, c := range inG[5:] {
			c.WantNext("-NOGROUP...")
		}
	})
}

// Empty polls are not logged, but XINFO CONSUMERS must still count them as activity, on every node
// and after a failover.
func TestXInfo_NeverShowsAPollingConsumerAsIdle(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		// m.form has started three nodes, numbered 0 to 2. leaderOfB returns the one that leads the
		// partition of the key b, and m.kill crashes a node.
		leader := m.leaderOfB()
		survivor := (leader + 1) % 3
		worker := resptest.Dial(t, addrOf(survivor), "XGROUP CREATE b g $ MKSTREAM")
		wantIdle := func(node int, low, high time.Duration) {
			t.Helper()
			var ms int
			reply := resptest.Dial(t, addrOf(node)).Words("XINFO CONSUMERS b g")
			_, err := fmt.Sscanf(reply, "name c pending 0 idle %d", &ms)
			if idle := time.Duration(ms) * time.Millisecond; err != nil || idle < low || idle > high {
				t.Errorf("XINFO at node %d returned %q, want an idle time from %v to %v", node, reply, low, high)
			}
		}
		poll := func(times int) {
			for range times {
				worker.Want(resptest.NilArray, "XREADGROUP GROUP g c BLOCK 1000 STREAMS b >")
			}
		}
		// After 100 seconds of empty polls, the consumer must appear active. Its idle time must
		// grow once it stops.
		poll(100)
		for node := range m.nodes {
			wantIdle(node, 0, 2*time.Second)
		}
		time.Sleep(5 * time.Second)
		wantIdle(survivor, 5*time.Second, 8*time.Second)

		poll(1)
		// The new leader did not see the polls, but must not report the time since the last logged
		// activity.
		m.kill(leader)
		time.Sleep(5 * time.Second)
		wantIdle(survivor, 0, 7*time.Second)
		time.Sleep(2 * time.Minute)
		wantIdle(survivor, time.Minute, 127*time.Second)
	})
}
