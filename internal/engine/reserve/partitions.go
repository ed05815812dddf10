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
// partitions on a standalone node. A job needs one to list keys, or if it keeps conflicting even
// with its keys reserved. Because it delays unrelated writes, it expires within Brief once a write
// is waiting, and after Longest in any case. Renew postpones both limits.
type Partitions struct {
	*partition.WriteLock
	Partition *partition.Partition // nil on a standalone node

	table   *Table
	began   time.Time
	renewed atomic.Int64 // time from began until the renewals run out, in nanoseconds
	timer   atomic.Pointer[time.Timer]
	ended   atomic.Bool
	expired atomic.Bool
	end     func() // releases the lock and semaphore; idempotent
}

// maxGap is the longest time for which a partition is left to its writers between two reservations.
// It is enough for the waiting writes to finish, and a longer pause would only delay the next job.
const maxGap = time.Second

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
	p := &Partitions{WriteLock: lock, Partition: target, table: t, began: began}
	p.end = sync.OnceFunc(func() {
		p.ended.Store(true)
		// Release reports whether any write had to wait. If none did, the next reservation may
		// start immediately.
		if !lock.Release() {
			<-semaphore
			return
		}
		// Writes were blocked. Delay the next reservation for as long as this one lasted, so that
		// a series of brief reservations leaves other writers at least half of the time.
		time.AfterFunc(min(time.Since(began), maxGap)+2*dataset.RetryDelay, func() { <-semaphore })
	})
	p.checkAfter(min(Brief, t.Longest()))
	return p, nil
}

// checkAfter polls the reservation at the given interval, and expires it if it has reached its
// time limit.
func (p *Partitions) checkAfter(interval time.Duration) {
	p.timer.Store(time.AfterFunc(interval, func() {
		held := time.Since(p.began)
		renewed := p.Remaining() > 0
		if renewed && held > maxGap {
			p.table.heldLongAt.Store(time.Now().UnixNano())
		}
		if renewed || (!p.Wanted() && held < p.table.Longest()) {
			p.checkAfter(interval)
			return
		}
		p.expired.Store(true)
		p.end()
	}))
}

// Renew keeps the reservation for at least d from now, even if writes are waiting. It has no effect
// on a reservation that has ended.
func (p *Partitions) Renew(d time.Duration) {
	until := int64(time.Since(p.began) + d)
	for old := p.renewed.Load(); old < until && !p.renewed.CompareAndSwap(old, until); {
		old = p.renewed.Load()
	}
}

// Remaining returns the time until the renewals run out. It is not positive if they have run out or
// the reservation has ended.
func (p *Partitions) Remaining() time.Duration {
	if p.ended.Load() {
		return 0
	}
	return time.Duration(p.renewed.Load()) - time.Since(p.began)
}

// Expired reports whether the reservation ended because it reached its time limit.
func (p *Partitions) Expired() bool { return p.expired.Load() }

// Release ends the reservation. Calls after the first have no effect.
func (p *Partitions) Release() {
	p.timer.Load().Stop()
	p.end()
}
