//go:build simulated

package world

import (
	"context"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// A worker is a simulated application that runs on its own machine and uses package client.
type worker struct {
	w       *World
	number  int
	network *simnet.Process
	client  *client.Client
	store   lincheck.Store
}

func (c *worker) address() string { return fmt.Sprintf("10.0.1.%d", c.number) }

// open connects to the cluster, retrying until ctx is done.
func (c *worker) open(ctx context.Context) error {
	c.network = c.w.net.Start(c.address())
	for {
		cl, err := client.Open(ctx, client.Options{Addresses: c.w.addresses(clientPort), Dial: c.network.DialContext})
		if err == nil {
			c.client = cl
			c.store = checker.Store(cl)
			return nil
		}
		if ctx.Err() != nil {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// awaitWritable waits until every partition accepts writes. It fails the run and returns false if
// that takes too long.
func (w *World) awaitWritable() bool {
	ctx, cancel := w.liveness()
	defer cancel()
	for _, c := range w.clients {
		if c.client != nil {
			continue
		}
		if err := c.open(ctx); err != nil {
			w.fail("client %d could not connect within %d ms: %v", c.number, w.cfg.LivenessMs, err)
			return false
		}
	}
	if err := w.writeEverywhere(ctx, w.clients[0].client, []byte("yes")); err != nil {
		w.fail("the cluster did not recover within %d ms: %v", w.cfg.LivenessMs, err)
		return false
	}
	return true
}

// work runs the basic workload of registers and counters until ctx is done.
func (w *World) work(ctx context.Context) {
	lincheck.Workload{
		Seed:     w.cfg.Seed,
		Clients:  len(w.clients),
		Keys:     w.cfg.Keys,
		Pause:    w.cfg.pause(),
		Throttle: w.throttle,
		Timeout:  30 * time.Second,
		// Vary the value size with the seed, from 0 to 2,800 bytes.
		ValueSize: 400 * int(w.cfg.Seed%8),
		Levels: []lincheck.Level{
			lincheck.Linearizable, lincheck.Linearizable, lincheck.Lease,
			lincheck.Session, lincheck.Bounded, lincheck.Local,
		},
	}.Run(ctx, w.rec, func(i int) lincheck.Store { return w.clients[i].store })
}

// readAll reads every key one last time, so that the history reveals any lost writes.
func (w *World) readAll() {
	ctx, cancel := w.liveness()
	defer cancel()
	if unread := lincheck.ReadAll(ctx, w.rec, w.clients[0].store); unread > 0 {
		w.fail("%d keys could not be read", unread)
	}
}
