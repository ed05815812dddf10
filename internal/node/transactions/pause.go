package transactions

import (
	"context"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// A search that keeps meeting transactions across partitions asks the coordinator to start no new batch until the
// search has fixed its view of all partitions. Nothing depends on the pause for correctness: see package
// engine/search.

// maxPause limits a pause. Afterwards, batches get as much time as the pause has taken.
const maxPause = 200 * time.Millisecond

// Pause returns when the coordinator has committed its running batches, and holds back new ones. The pause ends when
// Resume has been called for the given number of partitions, or after maxPause. owner must be unique in the cluster.
func (m *Manager) Pause(ctx context.Context, owner uint64, partitions int) error {
	call := m.Exchange.Start(pauseRequest(exchange.Pause, owner, partitions))
	defer call.Drop()
	_, err := call.Wait(ctx)
	return err
}

// Resume tells the coordinator that some partitions no longer need a pause. Any node may call it. It does not block.
func (m *Manager) Resume(owner uint64, partitions int) {
	m.Exchange.Notify(pauseRequest(exchange.Resume, owner, partitions))
}

// Leader returns the known leader of a partition, or the zero ID.
func (m *Manager) Leader(partition int) ring.NodeID { return m.leaders.of(partition) }

func pauseRequest(kind exchange.Kind, owner uint64, partitions int) exchange.Request {
	var body exchange.Writer
	body.Number(owner)
	body.Int(partitions)
	return exchange.Request{Kind: kind, Body: body}
}

// gate lets batches pass, except during a pause. Searches that wait at the same time share one pause.
type gate struct {
	mu      sync.Mutex
	changed sync.Cond // on mu, which guards the fields below
	batches int       // those that have passed, and are still running
	owners  map[uint64]*pauseOwner
	pause   *time.Timer // ends the current pause; nil: there is none
	since   time.Time   // the start of the current pause
	resting bool        // the last pause has just ended, so the next one must wait
}

// pauseOwner is a search that has a pause, or waits for one.
type pauseOwner struct {
	partitions int             // how many still need the pause
	answer     exchange.Answer // nil: it has been called
}

func newGate() *gate {
	g := &gate{owners: map[uint64]*pauseOwner{}}
	g.changed.L = &g.mu
	return g
}

// enter waits for the end of a pause. The batch must call leave.
func (g *gate) enter() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for g.pause != nil {
		g.changed.Wait()
	}
	g.batches++
}

func (g *gate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.batches--
	g.update()
}

// handle is the exchange.Handler for Pause and Resume.
func (g *gate) handle(r exchange.Request, answer exchange.Answer) {
	in := exchange.NewReader(r.Body)
	id := in.Number()
	partitions := in.Int()
	g.mu.Lock()
	defer g.mu.Unlock()
	switch owner := g.owners[id]; {
	case r.Kind == exchange.Pause:
		g.owners[id] = &pauseOwner{partitions, answer}
	case owner == nil:
	case owner.partitions > partitions:
		owner.partitions -= partitions
	default:
		delete(g.owners, id)
	}
	g.update()
}

// update starts or ends the pause as its owners need, and notifies them when no batch is running. mu is held.
func (g *gate) update() {
	switch {
	case g.pause != nil && len(g.owners) == 0:
		g.endPause()
	case g.pause == nil && len(g.owners) > 0 && !g.resting:
		g.startPause()
	}
	if g.pause != nil && g.batches == 0 {
		g.answerOwners()
	}
}

func (g *gate) answerOwners() {
	for _, owner := range g.owners {
		if owner.answer != nil {
			owner.answer(nil, nil)
			owner.answer = nil
		}
	}
}

func (g *gate) startPause() {
	var timer *time.Timer
	timer = time.AfterFunc(maxPause, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.pause == timer {
			g.answerOwners() // those that still wait try their luck without a pause
			clear(g.owners)
			g.endPause()
		}
	})
	g.pause = timer
	g.since = time.Now()
}

func (g *gate) endPause() {
	g.pause.Stop()
	g.pause = nil
	g.resting = true
	g.changed.Broadcast()
	time.AfterFunc(time.Since(g.since)+time.Millisecond, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.resting = false
		g.update()
	})
}
