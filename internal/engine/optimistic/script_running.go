package optimistic

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/engine/functions"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
)

// In a cluster, SCRIPT KILL ends a script only if it runs for at least killAfter. The command reaches all nodes,
// and most of them are running only harmless short scripts.
const killAfter = 100 * time.Millisecond

var errNotBusy = resp.NewError("NOTBUSY", "No scripts in execution right now.")

// Scripts is the list of an engine's running scripts. SCRIPT KILL, a shutdown, and a client that needs their
// memory use it to end them. It is safe for concurrent use.
type Scripts struct {
	runner      *Runner
	started     time.Time
	timeout     atomic.Int64 // is scriptTimeout, unless a test has changed it
	strictUntil atomic.Int64 // unix ns; until then shortScriptTimeout applies
	overdue     atomic.Int32 // scripts that have exceeded the setting busy-reply-threshold

	mu      sync.Mutex
	running []*scriptRun // guarded by mu; the oldest first
	stopped bool         // guarded by mu
}

func newScripts(e *Runner) *Scripts {
	s := &Scripts{runner: e, started: e.Clock()}
	s.timeout.Store(int64(scriptTimeout))
	context.AfterFunc(e.Ctx, s.stopAll)
	return s
}

// Overdue reports whether a script has run for longer than the setting busy-reply-threshold.
func (s *Scripts) Overdue() bool { return s.overdue.Load() > 0 }

func (s *Scripts) countOverdue(delta int32) {
	s.overdue.Add(delta)
	s.runner.Node.Gossip().CountOverdueScripts(delta)
}

// Len returns the number of scripts and functions that run now.
func (s *Scripts) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.running)
}

// scriptRun describes the script or function that runs in a batch. The batch reuses it for each script. Other
// goroutines use it only under Scripts.mu, and only while it is in Scripts.running.
type scriptRun struct {
	Control  script.Control
	number   uint64 // changes with each run, so that a late Kill cannot hit the next one
	Since    time.Time
	Function string          // is "" for a script
	Account  *budget.Account // pays for its memory
	Command  [][]byte        // the arguments with which the client has called it

	alarm *time.Timer // for busy-reply-threshold; nil until it is needed
	armed bool
}

// begin registers a run. The caller has set its Function, Account and Command.
func (s *Scripts) begin(run *scriptRun) {
	run.Control = script.Control{}
	run.Since = time.Now()
	busyAfter := time.Duration(s.runner.Live.Current().BusyAfter) * time.Millisecond
	// The alarm is set under the lock, so that Kill finds every script that has made the node busy.
	s.mu.Lock()
	defer s.mu.Unlock()
	run.armed = busyAfter > 0
	switch {
	case run.armed && run.alarm == nil:
		run.alarm = time.AfterFunc(busyAfter, func() { s.countOverdue(1) })
	case run.armed:
		run.alarm.Reset(busyAfter)
	}
	run.number++
	s.running = append(s.running, run)
	if s.stopped {
		run.Control.Stop(request.ErrShutdown)
	}
}

// end must follow begin. Afterwards, no other goroutine stops the run.
func (s *Scripts) end(run *scriptRun) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if run.armed && !run.alarm.Stop() {
		s.countOverdue(-1)
	}
	at := slices.Index(s.running, run)
	s.running = slices.Delete(s.running, at, at+1)
	run.number++
	run.Command = nil
}

// stopAll ends all scripts, including those that start later.
func (s *Scripts) stopAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	for _, run := range s.running {
		run.Control.Stop(request.ErrShutdown)
	}
}

// oldest returns the function, or the script, that has run for the longest time. It returns nil if there is none.
// The caller holds mu.
func (s *Scripts) oldest(function bool) *scriptRun {
	for _, run := range s.running {
		if (run.Function != "") == function {
			return run
		}
	}
	return nil
}

// Function describes the function that has run for the longest time. It returns nil if none is running.
func (s *Scripts) Function() *functions.Run {
	s.mu.Lock()
	defer s.mu.Unlock()
	run := s.oldest(true)
	if run == nil {
		return nil
	}
	return &functions.Run{Name: run.Function, Command: request.CloneArgs(run.Command), Duration: time.Since(run.Since)}
}

// Kill ends the function, or the script, that has run for the longest time. In a cluster it may
// wait for 100 ms. The error is an *resp.Error.
func (s *Scripts) Kill(function bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	run := s.oldest(function)
	if run != nil && s.runner.Clustered {
		number := run.number
		wait := killAfter - time.Since(run.Since)
		s.mu.Unlock()
		time.Sleep(wait)
		s.mu.Lock()
		if run.number != number {
			run = nil
		}
	}
	switch {
	case run != nil:
	case s.overdue.Load() > 0:
		return request.ErrBusyScript // the client has sent SCRIPT KILL for a function, or the reverse
	default:
		return errNotBusy
	}
	cause := script.ErrKilled
	if function {
		cause = script.ErrFunctionKilled
	}
	run.Control.Stop(cause)
	return nil
}

// Largest returns the memory of the running script that holds the most, and a function that ends
// it. ending is the memory of the scripts that are being ended.
func (s *Scripts) Largest() (evict func(), most, ending int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, run := range s.running {
		switch held := run.Account.Held(); {
		case run.Control.Cause() != nil:
			ending += held
		case held > most:
			number := run.number
			evict = func() { s.evict(run, number) }
			most = held
		}
	}
	return evict, most, ending
}

// evict ends a run, unless it has ended already.
func (s *Scripts) evict(run *scriptRun, number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if run.number == number {
		run.Control.Stop(request.ErrEvicted)
	}
}
