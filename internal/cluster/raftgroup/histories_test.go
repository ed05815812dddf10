//go:build integration || long

package raftgroup_test

import (
	"flag"
	"fmt"
	. "github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

var (
	seeds     = flag.Int("seeds", suite.Size(20, 60), "number of random histories to run")
	firstSeed = flag.Uint64("seed", 0, "seed of the first random history")
)

// TestGroup_KeepsItsPromisesInRandomHistories runs a group under random network, disk and clock
// faults and random operator actions. Each seed produces one such run, called a history. A witness
// checks the safety invariants throughout, and the group must make progress once the faults stop.
//
// Every failure reports its seed S, which can be rerun alone with -seed S -seeds 1.
//
// The run takes place in a world (see world_test.go), a set of simulated nodes, disks and links.
// Its witness issues the reads and writes and observes every applied entry, and its admin changes
// the membership. An incrementer is a client that retries increments of its own counter and checks
// that each counts exactly once. quiesce heals all faults and runs until the replicas agree.
func TestGroup_KeepsItsPromisesInRandomHistories(t *testing.T) {
	var sum witness
	changes := 0
	snapshots := 0
	for i := range *seeds {
		if testing.Verbose() {
			println("seed", *firstSeed+uint64(i))
		}
		seed := *firstSeed + uint64(i)
		h := newHistory(t, seed)
		h.run()
		if t.Failed() {
			return
		}
		v := h.w.witness
		sum.acknowledged += v.acknowledged
		sum.unknown += v.unknown
		sum.reads += v.reads
		sum.leaseReads += v.leaseReads
		changes += int(h.w.admin.reported.Index)
		snapshots += h.installed()
	}
	t.Logf("%d writes acknowledged, %d with unknown outcome, %d reads, %d lease reads, %d snapshots installed",
		sum.acknowledged, sum.unknown, sum.reads, sum.leaseReads, snapshots)
	if sum.acknowledged == 0 || sum.unknown == 0 || sum.reads == 0 || sum.leaseReads == 0 || snapshots == 0 || changes == 0 {
		t.Error("insufficient coverage: want at least one of each logged event, and a membership change")
	}
}

// randomHistory is one randomized simulation run.
type randomHistory struct {
	w        *world
	clients  []*incrementer
	weights  []int // relative probability of each element of events
	interval int   // average number of steps between events
}

// events lists the faults and operator actions that can occur in a history. Each is applied to a
// randomly chosen node n, and all durations are in milliseconds.
var events = []func(w *world, n *node){
	func(w *world, n *node) { w.restart(n, w.rng.IntN(1500)) },
	func(w *world, n *node) { w.restart(n, 0) },
	func(w *world, n *node) { // crash all nodes simultaneously
		if w.rng.IntN(4) == 0 {
			for _, n := range w.nodes {
				w.restart(n, 0)
			}
		}
	},
	func(w *world, n *node) { w.isolate(n, true) },
	func(w *world, n *node) { // isolate the node temporarily
		w.isolate(n, true)
		w.after(w.rng.IntN(1500), func() { w.isolate(n, false) })
	},
	// Cut one link in one direction.
	func(w *world, n *node) { w.cut[[2]int{n.index, w.anyNode().index}] = true },
	func(w *world, n *node) { // partition the network in two
		for _, o := range w.nodes {
			for _, p := range w.nodes {
				// Node n and the next node, modulo 5, form one side. A link is cut if exactly one
				// of its ends is on that side.
				w.cut[[2]int{o.index, p.index}] = (o.index-n.index+5)%5 < 2 != ((p.index-n.index+5)%5 < 2)
			}
		}
	},
	// Restore all links.
	func(w *world, _ *node) { clear(w.cut) },
	func(w *world, n *node) {
		// Delay all messages on one link for up to two seconds.
		w.heldUntil[[2]int{n.index, w.anyNode().index}] = w.now + int64(w.rng.IntN(2000))
	},
	func(w *world, _ *node) {
		// Set the probabilities that a message is lost, duplicated or delivered late.
		w.loss, w.duplicate, w.late = w.rng.Float64()*0.2, w.rng.Float64()*0.2, w.rng.Float64()*0.1
	},
	func(w *world, _ *node) { w.loss, w.duplicate, w.late = 0, 0, 0 },
	func(w *world, n *node) { n.disk.stalledUntil = w.now + int64(w.rng.IntN(4000)) },
	func(w *world, n *node) { n.disk.slowMs = w.rng.IntN(100) },
	// Freeze the process, either for a long time or briefly.
	func(w *world, n *node) { n.pausedUntil = w.now + int64(w.rng.IntN(2500)) },
	func(w *world, n *node) { n.pausedUntil = w.now + int64(w.rng.IntN(200)) },
	func(w *world, n *node) { w.transfer(n) },
	// Start a transfer whose MsgTimeoutNow is delayed, and hide the resulting campaign from the
	// leader.
	func(w *world, n *node) {
		if l := w.leader(); l != nil && l != n {
			until := w.now + 500 + int64(w.rng.IntN(1500))
			w.transfer(n)
			w.heldUntil[[2]int{l.index, n.index}] = until
			w.heldUntil[[2]int{n.index, l.index}] = until + 500
		}
	},
	// Isolate the leader, and restart a voter so that it forgets having heard from the leader.
	func(w *world, n *node) {
		if l := w.leader(); l != nil && l != n {
			w.isolate(l, true)
			w.after(w.rng.IntN(200), func() { w.restart(n, 0) })
		}
	},
	func(w *world, n *node) { n.writeSnapshot() },
	func(w *world, n *node) {
		if n.host != nil {
			n.writeSnapshot()
			n.truncateLog()
		}
	},
	func(w *world, n *node) { w.admin.addLearner(n) },
	func(w *world, n *node) { w.admin.promoteOne() },
	func(w *world, _ *node) {
		_, s := w.admin.stableLeader()
		// Remove a random replica, but keep at least two voters.
		if all := s.Conf; all != nil && len(all.Replicas()) > 1 {
			r := all.Replicas()[w.rng.IntN(len(all.Replicas()))]
			if r.Role == Learner || len(all.Voters) > 2 {
				w.admin.remove(r.ID)
			}
		}
	},
	func(w *world, _ *node) { // demote a voter to a learner
		l, s := w.admin.stableLeader()
		if l != nil && len(s.Conf.Voters) > 2 {
			if id := s.Conf.Voters[w.rng.IntN(len(s.Conf.Voters))]; id != l.replica() {
				w.admin.change(l, Change{Demote: []uint64{id}})
			}
		}
	},
}

func (w *world) anyNode() *node { return w.nodes[w.rng.IntN(len(w.nodes))] }

// restart crashes a node and starts it again after afterMs.
func (w *world) restart(n *node, afterMs int) {
	n.crash()
	life := n.incarnation
	up := func() {
		// Do nothing if another event has restarted the node in the meantime.
		if n.incarnation == life && n.host == nil {
			n.start()
		}
	}
	if afterMs == 0 {
		up()
		return
	}
	w.after(afterMs, up)
}

// transfer starts a leadership transfer to n.
func (w *world) transfer(n *node) {
	if l := w.leader(); l != nil && n.replica() != 0 {
		to := n.replica()
		l.calls = append(l.calls, func() { l.host.Transfer(testGroup, to) })
	}
}

// newHistory derives the group size, timeouts, disk speed and mix of events from seed.
func newHistory(t *testing.T, seed uint64) *randomHistory {
	rng := rand.New(rand.NewPCG(seed, 2))
	pick := func(of ...int) int { return of[rng.IntN(len(of))] }
	// Repeating a value makes it more likely. ticks is the election timeout, and the last argument
	// of newWorldWithTicks is the heartbeat interval.
	voters := pick(3, 3, 3, 5, 5, 1, 2)
	ticks := pick(5, 6, 8, 12, 12, 12)
	w := newWorldWithTicks(t, voters, 5-voters+rng.IntN(2), seed, ticks, pick(1, 2))
	h := &randomHistory{w: w, weights: make([]int, len(events)), interval: pick(4, 8, 15, 30)}
	// Skew the weights, so that some histories are dominated by one kind of event.
	for i := range h.weights {
		h.weights[i] = pick(0, 1, 1, 1, 3, 10)
	}
	for i := range 2 {
		h.clients = append(h.clients, newIncrementer(w, i))
	}
	recording := float64(pick(0, 0, 1, 10)) / 100
	slowMs := pick(0, 10, 30)
	for _, n := range w.nodes { // give each clock a different rate
		n.crash()
		n.clockRate = 0.95 + w.rng.Float64()*0.1
		n.rewriteProb = recording
		n.disk.slowMs = slowMs
		n.start()
	}
	w.admin.deleteRemoved = rng.IntN(4) > 0
	return h
}

// event triggers a random event, chosen according to the weights.
func (h *randomHistory) event() {
	w := h.w
	sum := 0
	for _, weight := range h.weights {
		sum += weight
	}
	at := w.rng.IntN(sum + 1)
	for i, weight := range h.weights {
		if at -= weight; at < 0 {
			n := w.anyNode()
			if l := w.leader(); l != nil && w.rng.IntN(3) == 0 {
				n = l
			}
			events[i](w, n)
			return
		}
	}
}

// run executes 1000 steps of random events and client load. It then heals all faults and checks
// that the replicas converge and the clients make progress.
func (h *randomHistory) run() {
	w := h.w
	w.waitForLeader()
	for range 1000 {
		if w.rng.IntN(h.interval) == 0 {
			h.event()
		}
		h.load()
		w.step()
	}
	w.admin.deleteRemoved = true
	w.quiesce()
	for _, c := range h.clients { // check liveness
		seq := c.seq
		w.until("a client's increment succeeds", func() bool { c.work(); return c.seq > seq })
	}
}

// load issues random client reads and writes.
func (h *randomHistory) load() {
	w := h.w
	for _, c := range h.clients {
		c.work()
	}
	if w.witness.waiting() > 300 {
		return
	}
	for range w.rng.IntN(3) {
		n := w.nodes[w.rng.IntN(len(w.nodes))]
		if l := w.leader(); l != nil && w.rng.IntN(8) > 0 {
			n = l
		}
		if n.host == nil {
			continue
		}
		switch w.rng.IntN(4) {
		case 0:
			w.witness.read(n)
		case 1:
			w.witness.readUnderLease(n)
		default:
			w.witness.put(n, fmt.Sprint("key", w.rng.IntN(5)), w.rng.IntN(40))
		}
	}
}

// installed returns the number of snapshot installations recorded in the nodes' logs.
func (h *randomHistory) installed() (count int) {
	for _, n := range h.w.nodes {
		count += len(slices.DeleteFunc(slices.Clone(n.disk.records), func(r wal.Record) bool { return r.Type != RecordReset }))
	}
	return count
}
