//go:build simulated

package world

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// A fault is a failure that can be injected into a machine.
type fault struct {
	kind   string // one of kinds
	name   string // used in the log and the statistics
	inject func(w *World, m *machine)
}

// faults lists the faults that can be injected at random. Any fault with a duration ends
// automatically.
var faults = []fault{
	{kindPower, "power cut", (*World).cutPower},
	{kindPower, "power cut while writing", func(w *World, m *machine) {
		m.disk.cut = func() { w.cutPower(m) }
		m.disk.cutAt = 1 + w.faultRand.IntN(60)
	}},
	{kindPower, "power cut on all machines", func(w *World, _ *machine) {
		for _, m := range w.present() {
			w.cutPower(m)
		}
	}},
	{kindKill, "kill", func(w *World, m *machine) {
		w.later(w.short(), m.start)
		m.kill()
	}},
	{kindKill, "restart", func(_ *World, m *machine) { m.restart() }},
	{kindLinks, "link cut", func(w *World, m *machine) {
		w.link(m, w.other(m), cutPath)
	}},
	{kindLinks, "machine isolated", func(w *World, m *machine) {
		way := w.faultRand.IntN(3) // 0 cuts both directions; 1 and 2 cut only one
		for _, o := range w.machines {
			if o != m {
				w.cut(m, o, way != 1, way != 2)
			}
		}
	}},
	{kindLinks, "machines split", func(w *World, _ *machine) {
		// Bit i selects the side of the network partition for machine i.
		sides := w.faultRand.Uint64()
		for i, a := range w.machines {
			for j, b := range w.machines[:i] {
				if sides>>i&1 != sides>>j&1 {
					w.cut(a, b, true, true)
				}
			}
		}
	}},
	{kindLinks, "link slow", func(w *World, m *machine) {
		w.link(m, w.other(m), simnet.Path{
			Latency:   w.short(),
			Jitter:    w.short(),
			Bandwidth: 10_000 + w.faultRand.Int64N(1_000_000),
		})
	}},
	{kindLinks, "link lossy", func(w *World, m *machine) {
		w.link(m, w.other(m), simnet.Path{Latency: time.Millisecond, Loss: w.faultRand.Float64() / 4})
	}},
	{kindLinks, "connections reset", func(w *World, m *machine) { w.net.Reset(m.address, w.other(m).address) }},
	{kindLinks, "large packets dropped", func(w *World, m *machine) { w.link(m, w.other(m), blackHole) }},
	{kindLinks, "replies lost", func(w *World, m *machine) {
		from := m.address
		to := w.anyClient()
		w.route(from, to, cutPath)
		w.later(w.short(), func() { w.net.Reset(from, to) })
	}},
	{kindLinks, "client isolated", func(w *World, m *machine) { w.route(w.anyClient(), m.address, cutPath) }},
	{kindCorruption, "damage", func(w *World, m *machine) { w.corruptFiles(m, (*disk).anyFile) }},
	{kindCorruption, "snapshots corrupted", func(w *World, m *machine) {
		w.corruptFiles(m, (*disk).snapshotsOfRandomPartition)
	}},
	{kindCorruption, "redundant file corrupted", (*World).corruptRedundantFile},
	{kindDescriptors, "no descriptors", (*World).exhaustDescriptors},
	{kindDisk, "disk about to fail", func(w *World, m *machine) {
		kinds := []vfs.Kind{vfs.OpWrite, vfs.OpSync, vfs.OpSync, vfs.OpRename, vfs.OpSyncDir, vfs.OpCreate}
		m.disk.failKind = pick(w.faultRand, kinds)
		m.disk.failAt = 1 + w.faultRand.IntN(20)
	}},
	{kindFull, "disk full", func(w *World, m *machine) {
		m.disk.fill(true)
		w.later(w.long(), func() { m.disk.fill(false) })
	}},
	{kindStalls, "disk stall", func(w *World, m *machine) { m.disk.stallUntil = time.Now().Add(w.long()) }},
	{kindStalls, "disk slow", func(w *World, m *machine) { m.disk.slow = w.short() / 3 }},
	// Half of the pauses last up to 0.3 s, and the others up to 3 s.
	{kindPauses, "pause", func(w *World, m *machine) { m.pause(w.short() * time.Duration(1+9*w.faultRand.IntN(2))) }},
	{kindPauses, "suspend", func(w *World, m *machine) { m.suspend(w.long()) }},
	{kindClocks, "clock jump", func(w *World, m *machine) {
		m.clock.jumped = upTo(w.faultRand, 2*time.Hour) - time.Hour
	}},
}

