//go:build simulated

package world

import (
	"context"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// A sickness is a persistent fault that leaves a node alive. See sick_nodes.go for the checks.
type sickness struct {
	name string
	// limit is the time within which the cluster must have sidestepped the node. It is longer for
	// faults that count only if they recur.
	limit  time.Duration
	inject func(w *World, m *machine) (end func())
}

const sidestepTime = 12 * time.Second

var (
	distantZone = sickness{"distant zone", sidestepTime, (*World).moveZoneAway}
	slowLinks   = sickness{"slow links", sidestepTime, (*World).slowDownLinks}
	crashLoop   = sickness{"crash loop", 20 * time.Second, (*World).crashRepeatedly}
	wrongClock  = sickness{"drifting clock", sidestepTime, (*World).driftClock}

	sicknesses = []sickness{
		slowLinks, crashLoop, wrongClock,
		{"slow disk", sidestepTime, (*World).slowDownDisk},
		{"lossy links", 2 * sidestepTime, (*World).dropPackets},
		{"slow CPU", sidestepTime, (*World).throttleCPU},
		{"intermittently slow disk", sidestepTime, func(w *World, m *machine) func() {
			return w.periodically(10*time.Second, 8*time.Second, func() func() { return w.slowDownDisk(m) })
		}},
		{"stalling disk", sidestepTime, func(w *World, m *machine) func() {
			return w.periodically(3*time.Second, 7*time.Second, func() func() { return m.disk.hang(false) })
		}},
	}
)

// slowDownDisk adds 60 to 360 ms to every sync.
func (w *World) slowDownDisk(m *machine) (end func()) {
	return m.disk.delay(60*time.Millisecond + w.short())
}

// slowDownLinks adds 30 to 130 ms in each direction.
func (w *World) slowDownLinks(m *machine) (end func()) {
	p := simnet.Path{Latency: 30*time.Millisecond + w.short()/3, Jitter: normal.Jitter}
	return w.degradeLinks(m, p, w.others(m), w.router.address, latencyHost)
}

// dropPackets loses 10 to 20% of the packets in each direction.
func (w *World) dropPackets(m *machine) (end func()) {
	p := simnet.Path{Latency: normal.Latency, Loss: 0.1 + w.faultRand.Float64()/10}
	return w.degradeLinks(m, p, w.others(m), w.router.address, latencyHost)
}

// moveZoneAway puts 40 ms between m and the other zones.
func (w *World) moveZoneAway(m *machine) (end func()) {
	far := slices.DeleteFunc(w.others(m), func(other *machine) bool { return other.zone() == m.zone() })
	return w.degradeLinks(m, simnet.Path{Latency: 40 * time.Millisecond, Jitter: time.Millisecond}, far)
}

// degradeLinks changes the paths between m and the given machines and other hosts.
func (w *World) degradeLinks(m *machine, p simnet.Path, others []*machine, hosts ...string) (end func()) {
	address := m.address
	for _, other := range others {
		hosts = append(hosts, other.address)
	}
	set := func(p simnet.Path) {
		for _, host := range hosts {
			w.net.SetPath(address, host, p)
			w.net.SetPath(host, address, p)
		}
	}
	set(p)
	return func() { set(normal) }
}

// throttleCPU lets m's process run for only 5 ms in every 100, as a container's CPU quota would.
func (w *World) throttleCPU(m *machine) (end func()) {
	return w.periodically(95*time.Millisecond, 5*time.Millisecond, func() func() {
		proc := m.running
		if proc != nil {
			proc.goroutines.Stop()
		}
		return func() {
			if proc != nil && proc == m.running && !proc.paused {
				proc.goroutines.Resume()
			}
		}
	})
}

// crashRepeatedly kills m's process every 5 to 8 seconds.
func (w *World) crashRepeatedly(m *machine) (end func()) {
	return w.periodically(w.short(), 5*time.Second+w.long(), func() func() {
		m.kill()
		return m.start
	})
}

// driftClock makes m's wall clock gain or lose half a second per second, sometimes after a jump.
func (w *World) driftClock(m *machine) (end func()) {
	direction := pick(w.faultRand, []float64{-1, 1})
	m.clock.jumped = pick(w.faultRand, []time.Duration{0, time.Duration(direction) * 30 * time.Second})
	m.clock.setRate(1 + direction/2)
	return func() {
		m.clock.setRate(1)
		m.clock.correct()
	}
}

// periodically injects a fault for the time on, removes it for the time off, and repeats that until
// end is called.
func (w *World) periodically(on, off time.Duration, inject func() (end func())) (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	w.outside.Go(func() {
		defer close(ended)
		for ctx.Err() == nil {
			remove := inject()
			timeutil.Sleep(ctx, on)
			remove()
			timeutil.Sleep(ctx, off)
		}
	})
	return func() {
		cancel()
		<-ended
	}
}
