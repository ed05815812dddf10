package optimistic

import (
	"slices"
	"sync"
	"sync/atomic"
)

// maxIdleBatchBytes limits the memory that the tables of all idle batches keep for reuse. The number
// of batches grows with the number of CPUs, whereas the memory of a container does not, and nothing
// else can reclaim this memory for data.
const maxIdleBatchBytes = 8 << 20

// A batchPool lends jobBatch values to the goroutines that serve lanes, and limits how many of them
// are in use at the same time. It is safe for concurrent use.
type batchPool struct {
	runner *Runner
	// permits is a semaphore that holds one element for each batch that is in use.
	permits chan struct{}
	starved atomic.Int32 // number of goroutines waiting for a permit

	mu sync.Mutex
	// idle is a stack, so that a light load keeps reusing the same few batches. It is guarded by mu.
	idle      []idleBatch
	idleBytes int64 // total bytes of the idle batches; guarded by mu
}

// An idleBatch is a batch in the pool, together with the resident memory of its table.
type idleBatch struct {
	batch *jobBatch
	bytes int64
}

func newBatchPool(e *Runner, size int) *batchPool {
	return &batchPool{runner: e, permits: make(chan struct{}, size)}
}

// size returns the maximum number of batches that can be in use.
func (p *batchPool) size() int { return cap(p.permits) }

// take waits until a batch is available, and returns it. It returns nil if the engine is shutting
// down.
func (p *batchPool) take() *jobBatch {
	if !p.acquirePermit() {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return newJobBatch(p.runner)
	}
	return p.remove(len(p.idle) - 1)
}

// acquirePermit waits for a permit, and returns false if the engine shuts down first. A goroutine
// never waits without being counted in p.starved, because a busy lane gives up its batch only when
// it sees a waiter there.
func (p *batchPool) acquirePermit() bool {
	select {
	case p.permits <- struct{}{}:
		return true
	default:
	}
	p.starved.Add(1)
	defer p.starved.Add(-1)
	select {
	case p.permits <- struct{}{}:
		return true
	case <-p.runner.Ctx.Done():
		return false
	}
}

// put returns a batch to the pool. The caller must have called its release method.
func (p *batchPool) put(b *jobBatch) {
	bytes := b.tableSize.Resident()
	p.mu.Lock()
	p.idle = append(p.idle, idleBatch{b, bytes})
	p.idleBytes += bytes
	for p.idleBytes > maxIdleBatchBytes {
		p.remove(0).close()
	}
	p.mu.Unlock()
	<-p.permits
}

// remove removes the idle batch at index i and returns it. The caller must hold p.mu.
func (p *batchPool) remove(i int) *jobBatch {
	removed := p.idle[i]
	p.idle = slices.Delete(p.idle, i, i+1)
	p.idleBytes -= removed.bytes
	return removed.batch
}

// close frees all batches. It must not be called while jobs are running.
func (p *batchPool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.idle) > 0 {
		p.remove(0).close()
	}
}
