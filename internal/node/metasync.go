package node

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
)

// Each node reads function libraries and users from its own replica of the meta group, which may lag.
// The functions of this file wait until it has caught up: here, or on the other nodes.

// syncMeta returns when this node has applied all commands that the meta group had committed before the
// call (ReadIndex). After the timeout it returns ErrNoLeader.
func (c *cluster) syncMeta(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		done := make(entryWaiter, 1)
		if c.loop.Read(raftgroup.Read{Waiter: done}) {
			select {
			case err := <-done:
				if err == nil {
					c.metaCurrent.Store(true)
					return nil
				}
			case <-ctx.Done():
			}
		}
		if !timeutil.Sleep(ctx, 10*time.Millisecond) {
			return ErrNoLeader
		}
	}
}

// catchUpTimeout is how long awaitPeers waits for the other nodes.
const catchUpTimeout = time.Second

// awaitPeers waits until the other nodes have applied the same commands of the meta group as this one. A
// client can then call a new function, or log in as a new user, at each of them. A node that does not answer
// cannot lead a partition for long either.
func (c *cluster) awaitPeers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	view := c.meta.view.Load()
	var others sync.WaitGroup
	for _, m := range view.Members {
		if m.ID != c.self && m.Up() {
			others.Go(func() {
				_, err := c.transport.CallNode(ctx, m.ID, callCatchUp, strconv.AppendUint(nil, view.Index, 10))
				if err != nil {
					c.logger.Debug("a node lags behind the meta group", "node", m.ID, "err", err)
				}
			})
		}
	}
	others.Wait()
}

// handleCatchUp returns when this node has applied the meta group's log up to the index in body.
func (c *cluster) handleCatchUp(ctx context.Context, body []byte) error {
	index, err := strconv.ParseUint(string(body), 10, 64)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	for c.meta.view.Load().Index < index {
		if !timeutil.Sleep(ctx, time.Millisecond) {
			return ctx.Err()
		}
	}
	c.publishUsers() // the worker does so a moment after it has changed the view
	return nil
}
