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
