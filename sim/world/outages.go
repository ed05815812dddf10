//go:build simulated

package world

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// This file implements the "outages" feature, which replaces the short random faults with a few
// outages that last from milliseconds to more than ten minutes. An outage is a persistent fault on
// any number of machines. Clients and routers keep running, and the liveness check (liveness.go)
// runs during and after each outage.

// timeouts lists the durations at which VegaDB changes its behavior, with examples. The length of
// an outage is drawn near one of them, and weight sets how often. Long outages are rarer because
// even an idle cluster takes CPU time to simulate.
var timeouts = []struct {
	length time.Duration
	weight int
}{
	{10 * time.Millisecond, 4},  // the first retries
	{250 * time.Millisecond, 4}, // leases
	{time.Second, 4},            // elections and heartbeats
	{2 * time.Second, 4},        // dialing, a stalled log, confirming users
	{3 * time.Second, 4},        // marking a node as down, publishing
	{4 * time.Second, 4},        // a subscriber's server catching up, searches
	{5 * time.Second, 4},        // isolation, forwarded requests, idle peer connections
	{10 * time.Second, 12},      // silent routers, watches, idle backups
	{15 * time.Second, 12},      // retained messages, lost learners
	{20 * time.Second, 12},      // pauses that the message bus tolerates, gaps in a feed
	{30 * time.Second, 12},      // blocking polls, partial frames, snapshot retries
	{time.Minute, 6},            // expired routers, cross-partition replies, calls between nodes
	{150 * time.Second, 2},      // the use of a session
	{5 * time.Minute, 1},        // retries in a session, TCP keepalives
	{10 * time.Minute, 1},       // replace-after, sessions, watches
}

// drawLength returns a duration that is within 25% of one of the timeouts, and exceeds minimum.
func (w *World) drawLength(minimum time.Duration) time.Duration {
	var weighted []time.Duration
	for _, t := range timeouts {
		weighted = append(weighted, slices.Repeat([]time.Duration{t.length}, t.weight)...)
	}
	for {
		timeout := pick(w.faultRand, weighted)
		if length := timeout*3/4 + upTo(w.faultRand, timeout/2); length > minimum {
			return length
		}
	}
}

// outageFaults lists the faults that can cause an outage. They include those in lasting.go, and
// favor the most common ones.
var outageFaults = slices.Concat(lastingFaults, []lastingFault{
	{"cut", changeLinks(cutPath, cutPath)},
	{"cut from nodes, routers and clients", (*World).unplug},
	{"suspend", func(_ *World, m *machine) func() {
		m.clock.suspendedAt = time.Now()
		m.stopGoroutines()
		return m.resume
	}},
	{"death", keepDown((*machine).kill)},
	{"graceful shutdown", keepDown((*machine).restart)},
	{"power cut", keepDown((*machine).cutPower)},
	{"power cut", keepDown((*machine).cutPower)},
})

// keepDown returns a fault that stops a machine and prevents it from starting.
func keepDown(stop func(*machine)) func(*World, *machine) func() {
	return func(_ *World, m *machine) func() {
		m.keptDown = true
		stop(m)
		return func() {
			m.keptDown = false
			m.start()
		}
	}
}

// unplug cuts m's links to all nodes, routers and workload clients.
func (w *World) unplug(m *machine) (end func()) {
	hosts := slices.Clone(w.routerHosts)
	for _, c := range w.clients {
		hosts = append(hosts, c.address())
	}
	for _, other := range w.others(m) {
		hosts = append(hosts, other.address)
	}
	set := func(p simnet.Path) {
		for _, host := range hosts {
			w.net.SetPath(m.address, host, p)
			w.net.SetPath(host, m.address, p)
		}
	}
	set(cutPath)
	return func() { set(normal) }
}

// injectOutages injects up to three outages, at least one of which is long. If the run has no
// operator, one machine then fails permanently.
func (w *World) injectOutages() {
	count := 1 + w.faultRand.IntN(3)
	long := w.faultRand.IntN(count)
	for i := range count {
		length := w.drawLength(0)
		if i == long {
			length = cmp.Or(milliseconds(int64(w.cfg.OutageMs)), w.drawLength(longOutage))
		}
		w.longestOutage = max(w.longestOutage, length)
		w.outage(w.drawVictims(), length)
		if !w.awaitConvergence() {
			return
		}
	}
	if w.cfg.uses(featureUnattended) && len(w.present()) > w.placed.Replicas {
		lost := pick(w.faultRand, w.present())
		w.stir()
		w.announce("machine lost", lost)
		lost.decommission()
		w.checkLiveness(fmt.Sprint("after the loss of node ", lost.number), lost)
	}
}

