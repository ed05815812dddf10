package raftgroup_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"

	. "github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// A world simulates one Raft group on several nodes in a single goroutine. The test controls the
// network, the disks and the clocks, so the same seed always produces the same history.
//
// Time advances in steps of 10 ms. In each step, every running node receives the packets that have
// arrived, processes them, and executes the resulting effects (see node.iterate). Tests inject
// faults by setting the fields of world and node, while a witness checks the safety properties that
// must hold despite those faults.
type world struct {
	t       *testing.T
	rng     *rand.Rand
	now     int64 // true time, in milliseconds
	nodes   []*node
	witness *witness
	admin   admin

	packets []packet // sent but not yet delivered
	// These are the probabilities that a packet is lost, duplicated or delayed.
	loss, duplicate, late float64
	// cut marks the links, keyed by sender and receiver, that drop all packets.
	cut map[[2]int]bool
	// heldUntil delays the packets on a link until the given time, without dropping them.
	heldUntil map[[2]int]int64
	events    []delayedEvent // scheduled by after

	electionTicks, heartbeatTicks int

	// If weakFsync is set, records count as stored before they are synced, and every crash is a
	// power failure. Only the nodes listed in lossy actually lose unsynced records.
	weakFsync bool
	lossy     []*node
}

type packet struct {
	from, to int
	due      int64
	frame    []byte
}

type delayedEvent struct {
	due int64
	run func()
}

const (
	testGroup = 1
	stepMs    = 10
)

func nodeID(i int) ring.NodeID { return ring.NodeID{byte(i)} }

func nodeIndex(id ring.NodeID) int { return int(id[0]) }

// newWorld creates a world whose first nodes are the voters of the group, followed by spare nodes
// that have no replica.
func newWorld(t *testing.T, voters, spare int, seed uint64) *world {
	return newWorldWithTicks(t, voters, spare, seed, 12, 2)
}

// newWorldWithTicks is like newWorld, but sets the election timeout and the heartbeat interval.
func newWorldWithTicks(t *testing.T, voters, spare int, seed uint64, electionTicks, heartbeatTicks int) *world {
	cryptotest.SetGlobalRandom(t, seed) // seeds Raft's election timeouts
	w := &world{
		t: t, rng: rand.New(rand.NewPCG(seed, 1)), now: 1_000_000, cut: map[[2]int]bool{},
		heldUntil: map[[2]int]int64{},
		witness:   newWitness(t, seed), electionTicks: electionTicks, heartbeatTicks: heartbeatTicks,
	}
	conf := Voters(voters)
	w.admin = admin{w: w, lastID: uint64(voters), placement: map[uint64]int{}}
	for i := 1; i <= voters+spare; i++ {
		n := &node{w: w, index: i, clockRate: 1}
		n.machine = &machine{n: n, table: table(t)}
		w.nodes = append(w.nodes, n)
		if i > voters {
			n.start()
			continue
		}
		w.admin.placement[uint64(i)] = i
		// The group starts from the state that it had on a standalone node, which is a snapshot
		// that covers one entry.
		n.machine.group = statemachine.NewGroup(types.Table(), testGroup, statemachine.State{Term: 1, Index: 1, Timestamp: w.now})
		n.machine.group.SetConfiguration(conf)
		n.disk.snapshots = []image{n.machine.image()}
		n.disk.records = append(n.disk.records, StateRecord(testGroup, HardState{Replica: uint64(i), Term: 1, Commit: 1}))
		// Mark that one record as durable, so that it survives any crash.
		n.disk.synced = 1
		n.start()
	}
	return w
}

// run advances the simulation by ms milliseconds.
func (w *world) run(ms int) {
	for range ms / stepMs {
		w.step()
	}
}

// until advances the simulation until ok returns true. It fails the test after one simulated
// minute.
func (w *world) until(what string, ok func() bool) {
	w.t.Helper()
	for range 60_000 / stepMs {
		if ok() {
			return
		}
		w.step()
	}
	w.witness.fatalf("timed out after a simulated minute waiting for: %s\n%s", what, w.describe())
}

// describe returns the pending operations and the state of every node, for use in failure messages.
func (w *world) describe() string {
	var b strings.Builder
	fmt.Fprintf(&b, "wanted %v, waiting %d\n", w.admin.placement, w.witness.waiting())
	for _, o := range w.witness.ops {
		if !o.done {
			fmt.Fprintf(&b, "waiting on node %d since %d: %q, read %v\n", o.n.index, o.since, o.tag, o.read)
		}
	}
	for _, n := range w.nodes {
		s, ok := n.status()
		if !ok {
			fmt.Fprintf(&b, "node %d: running %v, no replica, gone %d\n", n.index, n.host != nil, n.gone)
			continue
		}
		fmt.Fprintf(&b, "node %d: replica %d %v term %d leader %d commit %d applied %d last %d installing %v conf %d voters %v learners %v outgoing %v\n",
			n.index, s.Replica, n.host.ReplicaState(testGroup).Role, s.Term, s.Leader, s.Commit,
			s.Applied, s.Last, s.Installing, s.Conf.Index, s.Conf.Voters, s.Conf.Learners, s.Conf.Outgoing)
		b.WriteString(n.host.Describe(testGroup))
	}
	return b.String()
}

