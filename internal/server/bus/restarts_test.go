package bus

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func (c *cluster) forgetMessage() {
	all := c.all()
	nodes := locked(c, func() []int { return c.random.Perm(c.nodes) })
	informed, ignorant := nodes[:c.nodes/2+1], append(nodes[c.nodes/2+1:], c.nodes)
	sender := informed[c.intN(len(informed))]
	// The ignorant servers stay in sync by pulling from the other informed nodes, so the last message is
	// the only one that they lack.
	c.cutLinks(sender, ignorant...)
	for range 2 {
		time.Sleep(time.Duration(c.intN(600)) * time.Millisecond)
		_ = c.publishNext(sender, false) // only confirmed messages are checked
	}
	restarts := 1 + c.intN(len(informed))
	survivors := informed[restarts:]
	for _, i := range informed[:restarts] {
		c.start(i)
	}
	c.heal()
	for _, i := range survivors {
		c.cutLinks(i, all...)
	}
	if c.intN(2) == 0 {
		c.cutLinks(c.nodes, all...)
	}

	var others sync.WaitGroup
	others.Go(func() {
		time.Sleep(time.Duration(c.intN(6000)) * time.Millisecond)
		for range 4 * len(all) {
			time.Sleep(time.Duration(c.intN(100)) * time.Millisecond)
			c.restoreLink(c.intN(len(all)), c.intN(len(all)))
		}
		c.heal()
	})
	reachable := slices.DeleteFunc(slices.Clone(nodes), func(i int) bool { return slices.Contains(survivors, i) })
	others.Go(func() {
		for range 8 {
			time.Sleep(time.Duration(c.intN(1000)) * time.Millisecond)
			_ = c.trySubscribe(all[c.intN(len(all))]) // it fails on an isolated server
		}
	})
	for range 4 {
		_ = c.publishNext(reachable[c.intN(len(reachable))], false)
		time.Sleep(time.Duration(c.intN(500)) * time.Millisecond)
	}
	others.Wait()
}

// Node 2 is isolated while the other replicas deliver a script's message and then restart. It applies
// the entry before or after that, and cannot tell that the message has been delivered.
func TestApplied_AReplicaThatKeptRunningDoesNotRepeatAForgottenMessage(t *testing.T) {
	for _, appliesEarly := range []bool{false, true} {
		t.Run(fmt.Sprint("applies early: ", appliesEarly), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 1, 3, 0)
				c.subscribe(0)
				c.cutLinks(2, 0, 1)
				e := committedEntry{logEntry: logEntry{7, 1}, at: time.Now()}
				e.Announcement = wire.Announcement{Token: 1 << 20, Parts: 1, Messages: []wire.Message{message("old")}}
				c.applyAt(0, e, false)
				c.applyAt(1, e, false)
				if appliesEarly {
					c.applyAt(2, e, false)
				}
				c.want([]string{"old"}, 0)
				c.start(0)
				c.start(1)
				c.subscribe(0)
				c.heal()
				if !appliesEarly {
					c.applyAt(2, e, false)
				}
				time.Sleep(5 * time.Second)
				if got := locked(c, func() []string { return c.servers[0].received }); len(got) > 0 {
					t.Errorf("the new subscriber received %q, want nothing", got)
				}
			})
		})
	}
}

// Node 1 leads, and is cut off just as it sends a chunk. It returns before its outbox has timed out.
func TestApplied_AChunkThatWaitedInTheOutboxDuringARestartIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.leaders[0] = 1
		c.subscribe(0)
		c.server(1).Expect(1 << 20)
		time.Sleep(heartbeatInterval) // let the fence complete
		for _, other := range []int{0, 2} {
			c.refuseFor(2800*time.Millisecond, 1, other)
			c.refuseFor(2800*time.Millisecond, other, 1)
		}
		c.apply(0, 7, wire.Announcement{Token: 1 << 20, Parts: 1}, "old", 0, 1, 2)
		time.Sleep(2 * takeoverTime)
		c.start(0)
		c.start(2)
		c.subscribe(0)
		time.Sleep(5 * time.Second)
		c.mu.Lock()
		defer c.mu.Unlock()
		if first, second := c.subscribers[0].received, c.subscribers[1].received; len(first) != 1 || len(second) != 0 {
			t.Errorf("the subscribers before and after the restart received %q and %q, want the message once", first, second)
		}
	})
}

// A quorum of the nodes remembers everything, so the restart costs nothing.
func TestFence_DoesNotWaitAfterASingleRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.isFast = true
		c.start(1)
		for i := range c.nodes {
			c.within(time.Millisecond, "a fence", func() {
				if err := c.server(i).Fence(t.Context()); err != nil {
					t.Errorf("Fence at node %d: %v", i, err)
				}
			})
		}
	})
}

// The router opens without node 2, whose first replies list records that are still in transit.
func TestBus_TheReturnOfAnUnheardNodeDisconnectsNobody(t *testing.T) {
	forSeeds(t, 8, func(t *testing.T, seed uint64) {
		c := newCluster(t, seed, 3, 1)
		c.cutLinks(2, c.all()...)
		c.subscribe(0, 3)
		time.AfterFunc(time.Duration(c.intN(2000))*time.Millisecond, c.heal)
		for end := time.Now().Add(3 * time.Second); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
			if err := c.publishNext(c.intN(2), false); err != nil {
				t.Fatalf("Publish: %v", err)
			}
		}
		c.want(c.confirmed, 0, 3)
	})
}

// Only node 0 remembers the first message, so the second does not depend on it. The router reaches node 2
// and then node 0. Both have kept running, but that does not make node 2's order safe.
func TestBus_ARouterDoesNotPullPastAMessageThatOneRestartedNodeForgot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const router = 3
		c := newCluster(t, 1, 3, 1)
		c.subscribe(router)
		c.cutLinks(router, 0, 1, 2)
		c.cutLinks(2, 0, 1)
		time.Sleep(2 * pullWait) // wait for the router's last pull to finish
		if _, err := c.publish(0, "first"); err != nil {
			t.Fatalf("Publish: %v", err)
		}
		c.start(1)
		c.cutLinks(0, 1)
		c.restoreLink(1, 2)
		if err := c.server(2).Fence(t.Context()); err != nil {
			t.Fatalf("Fence: %v", err)
		}
		if _, err := c.publish(2, "second"); err != nil {
			t.Fatalf("Publish after the restart: %v", err)
		}
		c.restoreLink(router, 2)
		time.Sleep(4 * pullWait)
		c.restoreLink(router, 0)
		time.Sleep(lossTimeout)
		if got := locked(c, func() []string { return c.servers[router].received }); len(got) > 0 && got[0] != "first" {
			t.Errorf("the router's subscriber received %q, want the first message first, or nothing", got)
		}
	})
}
