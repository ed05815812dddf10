package proxy

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// unreachableAfter is how long a leader must fail to answer before that counts as a problem of this
// router. If the leader has died, the cluster elects another one or marks it as down by then.
const unreachableAfter = 5 * time.Second

// UnreachableLeader returns the address of a leader that works for the cluster but does not answer
// this router, or "". A partition without a leader does not count, because no router can use it.
func (c *Cluster) UnreachableLeader() string {
	if address := c.unreachable.Load(); address != nil {
		return *address
	}
	return ""
}

// ProofAge returns for how long this router has tried in vain to reach the leader of any partition.
func (c *Cluster) ProofAge() time.Duration {
	if since := c.unanswered.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// probeLeaders pings all leaders regularly, so that even an idle router notices a cut. It returns at Close.
func (c *Cluster) probeLeaders(db *client.Client) {
	var failingSince map[string]time.Time // by address
	for timeutil.Sleep(c.ctx, c.o.Poll) {
		started := time.Now()
		c.unanswered.CompareAndSwap(nil, &started)
		stillFailing := map[string]time.Time{}
		unreachable := ""
		for _, address := range c.silentLeaders(db) {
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

// silentLeaders returns the addresses of the leaders that are up, but do not answer a PING in time.
func (c *Cluster) silentLeaders(db *client.Client) (silent []string) {
	ctx, cancel := context.WithTimeout(c.ctx, pollTimeout)
	defer cancel()
	var mu sync.Mutex
	var pings sync.WaitGroup
	for address := range liveLeaders(ctx, db) {
		pings.Go(func() {
			err := db.Ping(ctx, client.WithNode(address))
			failed := errors.Is(err, client.ErrTimeout) || errors.Is(err, client.ErrUnavailable)
			if err == nil {
				c.unanswered.Store(nil)
			}
			// The cluster may have declared the node dead while the PING was waiting.
			if failed && liveLeaders(ctx, db)[address] {
				mu.Lock()
				defer mu.Unlock()
				silent = append(silent, address)
			}
		})
	}
	pings.Wait()
	return silent
}

// liveLeaders returns the set of addresses of the leaders that the client's topology shows as up.
func liveLeaders(ctx context.Context, db *client.Client) map[string]bool {
	topology, _ := db.Topology(ctx) // pollView reports an error
	leaders := map[string]bool{}
	for _, p := range topology.Partitions {
		if p.Leader >= 0 && topology.Nodes[p.Leader].State != wire.NodeDown {
			leaders[topology.Nodes[p.Leader].Address] = true
		}
	}
	return leaders
}
