package transactions

import (
	"context"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file lets a search pause cross-partition transactions. A search needs a view of all
// partitions in which no transaction is half applied. If it repeatedly fails to get one, it can ask
// the coordinator to hold back new transaction batches until it has captured each partition's view.
// The pause only helps the search make progress, and is not needed for correctness. See package
// engine/search.

// maxPause limits the length of a pause. After a pause, batches may run for at least as long as the
// pause lasted before the next one starts.
const maxPause = 200 * time.Millisecond

// Pause asks the coordinator to hold back new batches, and returns once the running batches have
// finished. The pause ends when Resume has been called for the given number of partitions in total,
// or after maxPause. owner must be unique across the cluster.
func (m *Manager) Pause(ctx context.Context, owner uint64, partitions int) error {
	call := m.Exchange.Start(pauseRequest(exchange.Pause, owner, partitions))
	defer call.Drop()
	_, err := call.Wait(ctx)
	return err
}

// Resume informs the coordinator that the given number of partitions no longer need owner's pause.
// It may be called on any node, and does not block.
func (m *Manager) Resume(owner uint64, partitions int) {
	m.Exchange.Notify(pauseRequest(exchange.Resume, owner, partitions))
}

// Leader returns a partition's leader, or the zero ID if none is known.
func (m *Manager) Leader(partition int) ring.NodeID { return m.leaders.of(partition) }

func pauseRequest(kind exchange.Kind, owner uint64, partitions int) exchange.Request {
	var body exchange.Writer
	body.Number(owner)
	body.Int(partitions)
	return exchange.Request{Kind: kind, Body: body}
}

// gate blocks transaction batches during a pause, and lets them through otherwise. Searches that
// request a pause at the same time share it.
type gate struct {
	mu          sync.Mutex
	changed     sync.Cond // uses mu, which guards the fields below
	batches     int       // number of batches that have entered and not yet left
	owners      map[uint64]*pauseOwner
	pause       *time.Timer // ends the current pause; nil if not paused
	since       time.Time   // start of the current pause
	coolingDown bool        // a pause has just ended, so the next one must wait
}

// pauseOwner represents a search that holds a pause or is waiting for one.
type pauseOwner struct {
	partitions int                // number of partitions that still need the pause
	reply      exchange.ReplyFunc // nil once it has been called
}

func newGate() *gate {
	g := &gate{owners: map[uint64]*pauseOwner{}}
	g.changed.L = &g.mu
	return g
}

// enter waits until no pause is in effect, and registers a running batch. The caller must call
// leave when the batch has finished.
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

// handle is the exchange.Handler for Pause and Resume requests.
func (g *gate) handle(r exchange.Request, reply exchange.ReplyFunc) {
	in := exchange.NewReader(r.Body)
	id := in.Number()
	partitions := in.Int()
	g.mu.Lock()
	defer g.mu.Unlock()
	switch owner := g.owners[id]; {
	case r.Kind == exchange.Pause:
		g.owners[id] = &pauseOwner{partitions, reply}
	// The remaining cases handle Resume. An unknown owner is ignored, because its pause may have
	// timed out.
	case owner == nil:
	case owner.partitions > partitions:
		owner.partitions -= partitions
	default:
		delete(g.owners, id)
	}
	g.update()
}

// update starts or ends the pause according to whether there are owners, and notifies the owners
// once no batch is running. The caller must hold g.mu.
func (g *gate) update() {
	switch {
	case g.pause != nil && len(g.owners) == 0:
		g.endPause()
	case g.pause == nil && len(g.owners) > 0 && !g.coolingDown:
		g.startPause()
	}
	if g.pause != nil && g.batches == 0 {
		g.notifyOwners()
	}
}

func (g *gate) notifyOwners() {
	for _, owner := range g.owners {
		if owner.reply != nil {
			owner.reply(nil, nil)
			owner.reply = nil
		}
	}
}

// startPause blocks new batches, and starts a timer that ends the pause after maxPause. The caller
// must hold g.mu.
func (g *gate) startPause() {
	var timer *time.Timer
	timer = time.AfterFunc(maxPause, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		// The timer may have fired just as its pause ended. It must not end a later pause.
		if g.pause == timer {
			g.notifyOwners() // owners that are still waiting proceed without a pause
			clear(g.owners)
			g.endPause()
		}
	})
	g.pause = timer
	g.since = time.Now()
}

// endPause unblocks the waiting batches and starts a cooldown as long as the pause, so that
// searches cannot starve writes. The caller must hold g.mu.
func (g *gate) endPause() {
	g.pause.Stop()
	g.pause = nil
	g.coolingDown = true
	g.changed.Broadcast()
	time.AfterFunc(time.Since(g.since)+time.Millisecond, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.coolingDown = false
		g.update()
	})
}
