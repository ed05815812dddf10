package proxy

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file lets a router, a proxy process that forwards requests but stores no data, detect that
// it is isolated from a healthy cluster. The router pings every partition leader periodically, and
// tracks which of them have been unreachable and for how long. UnreachableLeader reports the loss
// of a single leader, and SinceLastProbe the loss of all of them. In the latter case, the router
// disconnects clients so that they look for another server.

// unreachableAfter is how long pings to a leader must fail before the router concludes that the
// problem is on its own side. If the leader had failed, the cluster would have replaced it or
// marked it as down by then.
const unreachableAfter = 5 * time.Second

// UnreachableLeader returns the address of a leader that the cluster considers healthy but that
// this router cannot reach, or "" if there is none. Leaderless partitions are ignored, because no
// other router could serve them either.
func (c *Cluster) UnreachableLeader() string {
	if address := c.unreachable.Load(); address != nil {
		return *address
	}
	return ""
}

// SinceLastProbe returns how long this router has been trying to reach any partition leader without
// success. It returns 0 if the latest probe reached one.
func (c *Cluster) SinceLastProbe() time.Duration {
	if since := c.outageSince.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// probeLeaders periodically pings all leaders, so that even an idle router detects a network
// partition. It returns when the Cluster is closed.
func (c *Cluster) probeLeaders(db *nodeclient.Client) {
	var failingSince map[string]time.Time // keyed by address
	for timeutil.Sleep(c.ctx, c.opts.Poll) {
		started := time.Now()
		// Assume an outage until a ping succeeds, which clears outageSince again.
		c.outageSince.CompareAndSwap(nil, &started)
		stillFailing := map[string]time.Time{}
		unreachable := ""
		for _, address := range c.failingLeaders(db) {
			since := cmp.Or(failingSince[address], started)
			stillFailing[address] = since
			if time.Since(since) >= unreachableAfter {
				unreachable = address
			}
		}
		failingSince = stillFailing
		c.unreachable.Store(&unreachable)
	}
}

// failingLeaders pings the leaders that are marked as up, and returns the addresses of those that
// do not respond in time.
func (c *Cluster) failingLeaders(db *nodeclient.Client) (failing []string) {
	ctx, cancel := context.WithTimeout(c.ctx, pollTimeout)
	defer cancel()
	var mu sync.Mutex
	var pings sync.WaitGroup
	for address := range liveLeaders(ctx, db) {
		pings.Go(func() {
			node := db.NodeNamed(address)
			if node == nil {
				return
			}
			_, err := db.Ask(ctx, node, wire.OpPing, nil)
			failed := errors.Is(err, nodeclient.ErrTimeout) || errors.Is(err, nodeclient.ErrUnavailable)
			if err == nil {
				c.outageSince.Store(nil)
			}
			// Check again, because the cluster may have marked the node as down while the PING was
			// in flight.
			if failed && liveLeaders(ctx, db)[address] {
				mu.Lock()
				defer mu.Unlock()
				failing = append(failing, address)
			}
		})
	}
	pings.Wait()
	return failing
}

// liveLeaders returns the addresses of the leaders that are not marked as down in the current
// topology.
func liveLeaders(ctx context.Context, db *nodeclient.Client) map[string]bool {
	topology, _ := db.Topology(ctx) // errors are reported by pollView
	leaders := map[string]bool{}
	for _, p := range topology.Partitions {
		if p.Leader != wire.NoLeader && topology.Nodes[p.Leader].State != wire.StateDown {
			leaders[topology.Nodes[p.Leader].Address] = true
		}
	}
	return leaders
}
