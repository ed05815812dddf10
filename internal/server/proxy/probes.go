package proxy

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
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
//
// The router also pings the other nodes, less often. It would otherwise notice a wrong advertised
// address only when that node becomes a leader, which is usually during another failure.

// unreachableAfter is how long pings to a node must fail before the router concludes that the
// problem is on its own side. If the node had failed, the cluster would have replaced it or
// marked it as down by then.
const unreachableAfter = 5 * time.Second

// followerProbeInterval is the pause between pings to the nodes that lead nothing.
const followerProbeInterval = 10 * time.Second

// UnreachableLeader returns the address of a leader that the cluster considers healthy but that
// this router cannot reach, or "" if there is none. Leaderless partitions are ignored, because no
// other router could serve them either.
func (c *Cluster) UnreachableLeader() string { return c.leaders.unreachableAddress() }

// UnreachableFollower is like UnreachableLeader, for the nodes that lead no partition.
func (c *Cluster) UnreachableFollower() string { return c.followers.unreachableAddress() }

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
	for timeutil.Sleep(c.ctx, c.opts.Poll) {
		// Assume an outage until a ping succeeds, which clears outageSince again.
		c.outageSince.CompareAndSwap(nil, new(time.Now()))
		c.leaders.ping(c.ctx, db, liveLeaders, func() { c.outageSince.Store(nil) })
	}
}

// probeFollowers periodically pings the nodes that lead nothing, until the Cluster is closed.
func (c *Cluster) probeFollowers(db *nodeclient.Client) {
	for timeutil.Sleep(c.ctx, followerProbeInterval) {
		c.followers.ping(c.ctx, db, healthyFollowers, func() {})
	}
}

// A probe tracks which of a set of nodes do not respond to pings.
type probe struct {
	failingSince map[string]time.Time // keyed by address; used only by ping
	unreachable  atomic.Pointer[string]
}

// unreachableAddress returns the address of a node whose pings have been failing for
// unreachableAfter, or "" if there is none.
func (p *probe) unreachableAddress() string {
	if address := p.unreachable.Load(); address != nil {
		return *address
	}
	return ""
}

// ping pings the addresses that targets selects from the current topology, and records which of
// them do not respond in time. It calls onReply for each reply.
func (p *probe) ping(
	ctx context.Context, db *nodeclient.Client, targets func(*wire.Topology) map[string]bool, onReply func(),
) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	current := func() map[string]bool {
		topology, _ := db.Topology(ctx) // errors are reported by pollView
		return targets(&topology.Topology)
	}
	started := time.Now()
	failing := map[string]time.Time{}
	var mu sync.Mutex
	var pings sync.WaitGroup
	for address := range current() {
		pings.Go(func() {
			node := db.NodeNamed(address)
			if node == nil {
				return
			}
			_, err := db.Ask(ctx, node, wire.OpPing, nil)
			failed := errors.Is(err, nodeclient.ErrTimeout) || errors.Is(err, nodeclient.ErrUnavailable)
			if err == nil {
				onReply()
			}
			// Check again, because the cluster may have marked the node as down while the PING was
			// in flight.
			if failed && current()[address] {
				mu.Lock()
				defer mu.Unlock()
				failing[address] = cmp.Or(p.failingSince[address], started)
			}
		})
	}
	pings.Wait()
	p.failingSince = failing
	unreachable := ""
	for address, since := range failing {
		if time.Since(since) >= unreachableAfter {
			unreachable = max(unreachable, address) // always the same one, if there are several
		}
	}
	p.unreachable.Store(&unreachable)
}

// liveLeaders returns the addresses of the leaders that are not marked as down.
func liveLeaders(topology *wire.Topology) map[string]bool {
	leaders := map[string]bool{}
	for _, p := range topology.Partitions {
		if p.Leader != wire.NoLeader && topology.Nodes[p.Leader].State != wire.StateDown {
			leaders[topology.Nodes[p.Leader].Address] = true
		}
	}
	return leaders
}

// healthyFollowers returns the addresses of the nodes that lead nothing. It omits those that are down
// or sick, which the cluster reports itself.
func healthyFollowers(topology *wire.Topology) map[string]bool {
	leaders := liveLeaders(topology)
	followers := map[string]bool{}
	for _, n := range topology.Nodes {
		if n.State != wire.StateDown && !n.Sick && !leaders[n.Address] {
			followers[n.Address] = true
		}
	}
	return followers
}
