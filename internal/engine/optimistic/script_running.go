package optimistic

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/functions"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
)

// killAfter is how long a script must have been running before SCRIPT KILL aborts it in a cluster.
// The command is sent to all nodes, most of which are running only short, harmless scripts.
const killAfter = 100 * time.Millisecond

var errNotBusy = resp.NewError("NOTBUSY", "No scripts in execution right now.")

// Scripts is the registry of an engine's running scripts. It is used to abort them on SCRIPT KILL,
// at shutdown, or when another client needs their memory. It is safe for concurrent use.
type Scripts struct {
	runner      *Runner
	started     time.Time
	timeout     atomic.Int64 // scriptTimeout, unless a test has overridden it
	strictUntil atomic.Int64 // shortScriptTimeout applies until this time, in Unix ns
	overdue     atomic.Int32 // number of scripts that have exceeded busy-reply-threshold

	mu      sync.Mutex
	running []*scriptRun // oldest first; guarded by mu
	stopped bool         // guarded by mu
}

func newScripts(e *Runner) *Scripts {
	s := &Scripts{runner: e, started: e.Clock()}
	s.timeout.Store(int64(scriptTimeout))
	context.AfterFunc(e.Ctx, s.stopAll)
	return s
}

// Overdue reports whether any script has been running for longer than the busy-reply-threshold
// setting.
func (s *Scripts) Overdue() bool { return s.overdue.Load() > 0 }

// countOverdue adjusts the number of overdue scripts, and reports the change to the other nodes
// through gossip.
func (s *Scripts) countOverdue(delta int32) {
	s.overdue.Add(delta)
	s.runner.Node.Gossip().CountOverdueScripts(delta)
}

// Len returns the number of scripts and functions that are currently running.
func (s *Scripts) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.running)
}

// A scriptRun describes the script or function that a jobBatch is running. The jobBatch reuses it
// for every script. Other goroutines may access it only while they hold Scripts.mu and it is in
// Scripts.running.
type scriptRun struct {
	Control    script.Control
	generation uint64 // changes with each run, so that a late Kill cannot hit the next
	Since      time.Time
	Function   string        // function name, or "" for a script
	Held       *atomic.Int64 // bytes of working memory
	Command    [][]byte      // the command that invoked the script

	alarm *time.Timer // fires at busy-reply-threshold; nil until first needed
	armed bool
}

// begin registers a run. The caller must already have set its Function, Held and Command fields.
func (s *Scripts) begin(run *scriptRun) {
	run.Control = script.Control{}
	run.Since = time.Now()
	busyAfter := time.Duration(s.runner.Live.Current().BusyAfter) * time.Millisecond
	// Set the alarm while holding the lock, so that Kill is sure to find every script that has
	// marked the node as busy.
	s.mu.Lock()
	defer s.mu.Unlock()
	run.armed = busyAfter > 0
	switch {
	case run.armed && run.alarm == nil:
		run.alarm = time.AfterFunc(busyAfter, func() { s.countOverdue(1) })
	case run.armed:
		run.alarm.Reset(busyAfter)
	}
	run.generation++
	s.running = append(s.running, run)
	if s.stopped {
		run.Control.Stop(request.ErrShutdown)
	}
}

// end unregisters a run that was passed to begin. After end returns, no other goroutine will stop
// the run.
func (s *Scripts) end(run *scriptRun) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// If the alarm has already fired, the script was counted as overdue.
	if run.armed && !run.alarm.Stop() {
		s.countOverdue(-1)
	}
	i := slices.Index(s.running, run)
	s.running = slices.Delete(s.running, i, i+1)
	run.generation++
	run.Command = nil
}

// stopAll aborts all scripts, including any that start later.
func (s *Scripts) stopAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	for _, run := range s.running {
		run.Control.Stop(request.ErrShutdown)
	}
}

// oldest returns the longest-running function if function is set, and the longest-running script
// otherwise. It returns nil if there is none. The caller must hold s.mu.
func (s *Scripts) oldest(function bool) *scriptRun {
	for _, run := range s.running {
		if (run.Function != "") == function {
			return run
		}
	}
	return nil
}

// Function describes the longest-running function, or returns nil if no function is running.
func (s *Scripts) Function() *functions.Run {
	s.mu.Lock()
	defer s.mu.Unlock()
	run := s.oldest(true)
	if run == nil {
		return nil
	}
	return &functions.Run{Name: run.Function, Command: request.CloneArgs(run.Command), Duration: time.Since(run.Since)}
}

// Kill aborts the longest-running function if function is set, and the longest-running script
// otherwise. In a cluster, it may block for up to 100 ms (see killAfter). Any error is a
// *resp.Error.
func (s *Scripts) Kill(function bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	run := s.oldest(function)
	// Give the script until killAfter to finish. If it does, it was not the one to kill.
	if run != nil && s.runner.Clustered {
		generation := run.generation
		wait := killAfter - time.Since(run.Since)
		s.mu.Unlock()
		time.Sleep(wait)
		s.mu.Lock()
		if run.generation != generation {
			run = nil
		}
	}
	switch {
	case run != nil:
	case s.overdue.Load() > 0:
		return request.ErrBusyScript // SCRIPT KILL was sent for a function, or vice versa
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

// Largest finds the running script that holds the most memory. It returns evict, a function that
// aborts the script, and largest, the number of bytes that the script holds. If there is no such
// script, evict is nil. Scripts that are already being aborted are skipped, and their total memory
// is returned as aborting.
func (s *Scripts) Largest() (evict func(), largest, aborting int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, run := range s.running {
		switch held := run.Held.Load(); {
		case run.Control.Cause() != nil:
			aborting += held
		case held > largest:
			generation := run.generation
			evict = func() { s.evict(run, generation) }
			largest = held
		}
	}
	return evict, largest, aborting
}

// evict aborts the given generation of run, unless it has already finished. Its job then waits for
// memory and runs again.
func (s *Scripts) evict(run *scriptRun, generation uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if run.generation == generation {
		run.Control.Stop(errShort)
	}
}
