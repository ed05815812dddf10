package optimistic

import (
	"slices"
	"sync"
)

// spareWorkspaces is the number of workspaces beside those for slow jobs.
const spareWorkspaces = 4

// slowTurns limits how many slow jobs run at once, so that workspaces remain for short jobs on other
// keys. A job that gets no turn waits in its lane, and then begins again. It is safe for concurrent use.
type slowTurns struct {
	mu      sync.Mutex
	free    int    // guarded by mu
	waiting []*job // guarded by mu; in the order of their arrival
}

// The values of job.turn.
const (
	turnNone = iota
	turnAwaited
	turnHeld
)

// take reports whether a job has a turn. Otherwise it gets one later.
func (t *slowTurns) take(j *job) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case j.turn.Load() != turnNone:
	case t.free > 0:
		t.free--
		j.turn.Store(turnHeld)
	default:
		t.waiting = append(t.waiting, j)
		j.turn.Store(turnAwaited)
	}
	return j.turn.Load() == turnHeld
}

// leave ends a job's turn, or its waiting for one. It returns the job that gets the turn; nil: none.
func (t *slowTurns) leave(j *job) (next *job) {
	if j.turn.Load() == turnNone {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case j.turn.Swap(turnNone) == turnAwaited:
		t.waiting = slices.DeleteFunc(t.waiting, func(other *job) bool { return other == j })
	case len(t.waiting) == 0:
		t.free++
	default:
		next = t.waiting[0]
		t.waiting = slices.Delete(t.waiting, 0, 1)
		next.turn.Store(turnHeld)
	}
	return next
}

// wanted reports whether a job waits for a turn.
func (t *slowTurns) wanted() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.waiting) > 0
}

func (ls *lanes) turnsOf(j *job) *slowTurns {
	if j.hasScript {
		return &ls.scriptTurns
	}
	return &ls.commandTurns
}

// endTurn passes the turn of a job to the next one.
func (ls *lanes) endTurn(j *job) {
	if next := ls.turnsOf(j).leave(j); next != nil {
		l := ls.of(next)
		l.mu.Lock()
		defer l.mu.Unlock()
		ls.wake(l)
	}
}