// step advances the clock by stepMs, runs the events that are due, and lets each node run one
// iteration.
func (w *world) step() {
	w.now += stepMs
	due := w.events
	w.events = nil
	for _, e := range due {
		if e.due <= w.now {
			e.run()
		} else {
			w.events = append(w.events, e)
		}
	}
	for _, n := range w.nodes {
		n.receivePackets()
		n.iterate()
	}
	w.witness.check(w)
}

// after schedules f to run in ms milliseconds, regardless of the state of any node.
func (w *world) after(ms int, f func()) {
	w.events = append(w.events, delayedEvent{w.now + int64(ms), f})
}

// later schedules f to run on node n in ms milliseconds. The call is postponed while the node is
// paused, and is canceled if the node stops first.
func (w *world) later(n *node, ms int64, f func()) {
	life := n.incarnation
	var run func()
	run = func() {
		switch {
		// If the node has stopped since the call was scheduled, do nothing.
		case n.incarnation != life:
		case n.paused():
			w.after(stepMs, run)
		default:
			f()
		}
	}
	w.after(int(ms), run)
}

// post sends a frame through the simulated network, which may drop, duplicate or delay it.
func (w *world) post(from, to int, frame []byte) {
	if w.cut[[2]int{from, to}] || w.rng.Float64() < w.loss {
		return
	}
	times := 1
	if w.rng.Float64() < w.duplicate {
		times = 2
	}
	for range times {
		// A packet normally takes less than 5 ms. A late one takes up to 5 s, so that others
		// overtake it.
		delay := int64(w.rng.IntN(5))
		if w.rng.Float64() < w.late {
			delay = int64(w.rng.IntN(5000))
		}
		due := max(w.now+delay, w.heldUntil[[2]int{from, to}])
		w.packets = append(w.packets, packet{from, to, due, slices.Clone(frame)})
	}
}

// receivePackets moves the packets that are due into the node's inbox, or discards them if the node
// is down.
func (n *node) receivePackets() {
	if n.host == nil {
		n.inbox = nil
	}
	w := n.w
	w.packets = slices.DeleteFunc(w.packets, func(p packet) bool {
		if p.to != n.index || p.due > w.now {
			return false
		}
		if n.host != nil {
			n.inbox = append(n.inbox, p)
		}
		return true
	})
}

// at returns the node with the given index, which starts at 1.
func (w *world) at(index int) *node { return w.nodes[index-1] }

// isolate disconnects n from all other nodes if isolated is true, and reconnects it otherwise.
func (w *world) isolate(n *node, isolated bool) {
	for _, o := range w.nodes {
		if o != n {
			w.cut[[2]int{n.index, o.index}] = isolated
			w.cut[[2]int{o.index, n.index}] = isolated
		}
	}
}

// leader returns the node that is leader in the highest term, or nil if there is no leader.
func (w *world) leader() (best *node) {
	term := uint64(0)
	for _, n := range w.nodes {
		if s, ok := n.status(); ok && s.Leads && s.Term > term {
			best = n
			term = s.Term
		}
	}
	return best
}

// waitForLeader waits until the group has a leader and returns it.
func (w *world) waitForLeader() *node {
	w.t.Helper()
	w.until("a leader", func() bool { return w.leader() != nil })
	return w.leader()
}

// follower returns a node whose replica is a voter but not the leader.
func (w *world) follower() *node {
	l := w.waitForLeader()
	s, _ := l.status()
	for _, n := range w.nodes {
		if n != l && slices.Contains(s.Conf.Voters, n.replica()) {
			return n
		}
	}
	w.t.Fatal("the group has no voter other than the leader")
	return nil
}

// heal removes all injected faults and restarts the nodes that are down.
func (w *world) heal() {
	w.loss = 0
	w.duplicate = 0
	w.late = 0
	clear(w.cut)
	clear(w.heldUntil)
	for _, n := range w.nodes {
		n.pausedUntil = 0
		n.disk.stalledUntil = 0
		if n.host == nil {
			n.start()
		}
	}
}

// quiesce heals the world, and then waits until every replica has applied the whole log and every
// pending operation has completed. Finally, it checks the clients' outcomes against the committed
// log.
func (w *world) quiesce() {
	w.t.Helper()
	w.heal()
	w.until("all replicas to converge and all operations to complete", func() bool {
		l := w.leader()
		if l == nil {
			return false
		}
		s, _ := l.status()
		if s.Conf.Joint() || s.Applied != s.Last || w.witness.waiting() > 0 {
			return false
		}
		for _, r := range s.Conf.Replicas() {
			n := w.at(nodeIndex(r.Node))
			if o, ok := n.status(); !ok || o.Replica != r.ID || o.Applied != s.Applied || o.Installing {
				return false
			}
		}
		return true
	})
	w.witness.checkOutcomes()
}

func table(t testing.TB) *store.Table {
	table := store.New(store.Options{Stripes: 1, Memory: store.NewMemory(0)})
	t.Cleanup(table.Close)
	return table
}

// contents returns all keys and values in t.
func contents(t *store.Table) map[string]string {
	all := map[string]string{}
	for cursor := uint64(0); ; {
		cursor = t.Scan(cursor, 100, func(e *store.Entry) { all[string(e.Key)] = string(e.Value) })
		if cursor == 0 {
			return all
		}
	}
}
