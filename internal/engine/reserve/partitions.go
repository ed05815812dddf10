package reserve

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// Partitions is a reservation that stops all other writes: to one partition of a cluster, or to all partitions of
// a single node.
type Partitions struct {
	*partition.WriteLock
	Partition *partition.Partition // nil on a single node

	deadline time.Time
	timer    atomic.Pointer[time.Timer]
	expired  atomic.Bool
	end      func() // only its first call counts
}

// ErrReserved is the error of AddPartitions if it has given up waiting for another job.
var ErrReserved = errors.New("another job has reserved the partition")

// semaphoreOf returns the channel that has an element while a partition is reserved.
func (t *Table) semaphoreOf(partition *partition.Partition) chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.semaphores[partition] == nil {
		t.semaphores[partition] = make(chan struct{}, 1)
	}
	return t.semaphores[partition]
}

// AwaitFree returns when no job has reserved a partition and the other writers have had their time after the last
// reservation, or when ctx ends. It reserves nothing.
func (t *Table) AwaitFree(ctx context.Context, partition *partition.Partition) {
	semaphore := t.semaphoreOf(partition)
	select {
	case semaphore <- struct{}{}:
		<-semaphore
	case <-ctx.Done():
	}
}

// AddPartitions reserves a partition, or all partitions if the argument is nil. It returns when the tables have
// all earlier writes. If giveUp is closed while another job has the reservation, the error is ErrReserved.
func (t *Table) AddPartitions(
	ctx context.Context, giveUp <-chan struct{}, only *partition.Partition,
) (*Partitions, error) {
	partitions := t.data.Present()
	if only != nil {
		partitions = []*partition.Partition{only}
	}
	semaphore := t.semaphoreOf(only)
	select {
	case semaphore <- struct{}{}:
	case <-giveUp:
		return nil, ErrReserved
	}
	began := time.Now()
	hold, err := t.data.Set.Writer.LockWrites(ctx, partitions)
	if err != nil {
		<-semaphore
		return nil, err
	}
	longest := time.Duration(t.longest.Load())
	p := &Partitions{WriteLock: hold, Partition: only, deadline: began.Add(longest)}
	p.end = sync.OnceFunc(func() {
		if !hold.Release() {
			<-semaphore
			return
		}
		// Writes have waited. The next reservation waits as long as this one has lasted, so that other writers
		// get at least half of the time.
		time.AfterFunc(time.Since(began)+2*dataset.RetryDelay, func() { <-semaphore })
	})
	p.checkAfter(min(Brief, longest))
	return p, nil
}

// checkAfter looks at the reservation after each interval, and ends it if a write waits or the deadline has
// passed.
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
