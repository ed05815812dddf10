package fitness

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

func trio(t *testing.T) *cluster { return newCluster(t, rand.New(rand.NewPCG(1, 0)), 3, 3, 1) }

func TestJudge_BlamesNobodyForTheLoadOrForCommonSlowness(t *testing.T) {
	for name, setUp := range map[string]func(c *cluster, n *node){
		"no fault":           func(*cluster, *node) {},
		"all disks are slow": func(_ *cluster, n *node) { n.sync = 800 * ms },
		"all links are slow": func(_ *cluster, n *node) { n.delay = 50 * ms },
		"all freeze":         func(_ *cluster, n *node) { n.freezes = true },
		"all are busy":       func(_ *cluster, n *node) { n.busy = true },
		"the leader is busy": func(c *cluster, _ *node) { c.leader.condition = condition{busy: true, sync: 60 * ms} },
	} {
		t.Run(name, func(t *testing.T) {
			forSeeds(t, func(c *cluster) {
				c.acquitAllBut()
				for _, n := range c.nodes {
					setUp(c, n)
				}
				c.run(time.Minute)
			})
		})
	}
}

func TestJudge_ALeaderThatExhaustsACommonQuotaKeepsLeadingAndPingsRarely(t *testing.T) {
	forSeeds(t, func(c *cluster) {
		pingsPerMinute := func() int {
			before := c.pings
			c.run(time.Minute)
			return c.pings - before
		}
		c.acquitAllBut()
		idle := pingsPerMinute()
		for _, n := range c.nodes {
			n.hasQuota = true
		}
		c.run(5 * time.Second)
		c.leader.throttled = true
		if loaded := pingsPerMinute(); loaded > idle*3/2 {
			c.t.Errorf("the nodes sent %d pings per minute under load, want about %d as when idle", loaded, idle)
		}
	})
}

func TestJudge_ALoadThatBeginsLaterDoesNotEraseTheEvidence(t *testing.T) {
	c := trio(t)
	n := c.leader
	n.throttled = true
	c.runUntil(9*time.Second, func() bool { return n.judge.slow == badRun })
	n.busy = true
	c.run(4 * time.Second)
	if n.verdict.Held {
		t.Fatalf("the verdict during the load is %+v, want no hold", n.verdict)
	}
	n.busy = false
	c.awaitHold(n, CPU, 3*time.Second)
}

func TestJudge_ProbationDoublesWithEachRelapseAndIsEventuallyForgotten(t *testing.T) {
	c := trio(t)
	n := c.leader
	for i, seconds := range []time.Duration{30, 60, 120, 240, 480, 600, 600, 30} {
		if i == 7 {
			c.run(Probations.Last)
		}
		n.sync = 100 * ms
		c.awaitHold(n, Disk, 8*time.Second)
		c.awaitRelease(n, seconds*time.Second)
	}
}

func TestJudge_BriefPausesCountOnlyIfTheyRecur(t *testing.T) {
	c := trio(t)
	n := c.leader
	for pauses := 1; pauses <= maxPauses; pauses++ {
		n.sync = time.Second
		c.run(time.Second)
		n.sync = 0
		c.run(9 * time.Second)
		if want := pauses == maxPauses; n.verdict.Held != want {
			t.Fatalf("after %d pauses, the verdict is %+v, want Held to be %v", pauses, n.verdict, want)
		}
	}
}

func TestJudge_BlamesNobodyForPausesOfAllNodes(t *testing.T) {
	for name, beforePause := range map[string]func(n *node, pause int, now time.Duration){
		"no difference":        func(*node, int, time.Duration) {},
		"one node is busy":     func(n *node, _ int, _ time.Duration) { n.busy = true },
		"one node was busy":    func(n *node, pause int, _ time.Duration) { n.busy = pause < maxPauses },
		"one node is pardoned": func(n *node, _ int, _ time.Duration) { n.judge.Forgive() },
		"one node restarts": func(n *node, pause int, now time.Duration) {
			if pause == maxPauses {
				n.judge = NewJudge(now)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			forSeeds(t, func(c *cluster) {
				c.acquitAllBut()
				for pause := 1; pause <= maxPauses+1; pause++ {
					beforePause(c.leader, pause, c.now)
					c.run(5*time.Second + time.Duration(c.rng.Int64N(int64(time.Second))))
					c.pauseAll(1100*ms + time.Duration(c.rng.Int64N(int64(time.Second))))
					c.run(3 * time.Second)
				}
			})
		})
	}
}

func TestJudge_ASyncThatSpansAPauseOfTheProcessIsNoStall(t *testing.T) {
	c := trio(t)
	c.acquitAllBut()
	n := c.leader
	c.pauseAll(3 * time.Second)
	for _, peer := range c.nodes {
		for _, id := range peer.in.Members { // the peers' pings overtake the node's first step
			l := peer.judge.links[id]
			l.arrivedAt = c.now
			l.samples = []sample{{c.now, ms}}
		}
	}
	n.condition = condition{sync: 3 * time.Second, stalled: true}
	c.run(50 * ms)
	n.condition = condition{}
	c.run(10 * time.Second)
}

func TestJudge_CrashesCountIfTheyRecurAndThePeersSurvive(t *testing.T) {
	for _, test := range []struct {
		crashes        int
		lifetime, want time.Duration
	}{
		{1, time.Second, 0},
		{2, time.Second, 30 * time.Second},
		{4, time.Second, 2 * time.Minute},
		{4, time.Minute, 0}, // the peers have restarted too
	} {
		c := trio(t)
		n := c.leader
		n.judge = NewJudge(c.now)
		n.judge.Crashed(test.crashes, test.lifetime)
		c.run(2 * time.Second)
		if got := n.verdict.Remaining.Round(10 * time.Second); got != test.want {
			t.Errorf("%+v: the verdict is %+v", test, n.verdict)
		}
	}
}

