package fitness

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

var seeds = flag.Int("seeds", 5, "number of random clusters for each test")

const ms = time.Millisecond

// A cluster runs real Judges on simulated time. A standing reaches all nodes immediately.
type cluster struct {
	t      *testing.T
	rng    *rand.Rand
	now    time.Duration
	nodes  []*node
	groups [][]*node // voters, in order of preference
	events []event   // in order of time
	// zoneDelay is the one-way delay to and from the zone "far".
	zoneDelay time.Duration
	// everyStep, if set, is called after each step of any node.
	everyStep func()

	pings, moves int // moves counts the changes of the first group's leader
	leader       *node
}

type event struct {
	at time.Duration
	do func()
}

type node struct {
	in      Input
	judge   *Judge
	verdict Verdict
	stepAt  time.Duration
	// arrivals holds the arrival time of the last ping to each node, because pings stay in order.
	arrivals map[*node]time.Duration
	condition
}

// condition describes what is wrong with a node.
type condition struct {
	sync, delay time.Duration
	loss        float64 // share of the packets that have to be sent again
	throttled   bool    // the process runs for 5 ms in every 100
	busy        bool    // its own load delays most of the pings that it receives
	hasQuota    bool    // it has a small CPU quota, and uses much of it
	freezes     bool    // the process is frozen for the first 1.5 s of every 10
	stalled     bool
	clock       time.Duration
}

// forSeeds runs test on clusters of random sizes, in groups of three or five voters.
func forSeeds(t *testing.T, test func(c *cluster)) {
	for seed := range uint64(*seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			voters := 3 + 2*rng.IntN(2)
			test(newCluster(t, rng, voters+rng.IntN(2)*rng.IntN(8), voters, 1+rng.IntN(8)))
		})
	}
}

func newCluster(t *testing.T, rng *rand.Rand, size, voters, groups int) *cluster {
	c := &cluster{t: t, rng: rng, now: time.Hour}
	for i := range size {
		n := &node{judge: NewJudge(c.now), arrivals: map[*node]time.Duration{}}
		n.in.Self = ring.NodeID{byte(i + 1)}
		n.in.Peer = func(id ring.NodeID) Peer {
			peer := c.node(id)
			return Peer{Alive: true, Zone: peer.in.Zone, Standing: peer.verdict.Standing}
		}
		c.nodes = append(c.nodes, n)
	}
	for range groups {
		var group []*node
		for _, i := range rng.Perm(size)[:voters] {
			group = append(group, c.nodes[i])
		}
		c.groups = append(c.groups, group)
		for _, n := range group {
			n.in.Groups = append(n.in.Groups, idsExcept(group, n))
		}
	}
	for i, n := range c.nodes {
		n.in.Members = idsExcept(slices.Concat(c.nodes[i:], c.nodes[:i]), n)
		c.scheduleStep(n, time.Duration(rng.Int64N(int64(time.Second))))
	}
	c.leader = c.groups[0][0]
	c.run(5 * time.Second)
	return c
}

func idsExcept(nodes []*node, except *node) (ids []ring.NodeID) {
	for _, n := range nodes {
		if n != except {
			ids = append(ids, n.in.Self)
		}
	}
	return ids
}

func (c *cluster) node(id ring.NodeID) *node { return c.nodes[id[0]-1] }

// schedule runs do on n at the given time, or as soon afterward as its process runs.
func (c *cluster) schedule(n *node, at time.Duration, do func()) {
	if phase := at % (100 * ms); n.throttled && phase >= 5*ms {
		at += 100*ms - phase
	}
	if phase := at % (10 * time.Second); n.freezes && phase < 1500*ms {
		at += 1500*ms - phase
	}
	i := len(c.events)
	for i > 0 && c.events[i-1].at > at {
		i--
	}
	c.events = slices.Insert(c.events, i, event{at, do})
}

func (c *cluster) scheduleStep(n *node, wait time.Duration) {
	at := c.now + wait
	n.stepAt = at
	c.schedule(n, at, func() {
		if n.stepAt == at {
			c.step(n)
		}
	})
}

