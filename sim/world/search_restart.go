//go:build faketime

package world

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/search"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// searchRestart restarts each node as soon as the last one is ready, then splits a partition and drains a node.
// Building an index takes longer than the timeout of a search, and still every node with its data must answer every
// search.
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
	time.Sleep(2 * time.Second) // all nodes build the index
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
				return fmt.Errorf("node %d does not become ready", m.number)
			}
		}
	}
	d.operator.splitFirst()
	time.Sleep(search.SimBuildTime) // a scan of the new partition would fail a search by then
	return d.drainForOneBuild()
}

// drainForOneBuild makes several nodes scan a new replica at the same time, if the cluster has a node to spare.
func (d drill) drainForOneBuild() error {
	if len(d.present()) <= len(d.placed.Partitions[0].Voters) {
		return nil
	}
	time.Sleep(search.SimBuildTime) // the replicas that have moved after the split are scanned
	if err := d.operator.ask(wire.AdminRequest{Op: wire.AdminDrain, Node: d.leader.id}); err != nil {
		return err
	}
	time.Sleep(search.SimBuildTime)
	return d.operator.ask(wire.AdminRequest{Op: wire.AdminUndrain, Node: d.leader.id})
}

// checkSearches sends searches to one machine until ctx ends. Only the stop of that machine may fail one.
func (d drill) checkSearches(ctx context.Context, m *machine) {
	u := d.clientOf(m, fmt.Sprint("searcher of node ", m.number))
	for sleepAbout(ctx, u.rng, 300) {
		if !m.ready() {
			continue
		}
		process := m.running
		request, cancel := timeLimit(answerTime)
		r := u.redis.do(request, "FT.SEARCH", "drilled", "*", "NOCONTENT")
		cancel()
		u.redis.close()
		if process.ready && r.Got != "[2 drilled:1 drilled:2]" {
			d.fail("during restarts and moves, node %d answers a search with %s%s", m.number, r.Got, r.Error)
			return
		}
	}
}
