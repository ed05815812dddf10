package optimistic

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/reserve"
	"github.com/prakashpandey/vegadb/internal/script"
)

// A script may run for as long as its own client waits for it, and no other client has to. Ending a script is
// always safe, because it writes nothing before its end.

const (
	// scriptTimeout is how long a script may keep other requests waiting. It is also how long a script may run
	// after its client has closed its side of the connection, because such a client may still read the reply.
	scriptTimeout = 5 * time.Second
	// After a script was ended for keeping others waiting, shortScriptTimeout applies for twice scriptTimeout.
	// Otherwise each of ten endless scripts in a lane would cost the whole time again.
	shortScriptTimeout = 100 * time.Millisecond
	// A script is ended timeForReply before the deadline of its sender, so that the sender learns that nothing
	// was written. At the deadline itself, the sender would have to report an unknown outcome.
	timeForReply = 200 * time.Millisecond
)

var (
	errAbandoned = errors.New("the client has left")
	errTooLate   = errors.New("the script or transaction was ended without a write, " +
		"because its time was up (proxy-timeout of a node, request-timeout of a router, or the client's deadline; " +
		"work on much data gets up to bulk-timeout more)")
	errTooSlow = errors.New("the script or transaction was ended without a write, " +
		"because it ran for too long while other requests waited for it " +
		"(work on much data gets up to bulk-timeout more)")
)

// SetTimeouts changes how long a script may keep other requests waiting, and how long a reservation
// may last. It is for tests, and must be called before the first request.
func (e *Runner) SetTimeouts(script, reservation time.Duration) {
	e.Running.timeout.Store(int64(cmp.Or(script, scriptTimeout)))
	e.reservations.SetLongest(cmp.Or(reservation, reserve.Longest))
	e.coordinatorKeys.SetLongest(cmp.Or(reservation, reserve.Longest))
}

// whyStop returns the reason to end the running job of a batch now, or nil. since is the start of its script or
// transaction. The job's own goroutine calls whyStop periodically.
func (s *Scripts) whyStop(b *batch, since time.Time) error {
	j := b.ws.job
	now := time.Now()
	client := j.conn.client.State()
	if client.Closed.Load() || j.conn.gone.Load() {
		return errAbandoned
	}
	took := now.Sub(since) - b.extraTime()
	b.waiveDeadline()
	pastDeadline := !j.deadline.IsZero() && now.After(j.deadline)
	if pastDeadline || (j.timeLimit > 0 && took > j.timeLimit) {
		return errTooLate
	}
	if b.restartEarly() {
		return errPostponed
	}
	timeout := time.Duration(s.timeout.Load())
	if b.runsLong() || took > timeout {
		if err := b.noteSlow(); err != nil {
			return err
		}
	}
	strict := took > shortScriptTimeout && now.UnixNano() < s.strictUntil.Load()
	switch {
	case took > timeout && client.HungUp.Load():
		j.conn.gone.Store(true)
		return errAbandoned
	case took <= timeout && !strict, !s.othersWait(j):
		return nil
	case !strict:
		s.strictUntil.Store(now.Add(2 * timeout).UnixNano())
	}
	return errTooSlow
}

// othersWait reports whether the job of another client waits for a slow job, or for its batch. A native
// connection can carry the requests of many clients, so its other jobs count, unless they belong to the same
// stream.
func (s *Scripts) othersWait(j *job) bool {
	lanes := s.runner.lanes
	// If the server has stopped reading the client's input, it would not notice that the client has left. That
	// counts like a waiting client, or the script could run forever.
	if j.conn.client.State().Stalled.Load() || lanes.starved.Load() > 0 || lanes.semaphoreOf(j).hasWaiters() {
		return true
	}
	var slow jobSet
	slow.add(j, true)
	l := lanes.of(j)
	l.mu.Lock()
	defer l.mu.Unlock()
	last := j // the last job of j's own stream so far
	for _, other := range l.waiting {
		if other.hasPredecessor(last) {
			last = other
		} else if (other.conn != j.conn || !j.request.Ordered()) && slow.precedes(other) {
			return true
		}
	}
	return false
}

// elapsed is the time since the start of the engine, for os.clock.
func (s *Scripts) elapsed() time.Duration { return s.runner.Clock().Sub(s.started) }

// log passes the texts of redis.log to the server's log.
func (s *Scripts) log(level int, text string) {
	levels := [...]slog.Level{
		script.LogDebug: slog.LevelDebug, script.LogVerbose: slog.LevelDebug,
		script.LogNotice: slog.LevelInfo, script.LogWarning: slog.LevelWarn,
	}
	s.runner.Logger.Log(context.Background(), levels[level], "a script says: "+text)
}
