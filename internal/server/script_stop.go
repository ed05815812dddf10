package server

import (
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// A script may run for as long as its client waits for it and no other client does. Ending it is
// always safe, because it writes nothing before its end.

const (
	// scriptPatience is how long a script may keep others waiting, or run after its client has closed
	// its side of the connection: such a client may still read the reply.
	scriptPatience = 5 * time.Second
	// After a script was ended for that, others get shortPatience for twice scriptPatience. Otherwise
	// each endless script in a queue would cost the whole time again.
	shortPatience = 100 * time.Millisecond
)

var (
	errAbandoned = errors.New("the client has left")
	errTooSlow   = errors.New("the script was ended without a write, " +
		"because it ran for too long while other requests waited for it")
)

// whyStop returns the reason to end a script of a job now, or nil. The script's goroutine calls it.
func (x *scripts) whyStop(d *scriptData, j *job, since time.Time) error {
	now, meta := time.Now(), &j.client.meta
	if j.client.closed.Load() || meta.left.Load() || !j.deadline.IsZero() && now.After(j.deadline) {
		return errAbandoned
	}
	took, patience := now.Sub(since), time.Duration(x.patience.Load())
	strict := took > shortPatience && now.UnixNano() < x.strictUntil.Load()
	switch {
	case took > patience && meta.hungUp.Load():
		meta.left.Store(true)
		return errAbandoned
	case took <= patience && !strict, !x.othersWait(d, j):
		return nil
	case !strict:
		x.strictUntil.Store(now.Add(2 * patience).UnixNano())
	}
	return errTooSlow
}

// othersWait reports whether the job of another client waits for the slot or the lane of a job. A
// native connection can carry the requests of many clients.
func (x *scripts) othersWait(d *scriptData, j *job) bool {
	if x.srv.pausesInput(int(j.client.meta.work.unread.Load())) {
		return true // its own requests wait, and the server would not notice that the client has left
	}
	native := metrics.Protocol(j.client.meta.proto.Load()) == metrics.ProtocolNative
	other := func(o *job) bool { return o.client != j.client || native && o != j.whole() }
	if x.starved.Load() > 0 || slices.ContainsFunc(d.taken, other) {
		return true
	}
	l := &x.lanes[j.lane%lanes]
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.waiting, other)
}

// whole returns the transaction that a script is a part of, or the job itself.
func (j *job) whole() *job {
	if j.outer != nil {
		return j.outer
	}
	return j
}

// dropJobs refuses the jobs of a closed connection that wait behind a slow script. Their memory no
// longer counts for buffer-limit.
func (x *scripts) dropJobs(client *Session) {
	var dropped []*job
	for i := range x.lanes {
		l := &x.lanes[i]
		l.mu.Lock()
		if len(l.waiting) > 0 && time.Since(l.since) > shortPatience {
			l.waiting = slices.DeleteFunc(l.waiting, func(j *job) bool {
				if j.client == client {
					dropped = append(dropped, j)
				}
				return j.client == client
			})
		}
		l.mu.Unlock()
	}
	refuse(dropped, errAbandoned)
}
