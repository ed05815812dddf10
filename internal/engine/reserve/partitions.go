package reserve

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node"
)

// Partitions stops all other writes: on a single node to any partition, in a cluster to one.
type Partitions struct {
	*node.Hold
	Home *node.Partition // nil on a single node

	deadline time.Time
	timer    atomic.Pointer[time.Timer]
	expired  atomic.Bool
	end      func() // only its first call counts
}

// ErrNoTurn is an error of AddPartitions.
var ErrNoTurn = errors.New("another job has reserved the partition")

// turnOf returns the channel that has an element while a partition is reserved.
func (t *Table) turnOf(home *node.Partition) chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.turns[home] == nil {
		t.turns[home] = make(chan struct{}, 1)
	}
	return t.turns[home]
}

// AwaitTurn returns when no job has reserved a partition, and the other writers have had their time after
// the last one, or when ctx ends. It reserves nothing.
func (t *Table) AwaitTurn(ctx context.Context, home *node.Partition) {
	turn := t.turnOf(home)
	select {
	case turn <- struct{}{}:
		<-turn
	case <-ctx.Done():
	}
}

// AddPartitions returns when the tables have all earlier writes. If giveUp is closed while another job
// has the partitions, the error is ErrNoTurn.
func (t *Table) AddPartitions(ctx context.Context, giveUp <-chan struct{}, home *node.Partition) (*Partitions, error) {
	partitions := t.data.Present()
	if home != nil {
		partitions = []*node.Partition{home}
	}
	turn := t.turnOf(home)
	select {
	case turn <- struct{}{}:
	case <-giveUp:
		return nil, ErrNoTurn
	}
	began := time.Now()
	hold, err := t.data.Node.HoldWrites(ctx, partitions)
	if err != nil {
		<-turn
		return nil, err
	}
	longest := time.Duration(t.longest.Load())
	p := &Partitions{Hold: hold, Home: home, deadline: began.Add(longest)}
	p.end = sync.OnceFunc(func() {
		if !hold.Release() {
			<-turn
			return
		}
		// The other writers get at least half of the time.
		time.AfterFunc(time.Since(began)+2*dataset.RetryDelay, func() { <-turn })
	})
	p.checkAfter(min(Brief, longest))
	return p, nil
}

// checkAfter ends the reservation after each interval if a write waits, or if the deadline has passed.
func (p *Partitions) checkAfter(interval time.Duration) {
	p.timer.Store(time.AfterFunc(interval, func() {
		if !p.Wanted() && time.Now().Before(p.deadline) {
			p.checkAfter(interval)
			return
		}
		p.expired.Store(true)
		p.end()
	}))
}

// Expired reports whether the reservation has ended because it has lasted too long.
func (p *Partitions) Expired() bool { return p.expired.Load() }

// Release ends the reservation. Only the first call counts.
func (p *Partitions) Release() {
	p.timer.Load().Stop()
	p.end()
}
