package bus

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// cluster connects several buses through a simulated network that delays and reorders requests, and
// whose links can be cut. Servers are identified by their index, so in newCluster(t, seed, 3, 1),
// servers 0 to 2 are nodes and server 3 is a router. Node 0 leads every partition unless a test
// changes leaders. The tests run under synctest, so their sleeps take no real time.
type cluster struct {
	t     *testing.T
	nodes int // servers with an index below this are nodes; the rest are routers

	mu      sync.Mutex
	random  *rand.Rand
	servers []*server
	cut     map[[2]int]bool
	leaders map[int]int // leader of each partition
}

// server represents one run of a process. It has at most one subscriber.
type server struct {
	*Bus
	received     []string // guarded by cluster.mu
	disconnected bool     // guarded by cluster.mu
}

func newCluster(t *testing.T, seed uint64, nodes, routers int) *cluster {
	c := &cluster{t: t, nodes: nodes, random: rand.New(rand.NewPCG(seed, 0)), servers: make([]*server, nodes+routers)}
	c.cut = map[[2]int]bool{}
	c.leaders = map[int]int{}
	for i := range c.servers {
		c.start(i)
	}
	return c
}

// locked calls f with c.mu held and returns its result.
func locked[T any](c *cluster, f func() T) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return f()
}

func (c *cluster) server(i int) *server { return locked(c, func() *server { return c.servers[i] }) }
func (c *cluster) intN(n int) int       { return locked(c, func() int { return c.random.IntN(n) }) }

// start starts server i. If the server is already running, start simulates a restart.
func (c *cluster) start(i int) {
	s := new(server)
	s.Bus = New(Options{
		Router:  i >= c.nodes,
		Buffers: budget.New(func() int64 { return 1 << 30 }),

		Epoch:          context.Background,
		Starting:       func() bool { return false },
		AppliedIndexes: func() []uint64 { return nil },
		Peers: func(context.Context) (ids []string, _ error) {
			for n := range c.nodes {
				if n != i {
					ids = append(ids, strconv.Itoa(n))
				}
			}
			return ids, nil
		},
		Send: func(ctx context.Context, node string, body []byte) ([]byte, error) {
			to, _ := strconv.Atoi(node)
			if err := c.travel(ctx, i, to); err != nil {
				return nil, err
			}
			reply, _, err := c.server(to).Serve(ctx, body)
			return reply, errors.Join(err, c.travel(ctx, to, i))
		},
		Leads: func(partition int) bool { return locked(c, func() bool { return c.leaders[partition] == i }) },
		Deliver: func(m *wire.Message) {
			c.mu.Lock()
			defer c.mu.Unlock()
			if !s.disconnected {
				s.received = append(s.received, string(m.Payload))
			}
		},
		// Every node counts one local subscriber, whether or not the test has subscribed on it.
		Receivers:  func(*wire.Message) int { return 1 },
		Disconnect: func() { locked(c, func() bool { s.disconnected = true; return true }) },
	})
	c.t.Cleanup(s.Close)
	old := c.server(i)
	c.mu.Lock()
	c.servers[i] = s
	c.mu.Unlock()
	if old != nil {
		old.Close()
	}
}

// travel simulates the network delay of a request or reply. If the link is cut, it waits until the
// link is restored, as TCP does.
func (c *cluster) travel(ctx context.Context, from, to int) error {
	for ctx.Err() == nil {
		time.Sleep(time.Duration(500+c.intN(4000)) * time.Microsecond)
		if !locked(c, func() bool { return c.cut[[2]int{from, to}] }) {
			return ctx.Err()
		}
		time.Sleep(20 * time.Millisecond)
	}
	return ctx.Err()
}

// isolate cuts the links between target and the others, waits for d, and then restores all links.
func (c *cluster) isolate(d time.Duration, target int, others ...int) {
	c.mu.Lock()
	for _, other := range others {
		c.cut[[2]int{target, other}] = true
		c.cut[[2]int{other, target}] = true
	}
	c.mu.Unlock()
	time.Sleep(d)
	c.mu.Lock()
	clear(c.cut)
	c.mu.Unlock()
}

