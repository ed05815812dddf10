//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"net"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/syserr"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/sim/seeded"
)

// Every machine listens on these ports.
const (
	clientPort  = "8342"
	clusterPort = "8345" // serves the Redis Cluster protocol
	peerPort    = "8344"
)

// machine is a simulated computer that runs one node. Its disk and clock persist across restarts of
// the node's process.
type machine struct {
	w       *World
	number  int
	address string
	disk    *disk
	clock   *clock
	running *processRun // nil if no process is running

	id          string // node ID; empty if the node has never started
	memoryLimit int64  // memory limit in bytes, set by drills
	withoutJoin bool   // whether the node starts without --join
	joined      bool   // whether the node has ever been ready
	joinedAt    uint64 // the cluster epoch when the node first became ready
	leaving     bool   // whether the operator has tried to drain or remove the node
	keptDown    bool   // whether a fault prevents the node from starting
	gone        bool   // whether the machine is off permanently
}

// processRun is the state of a single process of a node, from startup until it exits.
type processRun struct {
	goroutines seeded.Machine
	network    *simnet.Process
	node       *vegadb.Node // nil until the node has been launched
	memory     simulatedProcess
	startedAt  time.Duration
	ready      bool // whether the node has loaded its data
	paused     bool
	closed     bool // whether the node has shut down gracefully
	standalone bool // whether the node runs without a peer address
}

func newMachine(w *World, number int) *machine {
	m := &machine{w: w, number: number, address: fmt.Sprintf("10.0.0.%d", number)}
	m.disk = newDisk(w, number)
	m.clock = newClock(w, number)
	return m
}

func (m *machine) at(port string) string { return net.JoinHostPort(m.address, port) }

func (m *machine) String() string { return m.address }

// start starts the node, unless it is already running or must stay down.
func (m *machine) start() {
	if m.running != nil || m.gone || m.keptDown {
		return
	}
	m.clock.wake()
	m.w.result.Figures.NodeStarts++
	proc := &processRun{goroutines: seeded.NewMachine(), network: m.w.net.Start(m.address)}
	proc.startedAt = m.w.rec.Now()
	proc.standalone = m.startsStandalone()
	m.running = proc
	m.w.workloads.logins.tryAtStart(m)
	proc.goroutines.Go(func() {
		cfg := m.w.scenario.configure(m, m.config(proc))
		cfg.Budget = footprint.NewBudget(machineMemory, &proc.memory)
		cfg.Budget.Start(cfg.HeapBytes) // stops along with the machine's other goroutines
		n, err := vegadb.Launch(cfg)
		if err != nil {
			m.fatal(proc, fmt.Errorf("start: %w", err))
			return
		}
		proc.node = n
		m.id = n.Facts().Node.NodeID
		if err := n.WaitReady(context.Background()); err != nil {
			m.fatal(proc, fmt.Errorf("load: %w", err))
			return
		}
		proc.ready = true
		if !m.joined {
			m.joined = true
			m.joinedAt = n.Facts().Cluster.Epoch
		}
	})
}

// startsStandalone decides whether the next process runs in standalone mode. In a run with a single
// machine, the node is usually standalone but sometimes has a peer address, so that recovery has to
// convert the data directory in both directions.
func (m *machine) startsStandalone() bool {
	return len(m.w.machines) == 1 && (m.w.scenario != nil || m.disk.rng.IntN(4) > 0)
}

// ready reports whether the node is running and has loaded its data.
func (m *machine) ready() bool { return m.running != nil && m.running.ready }

// fatal handles a fatal error in proc. It kills the process and restarts it, as a service manager
// would, except that a node that cannot start from its corrupt disk stays down. If no injected
// fault explains the error, the run fails.
func (m *machine) fatal(proc *processRun, err error) {
	if m.running != proc {
		return
	}
	m.w.log.Warn("the process is exiting", "node", m.number, "err", err)
	if m.w.scenario != nil {
		m.w.scenario.fatal(m, err)
		return
	}
	diskFull := syserr.Is(err, syserr.NoSpace) || errors.Is(err, wal.ErrNoSpace)
	switch {
	// These exits are expected: after an injected disk error, or during startup without disk space
	// or file descriptors.
	case m.disk.failed, !proc.ready && diskFull, syserr.Is(err, syserr.OutOfDescriptors) && !proc.ready:
	case errors.Is(err, node.ErrPendingTransaction): // resolved by a later start with a peer address
	case m.disk.corrupted && !proc.ready:
		m.w.countEvent("corrupt disk rejected")
		m.gone = true
	default:
		m.w.fail("node %d exited unexpectedly: %v", m.number, err)
		m.gone = len(m.w.present()) > 1
	}
	m.startSoon()
	m.kill()
}

// startSoon restarts the node after a short delay, even if the fault phase has ended by then.
func (m *machine) startSoon() {
	pause := m.w.short()
	m.w.outside.Go(func() {
		time.Sleep(pause)
		m.start()
	})
}

// restart gracefully shuts down a ready node, as SIGTERM would, and then starts it again.
func (m *machine) restart() {
	proc := m.running
	if !m.ready() {
		return
	}
	proc.ready = false
	proc.goroutines.Go(func() {
		ctx, cancel := timeLimit(5 * time.Second)
		defer cancel()
		if err := proc.node.Close(ctx); err != nil {
			m.w.log.Warn("the node did not shut down gracefully", "node", m.number, "err", err)
		}
		proc.closed = true
		m.startSoon()
		m.kill()
	})
}

// decommission powers off the machine permanently.
func (m *machine) decommission() {
	m.gone = true
	m.cutPower()
}

// kill terminates the process immediately. Data that the process has written remains in the page
// cache. If kill is called from one of the machine's own goroutines, it never returns.
func (m *machine) kill() {
	proc := m.running
	if proc == nil {
		return
	}
	m.running = nil
	m.w.disturbed = m.w.disturbed || !proc.closed
	m.disk.processExited()
	proc.network.Kill()
	proc.goroutines.Stop()
}

// cutPower terminates the process and discards unsynced data. If it is called from one of the
// machine's own goroutines, it never returns.
func (m *machine) cutPower() {
	proc := m.running
	m.running = nil
	m.w.disturbed = true
	m.disk.cutPower()
	m.w.net.PowerOff(m.address)
	if proc != nil {
		proc.goroutines.Stop()
	}
}

// pause stops the process for the duration d.
func (m *machine) pause(d time.Duration) {
	if m.running != nil {
		m.stopGoroutines()
		m.w.later(d, m.resume)
	}
}

// suspend is like pause, but also stops the monotonic clock. The wall clock keeps running.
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

// resume continues a paused or suspended process.
func (m *machine) resume() {
	m.clock.wake()
	if m.running != nil {
		m.running.paused = false
		m.running.goroutines.Resume()
	}
}

// oldRand returns a math/rand (v1) generator, which is the type that package vfs requires.
func oldRand(seed int64) *rand.Rand { return rand.New(rand.NewSource(seed)) }
