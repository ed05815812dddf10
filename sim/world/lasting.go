//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// A lastingFault is a persistent fault on one machine. Unlike the random faults in faults.go, it
// stays in effect until end is called.
type lastingFault struct {
	name   string
	inject func(w *World, m *machine) (end func())
}

// lastingFaults lists the persistent faults. During each of them, the majority must keep serving,
// and any node that reports itself ready must respond to commands.
var lastingFaults = []lastingFault{
	{"hung disk", func(_ *World, m *machine) func() { return m.disk.hang(true) }},
	{"hung fsync", func(_ *World, m *machine) func() { return m.disk.hang(false) }},
	{"full disk", func(_ *World, m *machine) func() {
		m.disk.fill(true)
		return m.disk.heal
	}},
	{"cut", changeLinks(cutPath, cutPath)},
	{"cut of outgoing packets", changeLinks(cutPath, normal)},
	{"cut of incoming packets", changeLinks(normal, cutPath)},
	{"cut of outgoing connections", changeLinks(firewall, normal)},
	{"cut of incoming connections", changeLinks(normal, firewall)},
	{"pause", pauseProcess},
	{"death", keepDown((*machine).kill)},
}

func pauseProcess(_ *World, m *machine) (end func()) {
	m.stopGoroutines()
	return m.resume
}

// firewall is a network path on which new connections can only be opened from the other side.
var firewall = simnet.Path{Latency: normal.Latency, NoDial: true}

// changeLinks returns a function that injects a network fault between a machine and all other
// machines. Clients can still reach the machine.
func changeLinks(outgoing, incoming simnet.Path) func(*World, *machine) func() {
	return func(w *World, m *machine) func() {
		set := func(outgoing, incoming simnet.Path) {
			for _, other := range w.others(m) {
				w.net.SetPath(m.address, other.address, outgoing)
				w.net.SetPath(other.address, m.address, incoming)
				if outgoing.NoDial || incoming.NoDial {
					w.net.Reset(m.address, other.address)
				}
			}
		}
		set(outgoing, incoming)
		return func() { set(normal, normal) }
	}
}

const (
	// lastingTime is the duration of a persistent fault. Requests may fail during the first
	// failoverTime of it.
	lastingTime  = 14 * time.Second
	failoverTime = 6 * time.Second
	// replyTimeout is the time within which a node must reply. It is the sum of proxy-timeout and
	// the time for which a read may first wait for a local replica.
	replyTimeout = 7500 * time.Millisecond
)

// lasting injects a persistent fault into either the leader or another node, and checks the
// availability of every node during the fault.
func (d drill) lasting() error {
	for slices.ContainsFunc(d.present(), func(m *machine) bool { return !m.passesReadiness() }) {
		if !sleepAbout(d.ctx, d.faultRand, 50) {
			return errors.New("a node in a healthy cluster is not ready")
		}
	}
	fault := pick(d.faultRand, lastingFaults)
	faulty := pick(d.faultRand, []*machine{d.leader, d.other(d.leader)})
	ctx, cancel := context.WithTimeout(d.ctx, time.Second+lastingTime)
	defer cancel()
	var clients sync.WaitGroup
	for _, m := range d.present() {
		clients.Go(func() {
			if err := d.checkService(ctx, m, m == faulty); err != nil {
				d.fail("during a persistent fault (%s) on node %d: node %d %v",
					fault.name, faulty.number, m.number, err)
			}
		})
	}
	time.Sleep(upTo(d.faultRand, time.Second))
	d.announce("lasting "+fault.name, faulty)
	end := fault.inject(d.World, faulty)
	clients.Wait()
	end()
	return nil
}

// clientOf returns a Redis client that connects only to m.
func (d drill) clientOf(m *machine, name string) *user {
	u := &user{worker: &worker{w: d.World, network: d.operator.network}, rng: d.cfg.random(name)}
	u.useRedis(clientPort).redis.only = m
	return u
}

// checkService sends commands to m until ctx is done, and returns an error for the first
// availability rule that m violates. isFaulty is true if m is the faulty machine.
func (d drill) checkService(ctx context.Context, m *machine, isFaulty bool) error {
	u := d.clientOf(m, fmt.Sprint("client of node ", m.number))
	defer u.redis.close()
	for settled := time.Now().Add(time.Second + failoverTime); sleepAbout(ctx, u.rng, 200); {
		mustSucceed := time.Now().After(settled)
		wasReady := m.passesReadiness()
		command := d.anyCommand(u)
		deadline := time.Now().Add(replyTimeout)
		request, cancel := context.WithDeadline(context.Background(), deadline)
		err := errorOf(u.redis.do(request, command...))
		cancel()
		switch ready := wasReady && m.passesReadiness(); {
		case !ready && !isFaulty:
			return errors.New("belongs to the majority, but is not ready")
		case ready && mustSucceed && err != nil:
			return fmt.Errorf("is ready, but %s failed: %w", command[0], err)
		case !time.Now().Before(deadline) && m.ready() && !m.running.paused:
			return fmt.Errorf("neither replied to %s nor closed the connection", command[0])
		}
	}
	return nil
}

// anyCommand returns a random command: a read, a write, a script, or a write that may span
// partitions.
func (d drill) anyCommand(u *user) []string {
	key := func() string { return keyIn(new(pick(u.rng, d.placed.Partitions))) }
	return pick(u.rng, [][]string{
		{"get", key()},
		{"set", key(), strings.Repeat("x", 4<<10)}, // large enough to quickly exhaust the log on a full disk
		{"eval", "return redis.call('set', KEYS[1], '')", "1", key()},
		{"mset", key(), "", key(), ""},
	})
}
