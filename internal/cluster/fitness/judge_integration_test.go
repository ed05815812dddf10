//go:build integration || long

package fitness

import (
	"testing"
	"time"
)

func TestJudge_HoldsOnlyTheSickNodeUntilItHasBeenWell(t *testing.T) {
	for name, fault := range map[string]struct {
		condition
		cause  Cause
		within time.Duration
	}{
		"slow disk":             {condition{sync: 60 * ms}, Disk, 7 * time.Second},
		"slow disk under load":  {condition{sync: 300 * ms, busy: true}, Disk, 7 * time.Second},
		"slow link":             {condition{delay: 25 * ms}, Network, 9 * time.Second},
		"very slow link":        {condition{delay: 450 * ms}, Network, 9 * time.Second},
		"slow link under load":  {condition{delay: 100 * ms, busy: true}, Network, 10 * time.Second},
		"lossy link":            {condition{loss: 0.1}, Network, 15 * time.Second},
		"the only small quota":  {condition{throttled: true, hasQuota: true}, CPU, 9 * time.Second},
		"throttled":             {condition{throttled: true}, CPU, 9 * time.Second},
		"disk does not respond": {condition{sync: 2 * time.Second, stalled: true}, Stalls, time.Second},
		"freezes now and then":  {condition{freezes: true}, Stalls, 33 * time.Second},
		"wrong clock":           {condition{clock: -30 * time.Second}, Clock, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			forSeeds(t, func(c *cluster) {
				n := c.nodes[c.rng.IntN(len(c.nodes))]
				c.acquitAllBut(n)
				n.condition = fault.condition
				c.awaitHold(n, fault.cause, fault.within)
				if c.runUntil(40*time.Second, func() bool { return !n.verdict.Held }); !n.verdict.Held {
					c.t.Fatal("the hold ended although the node is still sick")
				}
				if n.loss == 0 && !n.freezes { // these faults may have paused before the repair
					c.awaitRelease(n, Probations.First)
				}
			})
		})
	}
}
