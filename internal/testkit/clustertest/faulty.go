//go:build unix

package clustertest

import (
	"context"
	"errors"
	"fmt"
	oldrand "math/rand"
	"math/rand/v2"
	"path/filepath"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/faultfs"
)

// This file injects disk and clock faults into nodes that were started with Options.Faulty. Such a
// server includes package faultfs, and receives "orders", the list of faults to inject, from the
// test over a Unix socket.

// listenForOrders opens the control socket through which n receives fault injection orders. It does
// nothing unless Options.Faulty is set.
func (c *Cluster) listenForOrders(n *Node) error {
	if !c.options.Faulty {
		return nil
	}
	n.socket = filepath.Join(n.dir, "orders")
	var err error
	n.commander, err = faultfs.Listen(n.socket)
	return err
}

// errNotFaulty is returned for a node that was built without package faultfs.
var errNotFaulty = errors.New("cannot inject disk or clock faults: set Options.Faulty")

// Order sets the faults to inject into the node's disk and clock, replacing all earlier orders. If
// the node is not running, the orders take effect as soon as its next process starts.
func (n *Node) Order(o faultfs.Orders) error {
	if n.commander == nil {
		return fmt.Errorf("%s: %w", n, errNotFaulty)
	}
	n.commander.Order(o)
	return nil
}

// DiskOps returns the number of mutating disk operations that the current process has issued, that
// is, operations that can affect what survives a power failure.
func (n *Node) DiskOps() (int64, error) {
	if n.commander == nil {
		return 0, fmt.Errorf("%s: %w", n, errNotFaulty)
	}
	return n.commander.Ops()
}

// CutPower kills the process and simulates a power failure in its data directory. Synced data
// always survives. If rng is non-nil, a random part of the unsynced data survives too.
func (n *Node) CutPower(rng *rand.Rand) error {
	if n.commander == nil {
		return fmt.Errorf("%s: %w", n, errNotFaulty)
	}
	n.Kill()
	if rng == nil {
		return faultfs.Cut(n.DataDir, nil)
	}
	// faultfs.Cut needs a generator from math/rand (imported as oldrand), so seed one from rng.
	return faultfs.Cut(n.DataDir, oldrand.New(oldrand.NewSource(rng.Int64())))
}

// PowerCut returns a fault that simulates a power failure on the node that pick selects. The node
// is restarted after downtime.
func PowerCut(pick Pick, downtime time.Duration) Fault {
	return nodeFault("power failure", pick, downtime, func(_ context.Context, n *Node, rng *rand.Rand) (Heal, error) {
		return n.cluster.cutPower(rng, n)
	})
}

// PowerCutOfAll returns a fault that simulates a simultaneous power failure on all running nodes.
// They are restarted after downtime.
func PowerCutOfAll(downtime time.Duration) Fault {
	return Fault{
		Name: "power failure on all nodes",
		For:  downtime,
		Inject: func(_ context.Context, c *Cluster, rng *rand.Rand) (Heal, error) {
			return c.cutPower(rng, c.running()...)
		},
	}
}

// cutPower simulates a simultaneous power failure on the given nodes. The returned function
// restarts them.
func (c *Cluster) cutPower(rng *rand.Rand, nodes ...*Node) (heal Heal, err error) {
	c.Event("power failure: %v", nodes)
	for _, n := range nodes {
		// Signal every node before waiting for any, so that they die at nearly the same moment.
		n.current(true).Signal(syscall.SIGKILL)
	}
	for _, n := range nodes {
		err = errors.Join(err, n.CutPower(rng))
	}
	return func(ctx context.Context) (err error) {
		// Launch all nodes before waiting, because none can become ready until a majority is
		// running.
		for _, n := range nodes {
			err = errors.Join(err, n.Launch())
		}
		for _, n := range nodes {
			err = errors.Join(err, n.WaitReady(ctx))
		}
		return err
	}, err
}

// ClockSkew returns a fault that shifts the wall clock of the node that pick selects by offset, for
// the given duration. Healing the fault restores the clock.
func ClockSkew(pick Pick, duration, offset time.Duration) Fault {
	return onNode(fmt.Sprintf("clock off by %v", offset), pick, duration, func(n *Node) (Heal, error) {
		restore := func(context.Context) error { return n.Order(faultfs.Orders{}) }
		return restore, n.Order(faultfs.Orders{ClockMs: offset.Milliseconds()})
	})
}
