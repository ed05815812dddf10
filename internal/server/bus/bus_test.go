package bus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func TestHeartbeats_SlowDownWithoutSubscribersButKeepTheServerReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.isFast = true
		requestsIn := func(d time.Duration) int {
			before := locked(c, func() int { return c.requests })
			time.Sleep(d)
			return locked(c, func() int { return c.requests }) - before
		}
		c.subscribe(0)
		busy := requestsIn(4 * time.Second)
		c.server(0).o.Disconnect()
		time.Sleep(2 * staleTimeout)
		if quiet := requestsIn(4 * time.Second); quiet == 0 || quiet > busy/3 {
			t.Errorf("the server sent %d requests without a subscriber, want 1 to %d", quiet, busy/3)
		}
		c.within(time.Millisecond, "the next subscription", func() { c.subscribe(0) })
	})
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

// A router's first choice is random, so the test tries several.
func TestBus_ARouterPullsFromANodeThatIsNotSick(t *testing.T) {
	for seed := range uint64(6) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, seed, 3, 1)
			c.mu.Lock()
			c.members[3].Sick = []string{"0", "1"}
			c.mu.Unlock()
			c.subscribe(3)
			time.Sleep(2 * pullWait)
			b := c.server(3).Bus
			b.lock()
			defer b.unlock()
			if home := b.peers.all[(b.peers.home+int(b.server>>48))%3]; home.id != "2" {
				t.Errorf("the router pulls from node %s, want node 2", home.id)
			}
		})
	}
}

// The router's stream is still current, but the nodes have lost its earlier records.
func TestBus_ARouterWorksAsSoonAsAllNodesHaveRestarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 1)
		c.subscribe(0, 3)
		c.cutLinks(3, 0, 1, 2)
		time.Sleep(2 * lossTimeout)
		for i := range c.nodes {
			c.start(i)
		}
		c.heal()
		time.Sleep(staleTimeout)
		c.subscribe(3)
		if _, err := c.publish(3, "after"); err != nil {
			t.Errorf("Publish: %v", err)
		}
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
		// The node reports the problem until it is gone, even though no client is left to notice.
		for _, want := range []bool{true, false} {
			time.Sleep(30 * time.Second)
			if got := c.servers[0].Failing(); got != want {
				t.Errorf("Failing() = %v, want %v", got, want)
			}
		}
		if _, err := c.publish(0, "healed"); err != nil {
			t.Errorf("Publish after the network partition healed: %v", err)
		}
		c.want([]string{"healed"}, 1, 2)
	})
}

// Node 1 misses a message that nodes 0 and 2 confirm, and then node 2 is removed. One of two nodes
// intersects every new majority, but node 1 must not conclude that it is in sync with itself.
func TestBus_AMessageOfARemovedNodeIsNotLostSilently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.subscribe(1)
		c.cutLinks(1, 0, 2)
		if _, err := c.publish(2, "missed"); err != nil {
			t.Fatalf("Publish: %v", err)
		}
		c.mu.Lock()
		c.members = slices.Repeat([]wire.Members{{Epoch: 1, IDs: []string{"0", "1"}}}, 3)
		c.mu.Unlock()
		time.Sleep(lossTimeout)
		if !locked(c, func() bool { return c.servers[1].disconnected }) {
			t.Error("node 1 still has its subscriber, which has missed a message")
		}
		if _, err := c.publish(2, "minority"); err == nil {
			t.Error("the removed node published a message that reached only one of the two members")
		}
	})
}

// While node 2 was isolated, node 3 replaced it. Nodes 0 and 2 are a majority of the old members,
// and nodes 1 and 3 are a majority of the new ones. Only the new majority may confirm messages.
func TestBus_AnOutdatedMajorityConfirmsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 4, 0)
		c.members = slices.Repeat([]wire.Members{{Epoch: 3, IDs: []string{"0", "1", "3"}}}, 4)
		c.members[2] = wire.Members{Epoch: 1, IDs: []string{"0", "1", "2"}}
		c.cutLinks(0, 1, 3)
		c.cutLinks(2, 1, 3)
		c.subscribe(1, 3)
		if _, err := c.publish(2, "outdated"); err != ErrUnconfirmed {
			t.Errorf("Publish with an outdated majority = %v, want %v", err, ErrUnconfirmed)
		}
		c.heal()
		time.Sleep(lossTimeout)
		if _, err := c.publish(2, "healed"); err != nil {
			t.Errorf("Publish at an excluded node that reaches a majority: %v", err)
		}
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

