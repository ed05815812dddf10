package optimistic

import (
	"cmp"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file charges a job's memory to the lease of its request, and makes the job wait if memory is
// refused. The jobs of a batch share their copies, and the job that first uses a key pays for it.
//
// A refusal is handled like a conflict. The attempt is discarded, which nobody can observe, because a
// job's writes and messages take effect only at its commit. The job returns to its lane, and gives up
// its memory, its batch and its reservations. The earlier jobs of the batch commit without it. Once
// it is the first job of a batch, it joins the budget's queue, and stays in its lane until the queue
// grants the memory. Only the jobs that must run after it wait too; see jobSet.precedes.
//
// A job must not join the queue any earlier. Otherwise it could receive the memory that an earlier
// job of its connection is waiting for, and neither of them could run.

const (
	// maxMemoryWaits ends a job that is evicted whenever it has received its memory.
	maxMemoryWaits = 32
	// maxRefreshes is how often a job that has left its lane may wait for a garbage collection, which
	// can raise the budget's capacity.
	maxRefreshes = 4
)

// errShort aborts an attempt that has been refused memory.
var errShort = fmt.Errorf("%w until there is memory for it", errPostponed)

// jobMemory is the memory of one job.
type jobMemory struct {
	lease   *budget.Lease // nil for an in-place attempt
	working int           // bytes of lease that are not for the reply
	peak    int           // the most that lease has had in use
	// movesLargeValue is set if the refused memory was for a value that changes its partition.
	movesLargeValue bool

	waits   int
	waiting atomic.Bool // while it is set, the budget's queue owns lease and waitErr
	waitErr error
}

// mustWait reports whether the job cannot run because it has been refused memory.
func (m *jobMemory) mustWait() bool { return m.lease.Err() != nil || m.waitErr != nil }

// freeWorkingMemory releases the charge for everything but the reply.
func (j *job) freeWorkingMemory() {
	if m := &j.memory; m.working > 0 {
		m.lease.Shrink(m.working)
		m.working = 0
	}
}

// freeAttempt releases the memory of an attempt that will not commit. The job keeps its grant, so
// that a conflict does not send it back to the queue.
func (j *job) freeAttempt() {
	j.freeWorkingMemory()
	if j.outcome == outcomeOpen && j.w.Charged() > 0 {
		j.w.Buf = nil
		j.w.Charge()
	}
}

// freeAttempts must be called for jobs that are about to return to their lane.
func freeAttempts(jobs []*job) {
	for _, j := range jobs {
		j.freeAttempt()
	}
}

// runOnLease calls j.run. The result is errShort if the run has been refused any memory.
func (b *jobBatch) runOnLease(j *job) error {
	// A pipeline's scripts are queued together, so this one may have been behind a script that gave up.
	if j.conn.client.State().SkipsWrites.Load() && j.request.MayWrite() {
		return request.ErrSkipped
	}
	m := &j.memory
	j.w.Begin(m.lease)
	err := j.run(b)
	if err == nil && b.ws.abortErr == nil {
		err = b.logDeferred()
	}
	if err == nil {
		err = b.ws.countReply(j)
	}
	m.lease.CheckReply(len(j.w.Buf))
	if j.w.End() != nil || errors.Is(err, errShort) {
		j.outcome = outcomeOpen // a stored reply has been discarded too, and will be found again
		m.lease.Lack(max(m.peak-m.lease.Used(), 1))
		return b.ws.endAttempt(errShort)
	}
	return err
}

// awaitMemory handles a first job for which mustWait is true. It either puts the job in the budget's
// queue, or fails it if its wait has failed. Like execute, it returns the number of finished jobs.
func (b *jobBatch) awaitMemory() (finished int) {
	// The jobs of a failed batch come first, and must not find this job in the queue.
	if !b.pipeline.drain() {
		return 0
	}
	e := b.runner
	j := b.taken[0]
	m := &j.memory
	if k := j.takeReservation(); k != nil {
		k.Release()
	}
	e.lanes.releaseSemaphore(j)
	if m.waitErr == nil && m.waits < maxMemoryWaits {
		m.waits++
		b.parks = true
		return 0
	}
	err := cmp.Or(m.waitErr, budget.ErrWaited)
	if m.movesLargeValue && errors.Is(err, budget.ErrTooLarge) {
		err = remote.ErrValueTooLarge
	}
	if !j.outcome.isFinal() && !e.replyIfExecuted(j) {
		j.conn.client.State().NoteFailure(&j.request.Request, err)
		j.fail(err)
	}
	return 1
}

// park puts j in the budget's queue. The caller must then return j to its lane without touching it.
func (ls *lanes) park(j *job) {
	m := &j.memory
	l := ls.of(j)
	m.waiting.Store(true)
	j.request.AwaitMemory(m.lease, func(err error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		m.waitErr = err
		m.waiting.Store(false)
		ls.wake(l)
	})
}

// A leaseBudget is the script.Budget of a jobBatch. It charges the lease of the running job.
type leaseBudget struct {
	runner *Runner
	job    *jobMemory
	// held is the working memory of the running job, for Scripts.Largest.
	held atomic.Int64
	// refreshes is the number of times that Take may still wait for a garbage collection.
	refreshes int
}

// Take implements script.Budget.
func (b *leaseBudget) Take(n int) error {
	lease := b.job.lease
	missing := n - lease.Spare()
	if b.refreshes > 0 && missing > 0 && lease.Used()+n > largeCommitBytes && b.runner.Buffers.Shortfall(missing) > 0 {
		b.refreshes--
		b.runner.Memory.Budget().Refresh()
	}
	if !lease.Grow(n) {
		return errShort
	}
	b.add(n)
	b.job.peak = max(b.job.peak, lease.Used())
	return nil
}

// TakeSpare implements script.Budget. It succeeds only while less than a quarter of the buffer
// memory is in use.
func (b *leaseBudget) TakeSpare(n int) bool {
	buffers := b.runner.Buffers
	if buffers.Used()+int64(n) >= buffers.Base()/4 || !b.job.lease.TryGrow(n) {
		return false
	}
	b.add(n)
	return true
}

// Give implements script.Budget.
func (b *leaseBudget) Give(n int) {
	b.job.lease.Shrink(n)
	b.add(-n)
}

func (b *leaseBudget) add(n int) {
	b.job.working += n
	b.held.Store(int64(b.job.working))
}

// chargeTo makes j pay for the memory that the batch takes from now on.
func (b *leaseBudget) chargeTo(j *job) {
	b.job = &j.memory
	b.add(0)
}