// drawVictims returns one machine in half of the cases, and any number of machines otherwise.
func (w *World) drawVictims() []*machine {
	machines := w.present()
	w.faultRand.Shuffle(len(machines), func(i, j int) { machines[i], machines[j] = machines[j], machines[i] })
	if w.faultRand.IntN(2) == 0 {
		return machines[:1]
	}
	return machines[:1+w.faultRand.IntN(len(machines))]
}

// outage injects a random fault into the victims, or into the routers, for the given time. An
// outage of less than a minute may repeat before the cluster has recovered. Some outages are pauses
// of machines that are also unreachable, so that they cannot catch up between two pauses.
func (w *World) outage(victims []*machine, length time.Duration) {
	fault := pick(w.faultRand, outageFaults)
	repeats := 1
	if length < time.Minute {
		repeats = pick(w.faultRand, []int{1, 1, 2, 3})
	}
	w.stir()
	time.Sleep(upTo(w.faultRand, busyTime))
	reconnect := func() {}
	switch w.faultRand.IntN(10) {
	case 0, 1:
		reconnect = w.injectAll(changeLinks(cutPath, cutPath), victims)
		fault = lastingFault{"pause of an unreachable machine", pauseProcess}
	case 2:
		victims = []*machine{w.router.machine}
		fault = lastingFault{"cut of the routers", (*World).unplugRouters}
	}
	what := fmt.Sprintf("an outage of %v (%s on %v)", length.Round(time.Millisecond), fault.name, victims)
	for round := range repeats {
		if round > 0 {
			time.Sleep(w.short() * time.Duration(1+9*w.faultRand.IntN(2)))
		}
		w.log.Info("FAULT " + what)
		w.countFault("outage: " + fault.name)
		end := w.injectAll(fault.inject, victims)
		ends := time.Now().Add(length)
		// Check either the failover or the state just before the outage ends. The check sends
		// requests, so checking both would leave no outage in which the cluster stays idle.
		if round == 0 && length > featureRecovery {
			time.Sleep(time.Duration(w.faultRand.IntN(2)) * (length - featureRecovery/2))
			w.checkLiveness("during "+what, victims...)
			w.stir()
		}
		time.Sleep(time.Until(ends))
		end()
	}
	reconnect()
	w.log.Info("FAULT ended")
	w.stir()
	w.checkLiveness("after " + what)
}

// injectAll injects a fault into several machines.
func (w *World) injectAll(inject func(*World, *machine) func(), victims []*machine) (end func()) {
	var ends []func()
	for _, m := range victims {
		ends = append(ends, inject(w, m))
	}
	return func() {
		for _, end := range ends {
			end()
		}
	}
}

// unplugRouters cuts the links between all routers and all nodes.
func (w *World) unplugRouters(*machine) (end func()) {
	var routers []*machine
	for _, host := range w.routerHosts {
		routers = append(routers, &machine{address: host})
	}
	return w.injectAll(changeLinks(cutPath, cutPath), routers)
}

// failOneMore repeats the liveness check while one node of the converged cluster has a fault. This
// shows whether the cluster has really regained its redundancy.
func (w *World) failOneMore() bool {
	fault := pick(w.faultRand, outageFaults)
	if w.cfg.weakFsync() { // the other nodes may have to wait for a node that has lost power
		fault = pick(w.faultRand, lastingFaults)
	}
	m := pick(w.faultRand, w.present())
	w.announce("one more fault: "+fault.name, m)
	end := fault.inject(w, m)
	w.checkLiveness(fmt.Sprintf("after one more fault (%s on %v)", fault.name, m), m)
	end()
	return w.awaitConvergence()
}

// busyTime is how long the workloads run at full speed after a call to stir.
const busyTime = 1500 * time.Millisecond

// stir wakes the workloads, because something interesting is about to happen or has just happened.
func (w *World) stir() {
	w.busyUntil = time.Now().Add(busyTime)
	close(w.stirred)
	w.stirred = make(chan struct{})
}

// throttle is called by workloads before each request. In a run with outages, it limits a client to
// about one request per minute while nothing changes, which makes long outages cheap to simulate.
func (w *World) throttle(ctx context.Context) {
	if !w.cfg.uses(featureOutages) || w.faultsEnded || time.Now().Before(w.busyUntil) {
		return
	}
	select {
	case <-ctx.Done():
	case <-w.stirred:
	case <-time.After(upTo(w.faultRand, 2*time.Minute)):
	}
}