// subscribe adds a subscriber to channel "c" on each of the given servers, and waits for
// confirmation.
func (c *cluster) subscribe(servers ...int) {
	for _, i := range servers {
		c.servers[i].Subscribe(wire.KindChannel, "c")
		if _, err := Wait(c.t.Context(), c.servers[i].Confirm); err != nil {
			c.t.Fatalf("subscribing at server %d: %v", i, err)
		}
	}
}

func message(payload string) wire.Message {
	return wire.Message{Channel: []byte("c"), Payload: []byte(payload)}
}

func (c *cluster) publish(via int, payload string) (int64, error) {
	return Wait(c.t.Context(), func(done Done) { c.server(via).Publish(message(payload), done) })
}

// apply applies a log entry with a single message on the given nodes. For example, apply(0, 7, a,
// "m", 1, 2) applies entry 7 of partition 0, with the message "m", on nodes 1 and 2. a.Token
// identifies the commit, and a.Parts is the number of partitions that it spans. Tests use multiples
// of 1<<20 as tokens, because the bus derives further IDs by adding to a token.
func (c *cluster) apply(partition int, index uint64, a wire.Announcement, payload string, nodes ...int) {
	a.Messages = []wire.Message{message(payload)}
	for _, i := range nodes {
		if err := c.server(i).Applied(partition, index, a.Append(nil)); err != nil {
			c.t.Fatalf("Applied: %v", err)
		}
	}
}

// want waits for all timeouts to pass, and then checks that the subscribers on the given servers
// are still connected and have received exactly payloads.
func (c *cluster) want(payloads []string, servers ...int) {
	c.t.Helper()
	time.Sleep(5 * time.Second)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, i := range servers {
		if s := c.servers[i]; s.disconnected || !slices.Equal(s.received, payloads) {
			c.t.Errorf("server %d received %q (disconnected: %v), want %q and no disconnect",
				i, s.received, s.disconnected, payloads)
		}
	}
}

func TestBus_DeliversEachConfirmedMessageInOrderOrDisconnects(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { runFaults(t, seed) }) })
	}
}

// runFaults publishes a sequence of causally ordered messages, each through a random server, while
// random servers are restarted or isolated. Every subscriber must receive all confirmed messages in
// order, or a prefix of them if it was disconnected. Only a server that was isolated for at least
// lossTimeout may disconnect its subscriber.
func runFaults(t *testing.T, seed uint64) {
	// Alternate between three and five nodes, always with two routers.
	nodes := 3 + 2*int(seed%2)
	c := newCluster(t, seed, nodes, 2)
	var all []int
	for i := range c.servers {
		all = append(all, i)
	}
	c.subscribe(all...)
	subscribers := slices.Clone(c.servers)
	restarted := map[int]bool{}
	mayDisconnect := map[int]bool{}
	var faults sync.WaitGroup
	faults.Go(func() {
		for range 3 {
			time.Sleep(time.Duration(c.intN(300)) * time.Millisecond)
			victim := c.intN(len(all))
			switch c.intN(4) {
			case 0:
				restarted[victim] = true
				c.start(victim)
			case 1:
				// Cut a single link. The victim can still catch up through the other nodes.
				c.isolate(6*time.Second, victim, c.intN(len(all)))
			case 2:
				// Isolate the victim for less than lossTimeout.
				c.isolate(2*time.Second, victim, all...)
			default:
				mayDisconnect[victim] = true
				c.isolate(time.Duration(4+c.intN(20))*time.Second, victim, all...)
			}
			time.Sleep(time.Second)
		}
	})
	faultsDone := make(chan struct{})
	go func() {
		faults.Wait()
		close(faultsDone)
	}()

	var confirmed []string
	for n := 0; ; n++ {
		select {
		case <-faultsDone:
		case <-time.After(time.Duration(c.intN(60)) * time.Millisecond):
			at := c.intN(len(all))
			// The fence orders this message after the previous one, which may have used another
			// server.
			if c.server(at).Fence(t.Context()) != nil {
				continue
			}
			if _, err := c.publish(at, fmt.Sprint(n)); err == nil {
				confirmed = append(confirmed, fmt.Sprint(n))
			}
			continue
		}
		break
	}
	time.Sleep(5 * time.Second)
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, s := range subscribers {
		// Ignore unconfirmed messages, which may or may not have been delivered.
		got := slices.DeleteFunc(s.received, func(m string) bool { return !slices.Contains(confirmed, m) })
		want := confirmed
		if s.disconnected || restarted[i] {
			want = confirmed[:min(len(got), len(confirmed))]
		}
		if !slices.Equal(got, want) {
			t.Errorf("server %d received %q, want %q", i, got, want)
		}
		if s.disconnected && !mayDisconnect[i] {
			t.Errorf("server %d disconnected its subscriber even though it could have caught up", i)
		}
	}
}

