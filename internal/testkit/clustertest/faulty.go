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

// command opens the socket through which a server of a cluster with Options.Faulty gets its orders.
func (c *Cluster) command(n *Node) error {
	if !c.options.Faulty {
		return nil
	}
	n.socket = filepath.Join(n.dir, "orders")
	var err error
	n.commander, err = faultfs.Listen(n.socket)
	return err
}

// errNotFaulty is the error of a node that was not built with package faultfs.
var errNotFaulty = errors.New("its disk and its clock cannot fail: set Options.Faulty")

// Order sets the faults of the node's disk and clock, and replaces all earlier orders. If no process runs,
// they apply from the first moment of the next one.
func (n *Node) Order(o faultfs.Orders) error {
	if n.commander == nil {
		return fmt.Errorf("%s: %w", n, errNotFaulty)
	}
	n.commander.Order(o)
	return nil
}

// DiskOps returns how many operations of the current process have changed the state after a power cut.
func (n *Node) DiskOps() (int64, error) {
	if n.commander == nil {
		return 0, fmt.Errorf("%s: %w", n, errNotFaulty)
	}
	return n.commander.Ops()
}

// CutPower kills the process and simulates a power cut in its data directory: synced data stays and, with
// an rng, a random part of the unsynced data.
func (n *Node) CutPower(rng *rand.Rand) error {
	if n.commander == nil {
		return fmt.Errorf("%s: %w", n, errNotFaulty)
	}
	n.Kill()
	if rng == nil {
		return faultfs.Cut(n.DataDir, nil)
	}
	return faultfs.Cut(n.DataDir, oldrand.New(oldrand.NewSource(rng.Int64())))
}

// PowerCut simulates a power cut of a node.
func PowerCut(pick Pick, down time.Duration) Fault {
	return picked("power cut", pick, down, func(_ context.Context, n *Node, rng *rand.Rand) (Heal, error) {
		return n.cluster.cutPower(rng, n)
	})
}

// PowerCutOfAll simulates a power cut of all nodes at the same moment.
func PowerCutOfAll(down time.Duration) Fault {
	return Fault{
		Name: "power cut of all",
		For:  down,
		Inject: func(_ context.Context, c *Cluster, rng *rand.Rand) (Heal, error) {
			return c.cutPower(rng, c.running()...)
		},
	}
}

// cutPower simulates a power cut of several nodes at the same time. heal starts them again.
func (c *Cluster) cutPower(rng *rand.Rand, nodes ...*Node) (heal Heal, err error) {
	c.Event("power cut: %v", nodes)
	for _, n := range nodes {
		n.current(true).Signal(syscall.SIGKILL)
	}
	for _, n := range nodes {
		err = errors.Join(err, n.CutPower(rng))
	}
	return func(ctx context.Context) (err error) {
		for _, n := range nodes { // a node becomes ready only when a majority is running
			err = errors.Join(err, n.Launch())
		}
		for _, n := range nodes {
			err = errors.Join(err, n.WaitReady(ctx))
		}
		return err
	}, err
}

// ClockOff changes the wall clock of a node by a given time, and later back.
func ClockOff(pick Pick, during, by time.Duration) Fault {
	return onNode(fmt.Sprintf("clock off by %v", by), pick, during, func(n *Node) (Heal, error) {
		correct := func(context.Context) error { return n.Order(faultfs.Orders{}) }
		return correct, n.Order(faultfs.Orders{ClockMs: by.Milliseconds()})
	})
}
