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

// Partitions is a reservation that blocks all other writes to one partition in a cluster, or to all
// partitions on a standalone node. A job (a script or transaction) needs one to list keys, or if it
// keeps conflicting even with its keys reserved. Because it delays unrelated writes, it expires
// within Brief once a write is waiting, and after Longest in any case.
type Partitions struct {
	*partition.WriteLock
	Partition *partition.Partition // nil on a standalone node

	deadline time.Time
	timer    atomic.Pointer[time.Timer]
	expired  atomic.Bool
	end      func() // releases the lock and semaphore; idempotent
}

// ErrReserved is returned by AddPartitions if it gave up waiting for another job's reservation.
var ErrReserved = errors.New("another job has reserved the partition")

// semaphoreOf returns the semaphore that is held while the partition is reserved.
func (t *Table) semaphoreOf(partition *partition.Partition) chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.semaphores[partition] == nil {
		t.semaphores[partition] = make(chan struct{}, 1)
	}
	return t.semaphores[partition]
}

// AwaitFree blocks until the partition could be reserved, or until ctx is done. A partition can be
// reserved when no job holds it and the period set aside for other writers after the previous
// reservation has passed. AwaitFree does not reserve anything itself.
func (t *Table) AwaitFree(ctx context.Context, partition *partition.Partition) {
	semaphore := t.semaphoreOf(partition)
	select {
	case semaphore <- struct{}{}:
		<-semaphore
	case <-ctx.Done():
	}
}

// AddPartitions reserves the given partition, or all partitions if it is nil. It returns once all
// earlier writes have been applied to the tables. If giveUp is closed while another job holds the
// reservation, it returns ErrReserved.
func (t *Table) AddPartitions(
	ctx context.Context, giveUp <-chan struct{}, target *partition.Partition,
) (*Partitions, error) {
	partitions := t.data.Present()
	if target != nil {
		partitions = []*partition.Partition{target}
	}
	semaphore := t.semaphoreOf(target)
	select {
	case semaphore <- struct{}{}:
	case <-giveUp:
		return nil, ErrReserved
	}
	began := time.Now()
	lock, err := t.data.Set.Writer.LockWrites(ctx, partitions)
	if err != nil {
		<-semaphore
		return nil, err
	}
	longest := time.Duration(t.longest.Load())
	p := &Partitions{WriteLock: lock, Partition: target, deadline: began.Add(longest)}
	p.end = sync.OnceFunc(func() {
		// Release reports whether any write had to wait. If none did, the next reservation may
		// start immediately.
		if !lock.Release() {
			<-semaphore
			return
		}
		// Writes were blocked. Delay the next reservation for as long as this one lasted, so that
		// other writers get at least half of the time.
		time.AfterFunc(time.Since(began)+2*dataset.RetryDelay, func() { <-semaphore })
	})
	p.checkAfter(min(Brief, longest))
	return p, nil
}

// checkAfter polls the reservation at the given interval, and expires it if a write is waiting or
// the deadline has passed.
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

// Expired reports whether the reservation ended because it reached its time limit.
func (p *Partitions) Expired() bool { return p.expired.Load() }

// Release ends the reservation. Calls after the first have no effect.
func (p *Partitions) Release() {
	p.timer.Load().Stop()
	p.end()
}
