package optimistic

import (
	"slices"
	"sync"
)

// spareBatches is the number of workspaces beside those for slow jobs.
const spareBatches = 4

// slowSemaphore limits how many slow jobs run at once, so that workspaces remain for short jobs on other
// keys. A job that gets no turn waits in its lane, and then begins again. It is safe for concurrent use.
type slowSemaphore struct {
	mu      sync.Mutex
	free    int    // guarded by mu
	waiting []*job // guarded by mu; in the order of their arrival
}

// The values of job.turn.
const (
	semaphoreUnused = iota
	semaphoreAwaited
	semaphoreHeld
)

// tryAcquire reports whether a job has a turn. Otherwise it gets one later.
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

// release ends a job's turn, or its waiting for one. It returns the job that gets the turn; nil: none.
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

// hasWaiters reports whether a job waits for a turn.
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

// releaseSemaphore passes the turn of a job to the next one.
func (ls *lanes) releaseSemaphore(j *job) {
	if next := ls.semaphoreOf(j).release(j); next != nil {
		l := ls.of(next)
		l.mu.Lock()
		defer l.mu.Unlock()
		ls.wake(l)
	}
}
