//go:build simulated

package world

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/search"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// searchRestart checks that FT.SEARCH stays available while replicas move. A node builds its search
// index by scanning its replicas, and this drill (a scripted test in an otherwise healthy cluster)
// makes that take longer than the search timeout. It then performs a rolling restart, in which each
// node is restarted as soon as the previous one is ready, splits a partition, and drains a node of
// its replicas. Even so, every node that has loaded its data must serve every search.
func (d drill) searchRestart() error {
	admin := d.clientOf(d.leader, "owner of the index")
	defer admin.redis.close()
	for _, command := range [][]string{
		{"HSET", "drilled:1", "n", "1"},
		{"HSET", "drilled:2", "n", "2"},
		{"FT.CREATE", "drilled", "PREFIX", "1", "drilled:", "SCHEMA", "n", "NUMERIC"},
	} {
		if err := errorOf(admin.redis.do(d.ctx, command...)); err != nil {
			return err
		}
	}
	time.Sleep(2 * time.Second) // wait for all nodes to build the index
	search.SimBuildTime = 7 * time.Second
	defer func() { search.SimBuildTime = 0 }()

	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, cancel := context.WithCancel(d.ctx)
	defer cancel()
	for _, m := range d.present() {
		clients.Go(func() { d.checkSearches(ctx, m) })
	}
	for _, id := range d.placed.Partitions[0].Voters {
		m := d.machineOf(id)
		d.announce("restart", m)
		m.restart()
		for !m.passesReadiness() {
			if !sleepAbout(ctx, d.faultRand, 50) {
				return fmt.Errorf("node %d did not become ready in time", m.number)
			}
		}
	}
	d.operator.splitFirst()
	time.Sleep(search.SimBuildTime) // long enough for a scan of the new partition to fail a search
	return d.drainForOneBuild()
}

// drainForOneBuild drains the leader for the duration of one index build, which makes several nodes
// scan new replicas at the same time. It does nothing if the cluster has no spare node.
func (d drill) drainForOneBuild() error {
	if len(d.present()) <= len(d.placed.Partitions[0].Voters) {
		return nil
	}
	time.Sleep(search.SimBuildTime) // wait for scans of the replicas that moved after the split
	if err := d.operator.request(wire.AdminRequest{Op: wire.AdminDrain, Node: d.leader.id}); err != nil {
		return err
	}
	time.Sleep(search.SimBuildTime)
	return d.operator.request(wire.AdminRequest{Op: wire.AdminUndrain, Node: d.leader.id})
}

// newPartitionHasMoved reports whether the split has created a partition that has no replica left beside
// an original replica of its parent, from which it inherits its index. Moves do not wait for indexes,
// so searches have to.
func (d drill) newPartitionHasMoved() bool {
	st, err := d.operator.status()
	if err != nil || len(st.Partitions) == len(d.placed.Partitions) {
		return false
	}
	hasIndexed := func(id string) bool {
		return slices.Contains(d.placed.Partitions[0].Voters, id) && slices.Contains(st.Partitions[0].Voters, id)
	}
	return !slices.ContainsFunc(st.Partitions[len(st.Partitions)-1].Voters, hasIndexed)
}

// checkSearches sends searches to m until ctx is done. A search may fail only if m itself is shut
// down, or if no replica of a partition can have been indexed yet.
func (d drill) checkSearches(ctx context.Context, m *machine) {
	u := d.clientOf(m, fmt.Sprint("searcher of node ", m.number))
	for sleepAbout(ctx, u.rng, 300) {
		if !m.ready() {
			continue
		}
		process := m.running
		request, cancel := timeLimit(replyTimeout)
		r := u.redis.do(request, "FT.SEARCH", "drilled", "*", "NOCONTENT")
		cancel()
		u.redis.close()
		if strings.HasPrefix(r.Got+r.Error, "!INDEXING") && d.newPartitionHasMoved() {
			continue
		}
		// r.Got is the reply as text: the number of matches, followed by the two keys.
		// process.ready becomes false when a shutdown begins.
		if process.ready && r.Got != "[2 drilled:1 drilled:2]" {
			d.fail("during restarts and moves, a search on node %d returned %s%s", m.number, r.Got, r.Error)
			return
		}
	}
}
