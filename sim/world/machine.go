//go:build faketime

package world

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"net"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/sim/seeded"
)

// Ports of each machine.
const (
	clientPort  = "8342"
	clusterPort = "8345" // of Redis Cluster
	peerPort    = "8344"
)

// machine is a computer that runs a node, one process after the other.
type machine struct {
	w       *World
	number  int
	address string
	disk    *disk
	clock   *clock
	running *processRun // nil: no process is running

	id          string // of the node; "": it has never started
	memoryLimit int64  // of the node, in bytes, during a drill
	withoutJoin bool   // the node starts without --join
	joined      bool   // the node has been ready
	joinedAt    uint64 // an epoch of the cluster from that time
	leaving     bool   // the operator has tried to drain or remove it
	gone        bool   // it never starts again
}

// processRun is one run of a node's process, from its start to its end.
type processRun struct {
	goroutines seeded.Machine
	network    *simnet.Process
	node       *vegadb.Node // nil: not launched yet
	memory     simulatedProcess
	ready      bool // the node has its data
	paused     bool
	standalone bool // the node has no peer address
}

func newMachine(w *World, number int) *machine {
	m := &machine{w: w, number: number, address: fmt.Sprintf("10.0.0.%d", number)}
	m.disk = newDisk(w, number)
	m.clock = newClock(w, number)
	return m
}

func (m *machine) at(port string) string { return net.JoinHostPort(m.address, port) }

// start starts the node, if it is not running.
func (m *machine) start() {
	if m.running != nil || m.gone {
		return
	}
	m.clock.wake()
	m.w.result.Figures.NodeStarts++
	l := &processRun{goroutines: seeded.NewMachine(), network: m.w.net.Start(m.address)}
	l.standalone = m.startsStandalone()
	m.running = l
	m.w.workloads.logins.tryAtStart(m)
	l.goroutines.Go(func() {
		cfg := m.w.stage.configure(m, m.config(l))
		cfg.Budget = footprint.NewBudget(machineMemory, &l.memory)
		cfg.Budget.Start(cfg.HeapBytes) // it ends with the machine's other goroutines
		n, err := vegadb.Launch(cfg)
		if err != nil {
			m.fatal(l, fmt.Errorf("start: %w", err))
			return
		}
		l.node = n
		m.id = n.Facts().Node.NodeID
		if err := n.WaitReady(context.Background()); err != nil {
			m.fatal(l, fmt.Errorf("load: %w", err))
			return
		}
		l.ready = true
		if !m.joined {
			m.joined = true
			m.joinedAt = n.Facts().Cluster.Epoch
		}
	})
}

// startsStandalone draws the mode of the next process. The only machine of a run is mostly standalone, and sometimes
// has a peer address, so that recovery converts its directory in both directions.
func (m *machine) startsStandalone() bool {
	return len(m.w.machines) == 1 && (m.w.stage != nil || m.disk.rng.IntN(4) > 0)
}

// ready reports whether the node runs and has its data.
func (m *machine) ready() bool { return m.running != nil && m.running.ready }

// fatal ends a process that must not continue, and starts it again as a service manager would. A
// node that refuses its damaged disk stays off.
func (m *machine) fatal(l *processRun, err error) {
	if m.running != l {
		return
	}
	m.w.log.Warn("the process ends", "node", m.number, "err", err)
	if m.w.stage != nil {
		m.w.stage.fatal(m, err)
		return
	}
	diskFull := errors.Is(err, syscall.ENOSPC) || errors.Is(err, wal.ErrNoSpace)
	switch {
	case m.disk.failed, !l.ready && diskFull, vfs.OutOfDescriptors(err) && !l.ready:
	case errors.Is(err, node.ErrPendingTransaction): // a later start has a peer address
	case m.disk.damaged && !l.ready:
		m.w.countEvent("damaged disk refused")
		m.gone = true
	default:
		m.w.fail("node %d ends: %v", m.number, err)
		m.gone = len(m.w.present()) > 1
	}
	m.startSoon()
	m.kill()
}

// startSoon starts the node again after a moment, also when the faults have ended.
func (m *machine) startSoon() {
	pause := m.w.short()
	m.w.outside.Go(func() {
		time.Sleep(pause)
		m.start()
	})
}

// restart stops a ready node in order, as SIGTERM does, and starts it again.
func (m *machine) restart() {
	l := m.running
	if !m.ready() {
		return
	}
	l.ready = false
	l.goroutines.Go(func() {
		ctx, cancel := timeLimit(5 * time.Second)
		defer cancel()
		if err := l.node.Close(ctx); err != nil {
			m.w.log.Warn("the node has not stopped in order", "node", m.number, "err", err)
		}
		m.startSoon()
		m.kill()
	})
}

// decommission switches the machine off permanently.
func (m *machine) decommission() {
	m.gone = true
	m.cutPower()
}

// kill ends the process immediately. What it has written stays in the page cache. Called by a goroutine
// of the machine, it does not return.
func (m *machine) kill() {
	l := m.running
	if l == nil {
		return
	}
	m.running = nil
	m.disk.leave()
	l.network.Kill()
	l.goroutines.Stop()
}

// cutPower ends the process, and loses what was not synced. Called by a goroutine of the machine,
// it does not return.
func (m *machine) cutPower() {
	l := m.running
	m.running = nil
	m.disk.cutPower()
	m.w.net.PowerOff(m.address)
	if l != nil {
		l.goroutines.Stop()
	}
}

// pause stops the process for some time.
func (m *machine) pause(d time.Duration) {
	if m.running != nil {
		m.stopGoroutines()
		m.w.later(d, m.resume)
	}
}

// suspend is a pause during which the monotonic clock stops, while the wall clock keeps running.
func (m *machine) suspend(d time.Duration) {
	if m.running != nil && m.clock.suspendedAt.IsZero() {
		m.clock.suspendedAt = time.Now()
		m.pause(d)
	}
}

// stopGoroutines pauses the running process until resume is called.
func (m *machine) stopGoroutines() {
	m.running.paused = true
	m.running.goroutines.Stop()
}

// resume ends a pause.
func (m *machine) resume() {
	m.clock.wake()
	if m.running != nil {
		m.running.paused = false
		m.running.goroutines.Resume()
	}
}

// oldRand returns random numbers for package vfs.
func oldRand(seed int64) *rand.Rand { return rand.New(rand.NewSource(seed)) }
