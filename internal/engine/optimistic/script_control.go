package optimistic

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/engine/reserve"
	"github.com/prakashpandey/vegadb/internal/script"
)

// This file decides when to abort a long-running script. A script may run for as long as its own
// client is willing to wait, provided that no other client has to wait for it. Aborting a script is
// always safe, because none of its writes take effect until it has finished.
//
// Each script runs as a job in a lane, which is a queue of jobs that are likely to use the same
// keys. A script that turns out to be slow is first moved out of its lane, so that unrelated jobs
// can proceed. It is aborted if its client disconnects, if its deadline passes, or if it exceeds
// scriptTimeout while another client's job is waiting for it.

const (
	// scriptTimeout is how long a script may keep other requests waiting. It is also how long a
	// script may run after its client has closed its side of the connection, because such a client
	// may still read the reply.
	scriptTimeout = 5 * time.Second
	// shortScriptTimeout replaces scriptTimeout once a script has been aborted for keeping others
	// waiting, and stays in effect for twice scriptTimeout. Otherwise ten endless scripts in one
	// lane would block it for ten full timeouts.
	shortScriptTimeout = 100 * time.Millisecond
	// replyMargin is how long before its sender's deadline a script is aborted, so that the sender
	// learns in time that nothing was written. If the deadline passed first, the sender would have
	// to report an unknown outcome.
	replyMargin = 200 * time.Millisecond
)

var (
	errAbandoned = errors.New("the client has disconnected")
	errTooLate   = errors.New("the script or transaction was aborted without writing anything, because it " +
		"ran out of time (the node's proxy-timeout, the router's request-timeout, or the client's " +
		"deadline; requests that process a lot of data are allowed up to bulk-timeout longer)")
	errTooSlow = errors.New("the script or transaction was aborted without writing anything, because it " +
		"ran for too long while other requests waited for it (requests that process a lot of data are " +
		"allowed up to bulk-timeout longer)")
)

// SetTimeouts overrides how long a script may keep other requests waiting, and how long a
// reservation may last. It is intended for tests, and must be called before the first request.
func (e *Runner) SetTimeouts(script, reservation time.Duration) {
	e.Running.timeout.Store(int64(cmp.Or(script, scriptTimeout)))
	e.reservations.SetLongest(cmp.Or(reservation, reserve.Longest))
	e.coordinatorKeys.SetLongest(cmp.Or(reservation, reserve.Longest))
}

// checkStop returns an error if b's running job must be aborted now, or errPostponed if the job
// must return to its lane and start over. It also moves a slow job out of its lane. The since
// argument is the start time of the job's script or transaction. The job's own goroutine calls
// checkStop periodically.
func (s *Scripts) checkStop(b *jobBatch, since time.Time) error {
	j := b.ws.job
	now := time.Now()
	client := j.conn.client.State()
	if client.Closed.Load() || j.conn.gone.Load() {
		return errAbandoned
	}
	// A job that has lost the reservation for its listing can no longer commit.
	if b.listed && b.source.listingExpired() {
		return errors.New(reserve.ErrTooLong.Text)
	}
	took := now.Sub(since) - b.extraTime() - b.waitedForPartitions
	b.waiveDeadline()
	pastDeadline := !j.deadline.IsZero() && now.After(j.deadline)
	if pastDeadline && j.memory.waits > 0 {
		return budget.ErrWaited // the script is not at fault, and has its full time when it is sent again
	}
	if pastDeadline || (j.timeLimit > 0 && took > j.timeLimit) {
		return errTooLate
	}
	if b.restartEarly(now) {
		return errPostponed
	}
	timeout := time.Duration(s.timeout.Load())
	if b.runsLong() || took > timeout {
		if err := b.handleSlowJob(); err != nil {
			return err
		}
	}
	// In strict mode, which begins when a script is aborted for being too slow, shortScriptTimeout
	// applies instead of the normal timeout.
	strict := took > shortScriptTimeout && now.UnixNano() < s.strictUntil.Load()
	switch {
	case took > timeout && client.HungUp.Load():
		j.conn.gone.Store(true)
		return errAbandoned
	// The job may continue if it is within its timeout, or if no other client is waiting for it.
	case took <= timeout && !strict, !s.othersWait(j):
		return nil
	case !strict:
		s.strictUntil.Store(now.Add(2 * timeout).UnixNano())
	}
	return errTooSlow
}

// othersWait reports whether another client's job is waiting for the slow job j, or for the
// jobBatch or the memory that j occupies. A native connection can carry the requests of many clients,
// so other jobs from j's connection count too, unless a proxy has forwarded them for j's client.
func (s *Scripts) othersWait(j *job) bool {
	lanes := s.runner.lanes
	// If the server has stopped reading from the client, it cannot notice a disconnect. Treat that
	// like a waiting client, because the script could otherwise run forever.
	othersWait := lanes.batches.starved.Load() > 0 || lanes.semaphoreOf(j).hasWaiters()
	buffers := s.runner.Buffers
	hogsMemory := buffers.Waiting() > 0 && int64(j.memory.lease.Held()) > buffers.RequestCapacity()/8
	if j.conn.client.State().Stalled.Load() || othersWait || hogsMemory {
		return true
	}
	var slow jobSet
	slow.add(j, true)
	l := lanes.of(j)
	l.mu.Lock()
	defer l.mu.Unlock()
	last := j // the latest job seen so far from j's own client
	for _, other := range l.waiting {
		if other.hasPredecessor(last) {
			last = other
		} else if (other.conn != j.conn || !j.request.Ordered()) && slow.precedes(other) {
			return true
		}
	}
	return false
}

// elapsed returns the time since the engine started. It implements Lua's os.clock.
func (s *Scripts) elapsed() time.Duration { return s.runner.Clock().Sub(s.started) }

// log implements redis.log by writing text to the server's log.
func (s *Scripts) log(level int, text string) {
	levels := [...]slog.Level{
		script.LogDebug: slog.LevelDebug, script.LogVerbose: slog.LevelDebug,
		script.LogNotice: slog.LevelInfo, script.LogWarning: slog.LevelWarn,
	}
	s.runner.Logger.Log(context.Background(), levels[level], "script log: "+text)
}