func TestJudge_DistanceIsNoFaultButOtherSlownessStillIs(t *testing.T) {
	c := trio(t)
	far, near := c.groups[0][0], c.groups[0][1]
	far.in.Zone = "far"
	c.zoneDelay = 30 * ms
	c.everyStep = func() {
		if far.verdict.Cause.IsFault() {
			t.Fatalf("the verdict of the distant node is %+v, want no fault", far.verdict)
		}
	}
	c.awaitHold(far, Distance, 10*time.Second)
	c.run(time.Minute)
	// The sick node needs the only place in the minority.
	near.sync = 500 * ms
	c.awaitHold(near, Disk, 9*time.Second)
	if far.verdict.Held {
		t.Fatal("two of three nodes are held")
	}
	c.awaitRelease(near, Probations.First)

	c.everyStep = nil
	far.sync = 500 * ms
	c.awaitHold(far, Disk, 9*time.Second)
	far.sync = 0
	c.awaitHold(far, Distance, 40*time.Second)
}

func TestJudge_DelayWithinAZoneIsAFaultEvenIfTheGroupSpansZones(t *testing.T) {
	c := newCluster(t, rand.New(rand.NewPCG(1, 0)), 4, 3, 1)
	for _, n := range c.nodes {
		n.in.Zone = "a"
	}
	c.groups[0][1].in.Zone = "b"
	c.groups[0][2].in.Zone = "c"
	c.acquitAllBut(c.leader)
	c.leader.delay = 50 * ms
	c.awaitHold(c.leader, Network, 10*time.Second)
}

func TestJudge_RecoveredNodeMakesWayForASickOne(t *testing.T) {
	c := trio(t)
	for round := range 6 {
		n := c.groups[0][round%2]
		n.sync = 300 * ms
		c.awaitHold(n, Disk, 9*time.Second)
		c.run(10 * time.Second)
		n.sync = 0
	}
}

func TestJudge_LeadershipRarelyMovesIfSlownessFollowsIt(t *testing.T) {
	forSeeds(t, func(c *cluster) {
		c = newCluster(c.t, c.rng, 3, 3, 1)
		c.everyStep = func() {
			for _, n := range c.nodes {
				n.sync = 0
			}
			c.leader.sync = 200 * ms
		}
		if c.run(90 * time.Second); c.moves > 4 {
			c.t.Fatalf("leadership moved %d times in 90 s, want at most 4", c.moves)
		}
		if c.run(10 * time.Minute); c.moves > 10 {
			c.t.Fatalf("leadership moved %d times in 11.5 minutes, want at most 10", c.moves)
		}
	})
}

func TestJudge_HoldsOnlyAMinorityUnderRandomFaults(t *testing.T) {
	conditions := []condition{
		{}, {}, {sync: 300 * ms}, {sync: 3 * time.Second, stalled: true}, {delay: 100 * ms}, {loss: 0.2},
		{throttled: true}, {busy: true}, {clock: time.Minute},
	}
	forSeeds(t, func(c *cluster) {
		c.everyStep = func() {
			for i, group := range c.groups {
				held := 0
				for _, n := range group {
					held += int(bit(n.verdict.Held, 1))
				}
				if 2*held >= len(group) {
					c.t.Fatalf("%d of the %d voters of group %d are held", held, len(group), i)
				}
			}
		}
		for range 30 {
			c.nodes[c.rng.IntN(len(c.nodes))].condition = conditions[c.rng.IntN(len(conditions))]
			c.run(time.Duration(c.rng.Int64N(int64(10 * time.Second))))
		}
		for _, n := range c.nodes {
			n.condition = condition{}
		}
		c.run(10 * time.Second)
		c.runUntil(Probations.Last+10*time.Second, func() bool {
			return !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.verdict.Cause != None })
		})
		c.acquitAllBut()
		c.run(10 * time.Second)
	})
}

// With gossip that takes time, two nodes can both take the last place.
func TestJudge_OneOfTwoSimultaneousHoldsEnds(t *testing.T) {
	c := trio(t)
	a, b := c.nodes[0], c.nodes[1]
	for _, n := range []*node{a, b} {
		n.clock = time.Minute
		n.verdict.Standing = Standing{Cause: Clock, Held: true, claim: clockClaim}
		n.judge.standing = n.verdict.Standing
	}
	if c.run(time.Second); !a.verdict.Held || b.verdict.Held {
		t.Errorf("the verdicts are %+v and %+v, want only the first to be a hold", a.verdict, b.verdict)
	}
}

func TestJudge_PingsPerNodeDoNotGrowWithTheCluster(t *testing.T) {
	for _, size := range []int{12, 100} {
		c := newCluster(t, rand.New(rand.NewPCG(1, 0)), size, 3, 10*size)
		c.pings = 0
		c.run(10 * time.Second)
		if rate := c.pings / 10 / size; rate > 12 {
			t.Errorf("each of %d nodes sends %d pings per second, want at most 12", size, rate)
		}
	}
}

func FuzzJudge_AcceptsAnyPing(f *testing.F) {
	f.Add((&Ping{Sent: 1, Echo: time.Hour, Sync: -1, Cost: 1 << 62, Asks: true}).Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		c := trio(t)
		if p, ok := DecodePing(b); ok {
			c.nodes[0].judge.Receive(c.nodes[1].in.Self, p, c.now)
		}
		c.acquitAllBut()
		c.run(10 * time.Second)
	})
}