// has reports whether the run includes faults of the given kind.
func (w *World) has(kind string) bool { return listed(w.cfg.Faults, kind) }

// short returns a random duration of up to 0.3 s, and long returns one of up to 3 s.
func (w *World) short() time.Duration {
	return upTo(w.faultRand, 300*time.Millisecond)
}
func (w *World) long() time.Duration { return 10 * w.short() }

// later calls do after a delay of d, unless the fault phase has ended by then.
func (w *World) later(d time.Duration, do func()) {
	w.outside.Go(func() {
		time.Sleep(d)
		if !w.faultsEnded {
			do()
		}
	})
}

// countFault records a fault in the run's statistics.
func (w *World) countFault(what string) {
	w.disturbed = true
	w.result.Figures.Faults.add(what, 1)
}

// injectFaults injects random faults at random intervals until ctx is done.
func (w *World) injectFaults(ctx context.Context) {
	possible := slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return !w.has(f.kind) })
	if len(possible) == 0 {
		return
	}
	for sleepAbout(ctx, w.faultRand, int64(w.cfg.EveryMs)) {
		m := pick(w.faultRand, w.present())
		f := pick(w.faultRand, possible)
		w.announce(f.name, m)
		f.inject(w, m)
	}
}

// heal ends all faults and starts the liveness phase. Clocks keep their drift and their offsets.
func (w *World) heal() {
	w.phase("liveness")
	w.replicaChecker.duration = nil
	w.faultsEnded = true
	w.stir()
	for _, end := range w.faultEnders {
		end()
	}
	for _, m := range w.present() {
		m.disk.heal()
		m.resume()
		m.start()
	}
}

// sleepAbout sleeps for a random duration that averages ms milliseconds. It returns false if ctx is
// done.
func sleepAbout(ctx context.Context, rng *rand.Rand, ms int64) bool {
	timeutil.Sleep(ctx, 1+upTo(rng, milliseconds(2*ms)))
	return ctx.Err() == nil
}

func pick[T any](rng *rand.Rand, all []T) T { return all[rng.IntN(len(all))] }

// cutPower cuts m's power, and restarts it after a random delay.
func (w *World) cutPower(m *machine) {
	w.later(w.long(), m.start)
	m.cutPower()
}

// exhaustDescriptors temporarily prevents a running node from opening any files or sockets.
func (w *World) exhaustDescriptors(m *machine) {
	if !m.ready() {
		return
	}
	network := m.running.network
	m.disk.noDescriptors = true
	// A limit of 0 would mean no limit, so 1 is the lowest that can be set.
	network.SetDescriptors(1)
	end := func() {
		m.disk.noDescriptors = false
		network.SetDescriptors(0)
	}
	w.later(w.long(), end)
	w.faultEnders = append(w.faultEnders, end)
}

// other returns a random machine other than m, or m if it is the only machine.
func (w *World) other(m *machine) *machine {
	others := w.others(m)
	if len(others) == 0 {
		return m
	}
	return pick(w.faultRand, others)
}

// anyClient returns the address of a random client.
func (w *World) anyClient() string {
	return fmt.Sprintf("10.0.1.%d", 1+w.faultRand.IntN(w.cfg.Clients))
}

// link changes the network path from one machine to another for a random duration.
func (w *World) link(from, to *machine, p simnet.Path) { w.route(from.address, to.address, p) }

// route is like link, but identifies the endpoints by address.
func (w *World) route(from, to string, p simnet.Path) { w.later(w.long(), w.changePath(from, to, p)) }

// changePath changes the network path from one address to another, until end is called or the fault
// phase ends.
func (w *World) changePath(from, to string, p simnet.Path) (end func()) {
	w.net.SetPath(from, to, p)
	end = func() { w.net.SetPath(from, to, normal) }
	w.faultEnders = append(w.faultEnders, end)
	return end
}

// cut drops all traffic from a to b if forward is true, and from b to a if backward is true, for a
// random duration.
func (w *World) cut(a, b *machine, forward, backward bool) {
	if forward {
		w.link(a, b, cutPath)
	}
	if backward {
		w.link(b, a, cutPath)
	}
}

// normal is a healthy network path within a data center.
var normal = simnet.Path{Latency: 100 * time.Microsecond, Jitter: 200 * time.Microsecond}

// cutPath is a network path that drops all packets.
var cutPath = simnet.Path{Cut: true}

// announce logs and counts a fault that is injected into m.
func (w *World) announce(fault string, m *machine) {
	w.observer.add(m.number, Fault{Name: fault})
	w.log.Info("FAULT "+fault, "machine", m.number)
	w.countFault(fault)
}
