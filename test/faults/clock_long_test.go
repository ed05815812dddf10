//go:build unix && long

package faults

import (
	"fmt"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/faultfs"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// The clocks of leaders jump forward and backward while leaders are also being killed. Reads at
// every consistency level (allLevels) must keep their guarantees.
//
// scenario.run starts the servers and records the requests and replies of concurrent clients while
// the faults are injected. It fails the test unless that history is consistent: each key must be
// linearizable, no acknowledged write may be lost, and weaker reads must meet their own guarantees.
func TestClock_ClusterStaysConsistentWhenClocksJump(t *testing.T) {
	t.Parallel()
	options := threeNodes
	// Use a server build whose clock the test can shift.
	options.Faulty = true
	scenario{
		options: options, workload: lincheck.Workload{Levels: allLevels},
		faults: []clustertest.Fault{
			// The arguments are the victim, how long its clock is wrong, and the offset. AnyLeader
			// leads a random shard of the data, and MetaLeader leads the Raft group that stores the
			// membership.
			clustertest.ClockSkew(clustertest.AnyLeader, 500*time.Millisecond, time.Hour),
			clustertest.ClockSkew(clustertest.AnyLeader, 500*time.Millisecond, -time.Hour),
			clustertest.ClockSkew(clustertest.MetaLeader, 500*time.Millisecond, 10*time.Minute),
		},
		// Independently, kill leaders and restart them after 100 ms. Each of the two lists injects
		// count faults, with a pause of interval between them.
		concurrent: []clustertest.Fault{clustertest.Kill(clustertest.AnyLeader, 100*time.Millisecond)},
		count:      3, interval: 300 * time.Millisecond,
	}.run(t)
}

// One node's clock is set a year ahead, so keys may expire early. Once the clock has been
// corrected, newly written keys must again live until their requested expiration time.
func TestClock_WritesAreNormalOnceAWrongClockIsCorrected(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		c := clustertest.Start(t, clustertest.Options{Nodes: nodes, Standalone: nodes == 1, Faulty: true})
		cl := c.Client(t)
		write := func(when string) {
			for i := range 20 {
				if _, err := cl.Put(waitCtx(t), fmt.Sprint(when, i), nil,
					client.WithExpireAt(time.Now().Add(10*time.Minute))); err != nil {
					t.Errorf("%d nodes, clock %s: Put failed: %v", nodes, when, err)
				}
			}
		}
		// Order tells the running server to add ClockMs to its clock.
		c.Node(1).Order(faultfs.Orders{ClockMs: (365 * 24 * time.Hour).Milliseconds()})
		write("ahead")
		// Empty orders clear the fault, which corrects the clock.
		c.Node(1).Order(faultfs.Orders{})
		write("corrected")
		for i := range 20 {
			if _, err := cl.Get(waitCtx(t), fmt.Sprint("corrected", i)); err != nil {
				t.Errorf("%d nodes: Get of key %d, written with a ten-minute lifetime after the clock was "+
					"corrected, failed: %v", nodes, i, err)
			}
		}
	}
}
