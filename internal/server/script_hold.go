package server

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// A job that lists or counts keys depends on keys that do not exist yet, and no check of a version can protect that. So other writes wait from its
// first such command until its commit (node.Hold). See docs/decisions/0033.

// longestHold is how long a job may let other writes wait.
const longestHold = 5 * time.Second

// longestReaderHold replaces longestHold for a user who may only read, as soon as a write waits.
const longestReaderHold = 200 * time.Millisecond

var errHeldTooLong = resp.Errorf("ERR", "nothing was written: other writes wait for a script or transaction that lists keys, so it has to end within %v (%v for a user who may only read)",
	longestHold, longestReaderHold)

// writeHold is the node.Hold of a batch of jobs. It lasts while they are repeated, so that their next attempt meets no conflict.
type writeHold struct {
	*node.Hold
	home     *node.Partition // as in scriptData
	deadline time.Time
	timer    atomic.Pointer[time.Timer]
	expired  atomic.Bool
	end      func() // only its first call has an effect
}

// holdWrites makes other writes wait: on a single node all, in a cluster those of the job's partition.
func (d *scriptData) holdWrites() error {
	if d.listed || d.hold != nil && d.hold.home == d.home && d.hold.Valid() {
		d.listed = true
		return nil
	}
	d.releaseWrites()
	x, partitions := d.srv.scripts, d.srv.present()
	if d.home != nil {
		partitions = []*node.Partition{d.home}
	}
	select {
	case x.holding <- struct{}{}:
	case <-d.srv.ctx.Done():
		return errShutdown
	}
	began := time.Now()
	held, err := d.srv.node.HoldWrites(d.srv.ctx, partitions)
	if err != nil {
		<-x.holding
		return err
	}
	h := &writeHold{Hold: held, home: d.home}
	h.end = sync.OnceFunc(func() {
		if !h.Release() {
			<-x.holding
			return
		}
		time.AfterFunc(time.Since(began)+2*busyRetry, func() { <-x.holding }) // the other writers get at least half of the time
	})
	h.deadline = began.Add(x.holdFor)
	if !d.mayWrite() {
		h.checkAfter(min(longestReaderHold, x.holdFor))
	} else {
		h.checkAfter(x.holdFor)
	}
	d.hold, d.listed = h, true
	return nil
}

// checkAfter ends the hold after each interval if a write waits, or if the deadline has passed.
func (h *writeHold) checkAfter(interval time.Duration) {
	h.timer.Store(time.AfterFunc(interval, func() {
		if !h.Wanted() && time.Now().Before(h.deadline) {
			h.checkAfter(interval)
			return
		}
		h.expired.Store(true)
		h.end()
	}))
}

// releaseWrites ends holdWrites, if it was called.
func (d *scriptData) releaseWrites() {
	if d.hold != nil {
		d.hold.timer.Load().Stop()
		d.hold.end()
	}
	d.hold, d.listed = nil, false
}

// held returns the Hold that the present attempt depends on; nil: none.
func (d *scriptData) held() *node.Hold {
	if !d.listed {
		return nil
	}
	return d.hold.Hold
}
