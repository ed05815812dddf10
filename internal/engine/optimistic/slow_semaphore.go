package optimistic

import (
	"slices"
	"sync"
)

// spareBatches is the number of jobBatch values that remain for short jobs when both slowSemaphores
// are exhausted.
const spareBatches = 4

// A slowSemaphore limits the number of slow jobs that run concurrently.
//
// A job, such as a script, runs in a jobBatch taken from a fixed pool. A job that turns out to be
// slow leaves its lane (the queue in which it waited) and keeps the jobBatch until it has finished.
// Without a limit, slow jobs could exhaust the pool and block short jobs on unrelated keys.
//
// A job that cannot acquire the semaphore waits in its lane without occupying a goroutine, and
// restarts once it has been granted the semaphore. A slowSemaphore is safe for concurrent use.
type slowSemaphore struct {
	mu      sync.Mutex
	free    int    // number of unused permits; guarded by mu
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
func (s *slowSemaphore) tryAcquire(j *job) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case j.semaphoreState.Load() != semaphoreUnused:
	case s.free > 0:
		s.free--
		j.semaphoreState.Store(semaphoreHeld)
	default:
		s.waiting = append(s.waiting, j)
		j.semaphoreState.Store(semaphoreAwaited)
	}
	return j.semaphoreState.Load() == semaphoreHeld
}

// release releases j's hold on the semaphore, or removes j from the queue if it is still waiting.
// It returns the job that was granted the semaphore as a result, or nil.
func (s *slowSemaphore) release(j *job) (next *job) {
	if j.semaphoreState.Load() == semaphoreUnused {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case j.semaphoreState.Swap(semaphoreUnused) == semaphoreAwaited:
		s.waiting = slices.DeleteFunc(s.waiting, func(other *job) bool { return other == j })
	case len(s.waiting) == 0:
		s.free++
	default:
		next = s.waiting[0]
		s.waiting = slices.Delete(s.waiting, 0, 1)
		next.semaphoreState.Store(semaphoreHeld)
	}
	return next
}

// hasWaiters reports whether any job is waiting for the semaphore.
func (s *slowSemaphore) hasWaiters() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.waiting) > 0
}

// semaphoreOf returns the semaphore that limits j. Scripts have their own, because a script may run
// forever and other slow jobs must not wait behind it.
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