func (c *cluster) step(n *node) {
	n.in.Now = c.now
	n.in.Wall = time.Unix(0, int64(c.now))
	n.in.Sync = n.sync + time.Duration(c.rng.Int64N(int64(2*ms)))
	n.in.Busy = n.busy
	n.in.BusyForQuota = n.hasQuota
	n.in.Millicores = 2000
	if n.hasQuota {
		n.in.Millicores = 50
	}
	n.in.Stalled = n.stalled
	n.in.ClockOffset = n.clock
	out := n.judge.Step(&n.in)
	n.verdict = out.Verdict
	for _, p := range out.Pings {
		c.send(n, c.node(p.To), p.Append(nil))
	}
	c.scheduleStep(n, out.Wait)

	best := slices.MinFunc(c.groups[0], func(a, b *node) int {
		return a.verdict.Reluctance() - b.verdict.Reluctance()
	})
	if best != c.leader {
		c.leader = best
		c.moves++
	}
	if c.everyStep != nil {
		c.everyStep()
	}
}

func (c *cluster) send(from, to *node, encoded []byte) {
	c.pings++
	delay := from.delay + to.delay + time.Duration(c.rng.Int64N(int64(ms)))
	if (from.in.Zone == "far") != (to.in.Zone == "far") {
		delay += c.zoneDelay + time.Duration(c.rng.Int64N(int64(c.zoneDelay/5+1)))
	}
	if c.rng.Float64() < from.loss+to.loss {
		delay += 200 * ms
	}
	if to.busy && c.rng.IntN(4) > 0 {
		delay += time.Duration(c.rng.Int64N(int64(100 * ms)))
	}
	from.arrivals[to] = max(from.arrivals[to], c.now+delay)
	c.schedule(to, from.arrivals[to], func() {
		p, _ := DecodePing(encoded)
		if to.judge.Receive(from.in.Self, p, c.now) {
			c.scheduleStep(to, 0)
		}
	})
}

// runUntil advances time until done returns true or limit has passed, and returns the elapsed time.
func (c *cluster) runUntil(limit time.Duration, done func() bool) time.Duration {
	began := c.now
	for !done() && c.now-began < limit {
		e := c.events[0]
		c.events = c.events[1:]
		c.now = e.at
		e.do()
	}
	return c.now - began
}

func (c *cluster) run(d time.Duration) { c.runUntil(d, func() bool { return false }) }

// pauseAll freezes all nodes for d. Whatever was due in that time happens at its end.
func (c *cluster) pauseAll(d time.Duration) {
	c.now += d
	for i := range c.events {
		c.events[i].at = max(c.events[i].at, c.now)
	}
}

// awaitHold fails unless n is held for the given cause within limit.
func (c *cluster) awaitHold(n *node, cause Cause, limit time.Duration) {
	c.t.Helper()
	isHeld := func() bool { return n.verdict.Held && n.verdict.Cause == cause }
	if c.runUntil(limit, isHeld); !isHeld() {
		c.t.Fatalf("after %v, the verdict is %+v, want a hold for the cause %v", limit, n.verdict, cause)
	}
}

// awaitRelease repairs n, and fails unless its hold ends soon after the given probation.
func (c *cluster) awaitRelease(n *node, probation time.Duration) {
	c.t.Helper()
	n.condition = condition{}
	took := c.runUntil(time.Hour, func() bool { return !n.verdict.Held })
	if took < probation-2*time.Second || took > probation+5*time.Second {
		c.t.Fatalf("the hold ended %v after the repair, want about %v", took, probation)
	}
}

// acquitAllBut fails the test as soon as there is a verdict against a node that is not listed.
func (c *cluster) acquitAllBut(sick ...*node) {
	c.everyStep = func() {
		for i, n := range c.nodes {
			if n.verdict.Cause != None && !slices.Contains(sick, n) {
				c.t.Fatalf("the verdict of node %d is %+v, want none", i, n.verdict)
			}
		}
	}
}
