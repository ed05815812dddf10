//go:build simulated

package world

import (
	"context"
	"net/netip"
	"runtime"
	"strconv"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

const (
	// idleAfter is how long to wait for unused connections to close, and idleFor is the duration of
	// the measurement that follows.
	idleAfter = 20 * time.Second
	idleFor   = 10 * time.Second
	// zoneFailover is the time after the loss of a zone within which every partition must have a
	// new leader and every node must know about it. An election may take several attempts of 1.2 s
	// each.
	zoneFailover = 6 * time.Second
	// zoneDetection is the time within which every node must consider the nodes in the lost zone to
	// be down.
	zoneDetection = 10 * time.Second
)

// scale executes the phases of a run with [Config.Scale], which tests a large cluster. It forms the
// cluster and measures its idle cost. Then, under client load, it adds nodes, cuts the power to a
// zone, and removes nodes.
func (w *World) scale() {
	if !w.timed("birth", w.startAll) {
		return
	}
	for range w.cfg.Clusters - 1 {
		other := w.secondWorld(w.cfg.Nodes, w.cfg.Partitions)
		statemachine.SimObserver = nil // the observer cannot distinguish groups in different clusters
		if !other.startAll() {
			return
		}
	}
	w.phase("idle")
	w.measureIdle()
	if w.cfg.Clusters > 1 || !w.awaitWritable() {
		return
	}
	load, stop := context.WithCancel(context.Background())
	defer stop()
	var working sync.WaitGroup
	w.startWorkloads(load)
	working.Go(func() { w.work(load) })
	if w.timed("joins", w.joinTenth) && w.loseZone() && w.timed("removals", w.removeFifth) {
		stop()
		working.Wait()
		w.runFinalChecks()
	}
}

// timed runs a phase and records its duration in the statistics. It returns false if the run has
// failed.
func (w *World) timed(name string, run func() bool) bool {
	w.phase(name)
	began := time.Now()
	epoch := w.newestEpoch()
	ok := run()
	figures := &w.result.Figures
	figures.Phases = append(figures.Phases, TimedPhase{name, time.Since(began).Milliseconds(), w.newestEpoch() - epoch})
	return ok
}

// newestEpoch returns the highest cluster epoch that any ready node has seen.
func (w *World) newestEpoch() (epoch uint64) {
	for _, m := range w.machines {
		if m.ready() {
			epoch = max(epoch, m.running.node.Facts().Cluster.Epoch)
		}
	}
	return epoch
}

// startAll starts all machines that are not running, and waits until the cluster has converged.
func (w *World) startAll() bool {
	for _, m := range w.present() {
		m.start()
	}
	moves := strconv.Itoa(min(3*w.cfg.Nodes, 1000)) // allow three concurrent moves per node
	return w.ready() && w.setEventually("max-moves", moves) && w.awaitConvergence()
}

// measureIdle measures the network traffic and CPU time of the cluster while it has no clients.
// Each write to a socket counts as one message.
func (w *World) measureIdle() {
	time.Sleep(idleAfter)
	idle := &w.result.Figures.Idle
	byNode := map[netip.Addr]float64{}
	// share converts a total into an average per node and per second.
	share := 1 / idleFor.Seconds() / float64(len(w.machines))
	pairs := map[[2]netip.Addr]bool{}
	w.net.Tap(func(s simnet.Segment) {
		if !s.Arrived {
			from := s.From.Addr()
			byNode[from] += 1 / idleFor.Seconds()
			idle.Messages += share
			idle.Bytes += share * float64(len(s.Data))
			pairs[[2]netip.Addr{from, s.To.Addr()}] = true
		}
	})
	// Collect garbage now. Otherwise a collection of all nodes' memory might fall within the
	// measurement by chance.
	runtime.GC()
	before := w.cfg.CPU()
	time.Sleep(idleFor)
	idle.CPUMs = share * (w.cfg.CPU() - before).Seconds() * 1000 / float64(w.cfg.Clusters)
	w.net.Tap(nil)
	idle.Peers = float64(len(pairs)) / float64(len(w.machines))
	for _, messages := range byNode {
		idle.MaxMessages = max(idle.MaxMessages, messages)
	}
}

// joinTenth adds 10% more nodes at the same time, and waits until they have received their
// replicas.
func (w *World) joinTenth() bool {
	for range max(w.cfg.Nodes/10, 1) {
		w.countEvent("join")
		w.addMachine()
	}
	return w.startAll()
}

// loseZone cuts the power to the zone that contains the meta group's leader, checks that the other
// zones keep serving, and then restarts the zone.
func (w *World) loseZone() bool {
	zone := w.machineOf(w.placed.Meta.Leader).zone()
	var lost, survivors []*machine
	for _, m := range w.present() {
		if m.zone() == zone {
			lost = append(lost, m)
			m.cutPower()
		} else {
			survivors = append(survivors, m)
		}
	}
	w.countFault("zone lost")
	began := time.Now()
	seesZoneDown := func(m *machine) bool { return m.downCount() == len(lost) }
	failover := func() bool { return w.within(began, zoneFailover, "learn the new leaders", survivors, knowsLeaders) }
	return w.timed("zone outage, until all nodes know the new leaders", failover) &&
		w.within(began, zoneDetection, "learn which nodes are down", survivors, seesZoneDown) && w.awaitWritable() &&
		w.timed("zone recovery", w.startAll)
}

// within waits until ok returns true for each machine in all. It fails the run if that does not
// happen within limit of began. The string what completes the error message "node N did not ...".
func (w *World) within(began time.Time, limit time.Duration, what string, all []*machine, ok func(*machine) bool) bool {
	for _, m := range all {
		for !ok(m) {
			if time.Since(began) > limit {
				w.fail("node %d did not %s within %v", m.number, what, limit)
				return false
			}
			time.Sleep(20 * time.Millisecond)
		}
	}
	return true
}

// knowsLeaders reports whether, in m's view of the cluster, every partition has a leader on a
// running machine.
func knowsLeaders(m *machine) bool {
	c := m.running.node.Facts().Cluster
	for _, member := range c.Members {
		if other := m.w.machineOf(member.ID); member.Leads > 0 && (other == nil || other.running == nil) {
			return false
		}
	}
	return c.Partitions.WithoutLeader == 0
}

// downCount returns the number of members that m considers to be down.
func (m *machine) downCount() (down int) {
	for _, member := range m.running.node.Facts().Cluster.Members {
		if member.State == wire.NodeDown {
			down++
		}
	}
	return down
}

// removeFifth removes the newest 20% of the nodes at the same time, and waits until they have left.
func (w *World) removeFifth() bool {
	ctx, cancel := w.liveness()
	defer cancel()
	stay := len(w.machines) - max(w.cfg.Nodes/5, 1)
	for _, m := range w.machines[stay:] {
		m.leaving = true
		r := wire.AdminRequest{Op: wire.AdminRemove, Node: m.id}
		if !w.eventually(ctx, "removing a node", func() error { return w.operator.request(r) }) {
			return false
		}
	}
	return w.awaitConvergence() &&
		w.within(time.Now(), zoneFailover, "learn all leaders", w.machines[:stay], knowsLeaders) &&
		w.awaitWritable()
}