func TestBus_APausedNodeDelaysPublishersOnceAndThenCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 1)
		c.subscribe(0, 2, 3)
		go c.isolate(3*time.Second, 2, 0, 1, 3)
		synctest.Wait()
		// Node 2 is isolated. The first message waits for lagTimeout, which marks the node as
		// lagging. The second must not wait for it.
		for i, limit := range []time.Duration{time.Second, 20 * time.Millisecond} {
			began := time.Now()
			if _, err := c.publish(0, fmt.Sprint(i)); err != nil || time.Since(began) > limit {
				t.Errorf("message %d took %v with error %v, want at most %v", i, time.Since(began), err, limit)
			}
		}
		c.want([]string{"0", "1"}, 0, 2, 3)
	})
}

func TestBus_AnIsolatedNodeRejectsMessagesAndDisconnectsOnlyItsOwnSubscribers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.subscribe(0, 1, 2)
		go c.isolate(time.Minute, 0, 1, 2)
		synctest.Wait()
		// The first message times out with an unknown outcome. The node then knows that it is
		// isolated, and rejects the second without sending it.
		for _, want := range []error{ErrUnconfirmed, ErrIsolated} {
			if _, err := c.publish(0, "lost"); err != want {
				t.Errorf("Publish = %v, want %v", err, want)
			}
		}
		// The first publish took requestTimeout. Wait until 5 seconds, more than lossTimeout, have
		// passed in total.
		time.Sleep(5*time.Second - requestTimeout)
		if !locked(c, func() bool { return c.servers[0].disconnected }) {
			t.Error("the isolated node still has its subscriber after five seconds")
		}
		time.Sleep(time.Minute)
		if _, err := c.publish(0, "healed"); err != nil {
			t.Errorf("Publish after the network partition healed: %v", err)
		}
		c.want([]string{"healed"}, 1, 2)
	})
}

// While a router is isolated, a message is published and then all nodes restart, which loses the
// message. The router must disconnect its subscriber rather than deliver the next message after a
// gap.
func TestBus_ARouterNoticesThatAllNodesLostAMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 1)
		c.subscribe(3)
		go c.isolate(time.Second, 3, 0, 1, 2)
		time.Sleep(2 * pullWait) // wait for the router's last pull to finish
		if n, err := c.publish(0, "lost"); err != nil || n != 2 {
			t.Fatalf("Publish = %d, %v; want 2 subscribers (the node's and the router's)", n, err)
		}
		for i := range 3 {
			c.start(i)
		}
		time.Sleep(time.Second)
		if _, err := c.publish(0, "past the gap"); err != nil {
			t.Fatalf("Publish after the restart: %v", err)
		}
		time.Sleep(4 * time.Second)
		c.mu.Lock()
		defer c.mu.Unlock()
		if s := c.servers[3]; !s.disconnected || len(s.received) > 0 {
			t.Errorf("the router's subscriber received %q (disconnected: %v), want no messages and a disconnect",
				s.received, s.disconnected)
		}
	})
}

func TestBus_ANodeThatMissedASubscriptionGetsTheWholeTableAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 1)
		router := c.servers[3]
		router.Subscribe(wire.KindChannel, "other")
		time.Sleep(time.Second)
		// Node 2 is isolated while the router subscribes to "c", so it misses that change to the
		// router's table.
		go c.isolate(3500*time.Millisecond, 2, 0, 1, 3)
		synctest.Wait()
		c.subscribe(3)
		time.Sleep(time.Minute)
		if m := message(""); c.servers[2].Receivers(&m) != 2 {
			t.Errorf("Receivers() = %d, want 2 (the node's subscriber and the router's)", c.servers[2].Receivers(&m))
		}
	})
}

