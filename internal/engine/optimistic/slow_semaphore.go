package optimistic

import (
	"slices"
	"sync"
)

// spareBatches is the number of batches that remain when slow jobs have taken all that they may.
const spareBatches = 4

// slowSemaphore limits how many slow jobs run concurrently, so that batches remain for short jobs on other keys. A job
// that cannot acquire it waits in its lane without a goroutine, and begins again when it has got the semaphore.
// It is safe for concurrent use.
type slowSemaphore struct {
	mu      sync.Mutex
	free    int    // guarded by mu
	waiting []*job // guarded by mu; in the order of their arrival
}

// These are the values of job.semaphoreState.
const (
	semaphoreUnused = iota
	semaphoreAwaited
	semaphoreHeld
)

// tryAcquire reports whether a job holds the semaphore now. If not, the job is queued, and gets it from a later
// release.
func (t *slowSemaphore) tryAcquire(j *job) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case j.semaphoreState.Load() != semaphoreUnused:
	case t.free > 0:
		t.free--
		j.semaphoreState.Store(semaphoreHeld)
	default:
		t.waiting = append(t.waiting, j)
		j.semaphoreState.Store(semaphoreAwaited)
	}
	return j.semaphoreState.Load() == semaphoreHeld
}

// release gives up a job's hold on the semaphore, or takes the job out of the queue. It returns the job that gets
// the semaphore instead, or nil.
func (t *slowSemaphore) release(j *job) (next *job) {
	if j.semaphoreState.Load() == semaphoreUnused {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case j.semaphoreState.Swap(semaphoreUnused) == semaphoreAwaited:
		t.waiting = slices.DeleteFunc(t.waiting, func(other *job) bool { return other == j })
	case len(t.waiting) == 0:
		t.free++
	default:
		next = t.waiting[0]
		t.waiting = slices.Delete(t.waiting, 0, 1)
		next.semaphoreState.Store(semaphoreHeld)
	}
	return next
}

// hasWaiters reports whether a job waits for the semaphore.
func (t *slowSemaphore) hasWaiters() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.waiting) > 0
}

func (ls *lanes) semaphoreOf(j *job) *slowSemaphore {
	if j.hasScript {
		return &ls.slowScripts
	}
	return &ls.slowCommands
}

// releaseSemaphore passes the semaphore from a job to the next one, and wakes the lane of that job.
func (ls *lanes) releaseSemaphore(j *job) {
	if next := ls.semaphoreOf(j).release(j); next != nil {
		ls.wakeEach(ls.all[next.lane : next.lane+1])
	}
}