// A majority confirms a message and then restarts. The other nodes were lagging, so they accept the
// next message without noticing the gap. The subscriber's server can reach only those nodes.
func TestBus_DoesNotPullPastAMessageThatARestartedMajorityLost(t *testing.T) {
	for name, at := range map[string]int{"node": 4, "router": 5} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 1, 5, 1)
				majority := []int{0, 1, 2}
				c.subscribe(at)
				for _, i := range majority {
					c.refuseFor(time.Minute, at, i)
				}
				time.Sleep(2 * pullWait) // wait for the pulls that are in flight
				for _, i := range majority {
					c.cutLinks(i, 3, 4, 5)
				}
				if _, err := c.publish(0, "lost"); err != nil {
					t.Fatalf("Publish: %v", err)
				}
				for _, i := range majority {
					c.start(i)
				}
				c.heal()
				time.Sleep(staleTimeout / 2)
				if err := c.server(0).Fence(t.Context()); err != nil {
					t.Fatalf("Fence after the restart: %v", err)
				}
				if _, err := c.publish(0, "past the gap"); err != nil {
					t.Fatalf("Publish after the restart: %v", err)
				}
				time.Sleep(lossTimeout)
				c.mu.Lock()
				defer c.mu.Unlock()
				if s := c.servers[at]; !s.disconnected || len(s.received) > 0 {
					t.Errorf("the subscriber received %q (disconnected: %v), want no messages and a disconnect",
						s.received, s.disconnected)
				}
			})
		})
	}
}

// The surviving node and a router have disconnected their subscribers during the outage. The
// restarted nodes cannot have lost anything that the next subscribers are owed.
func TestBus_KeepsSubscribersThatArriveRightAfterAMajorityHasRestarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 1)
		c.subscribe(2, 3)
		c.cutLinks(0, 1, 2, 3)
		c.cutLinks(1, 2, 3)
		time.Sleep(2 * lossTimeout)
		c.start(0)
		c.start(1)
		c.heal()
		time.Sleep(time.Second / 2)
		c.subscribe(2, 3)
		if _, err := c.publish(0, "m"); err != nil {
			t.Fatalf("Publish after the restart: %v", err)
		}
		c.want([]string{"m"}, 2, 3)
	})
}

// The router finds each restarted node only after a delay, as it does when its attempts to connect back
// off. The next node begins its shutdown immediately.
func TestLinger_KeepsARoutersSubscribersDuringARollingRestart(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1, nodes, 1)
			router := nodes
			c.subscribe(router)
			for i := range nodes {
				c.server(i).Linger(t.Context())
				c.refuseFor(2500*time.Millisecond, router, i)
				time.Sleep(time.Second / 2)
				c.start(i)
			}
			time.Sleep(lingerTimeout)
			if _, err := c.publish(0, "m"); err != nil {
				t.Fatalf("Publish after the restarts: %v", err)
			}
			c.want([]string{"m"}, router)
		})
	}
}

func TestLinger_WaitsOnlyWhileTheNodeIsNeededAndNotForever(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 1)
		wantWait := func(allowed, want time.Duration) {
			t.Helper()
			time.Sleep(time.Second)
			ctx, cancel := context.WithTimeout(t.Context(), allowed)
			defer cancel()
			start := time.Now()
			c.server(0).Linger(ctx)
			if got := time.Since(start); got != want {
				t.Errorf("Linger took %v of the allowed %v, want %v", got, allowed, want)
			}
		}
		c.subscribe(3)
		wantWait(time.Minute, 0)
		c.refuseFor(time.Minute, 3, 1)
		wantWait(time.Minute, lingerTimeout)
		wantWait(time.Second, time.Second/2)
	})
}

