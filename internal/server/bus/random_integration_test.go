//go:build integration || long

package bus

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func TestBus_DeliversEachConfirmedMessageInOrderOrDisconnects(t *testing.T) {
	forSeeds(t, faultKinds, runFaults)
}

// Each round confirms a message on a bare majority, restarts some of its nodes and isolates the others.
// The remaining servers then publish and subscribe while the links are restored one by one.
func TestBus_NeverReordersOrRepeatsWhatRestartedNodesForgot(t *testing.T) {
	forSeeds(t, 24, func(t *testing.T, seed uint64) {
		c := newCluster(t, seed, []int{3, 3, 5}[seed%3], 1)
		for range 2 {
			c.subscribe(c.all()...)
			c.forgetMessage()
			time.Sleep(5 * time.Second)
		}
		c.checkSubscribers()
	})
}

// Restarted nodes replay their logs, and send the messages in them again. A subscriber's server must
// recognize them as old, whichever nodes reply to it first and whenever the messages arrive.
func TestApplied_ReplayedMessagesDoNotReachNewSubscribers(t *testing.T) {
	for seed := range uint64(40) {
		synctest.Test(t, func(t *testing.T) {
			const nodes, router = 6, 6
			c := newCluster(t, seed, nodes, 1)
			applyLog := func(replicas ...int) {
				c.apply(0, 7, wire.Announcement{Token: 1 << 20}, "old", replicas...)
			}
			applyLog(0, 1, 2)
			time.Sleep(2 * historyAge)

			// Either all nodes restart and the replicas recover the entry, or node 5 keeps running and
			// the replicas apply the entry only later, when they have elected a leader.
			hasSurvivor := seed%2 == 0
			for i := range nodes {
				if i < 5 || !hasSurvivor {
					c.start(i)
				}
			}
			if hasSurvivor {
				for replica := range 3 {
					c.refuseFor(time.Minute, replica, 5)
				}
				time.AfterFunc(time.Duration(c.intN(30))*time.Millisecond, func() { applyLog(0, 1, 2) })
			} else {
				readyAt := time.Now().Add(time.Duration(c.intN(30)) * time.Millisecond)
				for replica := range 3 {
					locked(c, func() bool { c.servers[replica].readyAt = readyAt; return true })
				}
				applyLog(0, 1, 2)
			}
			var subscribing sync.WaitGroup
			for _, i := range []int{3, 4, router} {
				subscribing.Go(func() { c.subscribe(i) })
			}
			subscribing.Wait()
			time.Sleep(time.Second)
			c.apply(0, 8, wire.Announcement{Token: 2 << 20}, "new", 0, 1, 2)
			c.want([]string{"new"}, 3, 4, router)
		})
	}
}

// The network takes microseconds, and the clock advances only while every goroutine waits. A request
// that takes a millisecond has therefore waited for a timer, or for a slow node.
func TestBus_NeverWaitsForATimerOrASlowNode(t *testing.T) {
	forSeeds(t, 6, func(t *testing.T, seed uint64) {
		c := newCluster(t, seed, []int{1, 3, 3, 5, 6, 12}[seed%6], 2)
		c.isFast = true
		all := c.all()
		for partition := range partitions {
			c.leaders[partition] = c.intN(c.nodes)
		}
		// Half of the servers subscribe late, when they have missed some records.
		for _, first := range []int{0, 1} {
			for i := first; i < len(all); i += 2 {
				c.within(time.Millisecond, "a subscription", func() { c.subscribe(i) })
			}
			c.runClients(all, time.Millisecond, true)
		}
		if c.nodes >= 3 {
			// A burst would evict the slow node's records before the other nodes can pull them.
			publishes := seed%2 == 1
			c.runBesideSlowNode(publishes, func(healthy []int) { c.runClients(healthy, 3*pullGrace, !publishes) })
		}
		c.checkSubscribers()
	})
}
