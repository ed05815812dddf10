package optimistic

import (
	"slices"
	"sync"
)

// spareBatches is the number of batches that remain available when slow jobs are using their full
// share.
const spareBatches = 4

// A slowSemaphore limits the number of slow jobs that run concurrently, so that some batches remain
// available for short jobs on other keys. A job that cannot acquire the semaphore waits in its lane
// without occupying a goroutine, and restarts once it has been granted the semaphore. A
// slowSemaphore is safe for concurrent use.
type slowSemaphore struct {
	mu      sync.Mutex
	free    int    // guarded by mu
	waiting []*job // in arrival order; guarded by mu
}

// These are the values of job.semaphoreState.
const (
	semaphoreUnused = iota
	semaphoreAwaited
	semaphoreHeld
)

// tryAcquire tries to acquire the semaphore for j, and reports whether j now holds it. If not, j is
// queued, and a later call to release grants it the semaphore.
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

// release releases j's hold on the semaphore, or removes j from the queue if it is still waiting.
// It returns the job that was granted the semaphore as a result, or nil.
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

// hasWaiters reports whether any job is waiting for the semaphore.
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

// releaseSemaphore releases j's semaphore. If another job acquires it as a result, releaseSemaphore
// wakes that job's lane.
func (ls *lanes) releaseSemaphore(j *job) {
	if next := ls.semaphoreOf(j).release(j); next != nil {
		ls.wakeEach(ls.all[next.lane : next.lane+1])
	}
}