func TestApplied_FollowersSendMessagesIfTheLeaderDoesNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 5, 1)
		c.subscribe(1, 4, 5)
		c.apply(0, 7, wire.Announcement{Token: 1 << 20, Parts: 1}, "sent", 0, 1, 2)
		c.apply(0, 8, wire.Announcement{Token: 2 << 20, Parts: 1}, "taken over", 1, 2) // the leader has crashed
		c.want([]string{"sent", "taken over"}, 1, 4, 5)
	})
}

// The leader, node 0, never applies entry 7, as if it had installed a snapshot. It must hold back
// entry 9 until node 1 has sent the earlier message.
func TestApplied_ALeaderWaitsForTheMessagesThatItsSnapshotSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.subscribe(0, 1, 2)
		c.apply(0, 7, wire.Announcement{Token: 1 << 20, Parts: 1}, "skipped", 1)
		c.apply(0, 9, wire.Announcement{Token: 2 << 20, Parts: 1}, "next", 0, 1)
		c.want([]string{"skipped", "next"}, 0, 1, 2)
	})
}

func TestApplied_ACommitAcrossPartitionsKeepsItsPlaceInBothLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 1)
		c.leaders[1] = 1
		c.subscribe(0, 1, 2, 3)
		// The commit "both" spans two partitions. It precedes "after" in the log of partition 0 and
		// follows "before" in the log of partition 1, so only one delivery order is valid.
		c.apply(0, 5, wire.Announcement{Token: 2 << 20, Part: 0, Parts: 2}, "both", 0)
		c.apply(0, 6, wire.Announcement{Token: 3 << 20, Parts: 1}, "after", 0)
		time.Sleep(100 * time.Millisecond) // the other leader is slow
		c.apply(1, 8, wire.Announcement{Token: 1 << 20, Parts: 1}, "before", 1)
		c.apply(1, 9, wire.Announcement{Token: 2 << 20, Part: 1, Parts: 2}, "both", 1)
		c.want([]string{"before", "both", "after"}, 0, 1, 2, 3)
	})
}

func TestSplit_TheNewPartitionFollowsTheMessagesOfItsParent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.leaders[1] = 1
		c.subscribe(0, 1, 2)
		c.apply(0, 5, wire.Announcement{Token: 1 << 20, Parts: 1}, "parent", 1) // the parent's leader is slow
		// Partition 1 splits off from partition 0. Node 1 leads it, but must send "parent" first.
		c.servers[1].Split(0, 1)
		c.apply(1, 7, wire.Announcement{Token: 2 << 20, Parts: 1}, "child", 1)
		c.want([]string{"parent", "child"}, 0, 1, 2)
	})
}

// The link between nodes 0 and 2 is cut, so node 2 misses two confirmed messages. A message that
// node 2 announces afterward must still be delivered after them.
func TestAnnounce_FollowsAMessageThatItsNodeHasMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.subscribe(0, 1, 2)
		go c.isolate(2*time.Second, 2, 0)
		time.Sleep(lagTimeout / 2)
		for _, payload := range []string{"gives up on the node", "missed"} {
			if _, err := c.publish(0, payload); err != nil {
				t.Fatalf("Publish: %v", err)
			}
		}
		c.servers[2].Announce(1<<20, []wire.Message{message("next")})
		c.want([]string{"gives up on the node", "missed", "next"}, 0, 1, 2)
	})
}

func FuzzServe(f *testing.F) {
	r := wire.Record{Position: wire.Position{Stream: 1, Seq: 1}, Server: 3, Flags: wire.RecordTableBegins | wire.RecordTableEnds}
	r.Messages = []wire.Message{message("m")}
	r.Subscriptions = []wire.Subscription{{Kind: wire.KindPattern, Count: 1, Name: []byte("c*")}}
	f.Add((&wire.Exchange{Server: 3, Flags: wire.ExchangePull | wire.ExchangeFilter, Records: []wire.Record{r}}).Append(nil))
	f.Add((&wire.Announcement{Token: 1, Parts: 2, Messages: r.Messages}).Append(nil))
	f.Fuzz(func(t *testing.T, body []byte) {
		synctest.Test(t, func(t *testing.T) {
			s := newCluster(t, 1, 1, 0).servers[0]
			_ = s.Applied(0, 1, body)
			if reply, _, err := s.Serve(t.Context(), body); err == nil && new(wire.Exchange).Decode(reply) != nil {
				t.Errorf("Serve returned a reply that cannot be decoded: %x", reply)
			}
			synctest.Wait()
		})
	})
}