func TestBus_WorksPromptlyAfterAQuickRestartOfAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 1)
		c.subscribe(2, 3)
		c.start(0)
		c.start(1)
		time.Sleep(time.Second)
		c.subscribe(2, 3) // replaces the subscribers, which may have missed a message
		if _, err := c.publish(0, "m"); err != nil {
			t.Fatalf("Publish after the restart: %v", err)
		}
		c.want([]string{"m"}, 2, 3)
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

func TestConfirm_APausedNodeDelaysTheFirstSubscriberOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.cutLinks(2, 0, 1)
		start := time.Now()
		c.subscribe(0)
		if took := time.Since(start); took > time.Second {
			t.Errorf("subscribing took %v, want less than a second", took)
		}
	})
}

// A node that is catching up skips a router's subscription, and then acknowledges it. The router's
// pull was sent before the subscription was complete, so it still names the old table.
func TestServe_DoesNotFilterAPullByATableWhoseChangeWasSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const router, routerStream, publisherStream = 11, 13, 15
		node := newCluster(t, 1, 3, 0).server(0)
		serve := func(request wire.Exchange) (reply wire.Exchange) {
			body, _, err := node.Serve(t.Context(), request.Append(nil))
			if err := errors.Join(err, reply.Decode(body)); err != nil {
				t.Fatal(err)
			}
			return reply
		}
		empty := wire.Record{Position: wire.Position{Stream: routerStream, Seq: 1}, Server: router, Table: 1}
		empty.Flags = wire.RecordOfRouter | wire.RecordTableBegins | wire.RecordTableEnds
		change := wire.Record{Position: wire.Position{Stream: routerStream, Seq: 2}, Server: router, Table: 2}
		change.Subscriptions = []wire.Subscription{{Kind: wire.KindChannel, Name: []byte("c"), Count: 1}}
		published := wire.Record{Position: wire.Position{Stream: publisherStream, Seq: 1}}
		published.Messages = []wire.Message{message("m")}

		serve(wire.Exchange{Server: router, Records: []wire.Record{empty}})
		node.lock()
		node.skip(change.Position)
		node.unlock()
		serve(wire.Exchange{Server: router, Table: 1, Records: []wire.Record{change}})
		serve(wire.Exchange{Records: []wire.Record{published}})
		pull := wire.Exchange{Server: router, Table: 1, Have: []wire.Position{change.Position}}
		pull.Flags = wire.ExchangePull | wire.ExchangeFilter
		if reply := serve(pull); len(reply.Records) != 1 {
			t.Errorf("the pull returned %d records and passed %v, want the message", len(reply.Records), reply.Through)
		}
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
			_ = s.Applied(0, 1, 1, body, false, 0)
			if reply, _, err := s.Serve(t.Context(), body); err == nil && new(wire.Exchange).Decode(reply) != nil {
				t.Errorf("Serve returned a reply that cannot be decoded: %x", reply)
			}
			synctest.Wait()
		})
	})
}

// Each pause is shorter than retireAge, but together they outlast the nodes' memory of the missed message.
func TestBus_SeveralPausesAddUpToALoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.subscribe(2)
		c.cutLinks(2, 0, 1)
		if _, err := c.publish(0, "missed"); err != nil {
			t.Fatalf("Publish: %v", err)
		}
		for range 2 {
			c.pause(retireAge*4/5, 2)
			time.Sleep(tickInterval)
		}
		c.heal()
		time.Sleep(lossTimeout)
		if !locked(c, func() bool { return c.servers[2].disconnected }) {
			t.Error("node 2 still has its subscriber, which has missed a message")
		}
	})
}

// Node 2's next record depends on a burst that it has discarded, and that the other nodes have forgotten.
// They remain in sync with each other, so only the rejected push shows that the gap matters.
func TestBus_GivesUpOnRecordsThatNoNodeCanSupply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.burst(0)
		time.Sleep(heartbeatInterval)
		c.cutLinks(2, 0, 1)
		c.start(0)
		c.start(1)
		c.subscribe(0, 1)
		time.Sleep(retireAge * 3 / 5) // until the burst's age no longer proves that it predates the subscribers
		c.heal()
		if _, err := c.publish(2, "after the gap"); err != nil {
			t.Errorf("Publish at the surviving node: %v", err)
		}
	})
}
