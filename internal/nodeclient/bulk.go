package nodeclient

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file keeps a proxy's requests from timing out while a node is executing a bulk job, which is
// a script or transaction so large that it can delay other requests beyond their timeout.
//
// A node reports a running bulk job in its reply to PING, along with the time that clients should
// wait. The client records the report, and the sweeper (the goroutine that enforces timeouts)
// extends the timeouts of late requests by that time. A node that has failed sends no report, so
// its requests still time out as usual. See docs/design/scripts.md.

// bulkNoticeTTL is how long a report of a bulk job remains valid. It spans several PINGs, which a
// proxy sends once per second.
const bulkNoticeTTL = 5 * time.Second

// A bulkNotice records when a node last reported a bulk job, and how long it asked clients to wait.
type bulkNotice struct {
	at   time.Time
	wait time.Duration
}

// recordBulkJob checks whether cl is a PING whose reply reports a bulk job, and records the report
// if so.
func (c *Client) recordBulkJob(cl *Call) {
	if cl.Req.Op == wire.OpPing && cl.repliedWith(wire.OK) && cl.retryAfter() > 0 {
		c.sweeper.bulk.Store(&bulkNotice{at: time.Now(), wait: cl.retryAfter()})
	}
}

// bulkWait returns the wait time from the latest report of a bulk job, or 0 if there is no recent
// report.
func (s *sweeper) bulkWait() time.Duration {
	if notice := s.bulk.Load(); notice != nil && time.Since(notice.at) < bulkNoticeTTL {
		return notice.wait
	}
	return 0
}

// BulkWait returns how long a proxy should wait for the bulk job that was last reported, or 0 if
// there is no recent report.
func (c *Client) BulkWait() time.Duration { return c.sweeper.bulkWait() }

// allowForBulkJob extends the timeout of a call that a proxy is forwarding (cl.Raw) if the call is
// late, meaning that it has used more than half of its time, and a bulk job is running. A call is
// extended in this way only once.
//
// The sweeper measures time in ticks: now is the current tick, cl.expires is the tick at which the
// call times out, and s.timeoutTicks is the length of a full timeout. The extension is stored in
// cl.detached.extraTicks, which the sweeper counts down while it postpones the timeout.
//
// allowForBulkJob returns true if the call is late but no bulk job has been reported, in which case
// the caller should PING the node to find out whether one is running.
func (s *sweeper) allowForBulkJob(cl *Call, now uint32) (needsPing bool) {
	late := cl.mayExpire && int32(cl.expires-now) < int32(s.timeoutTicks/2)
	if !late || !cl.Raw || cl.state != callSent || cl.detached.behindBulkJob {
		return false
	}
	wait := s.bulkWait()
	cl.detached.behindBulkJob = wait > 0
	cl.detached.extraTicks = max(cl.detached.extraTicks, int(wait/s.tick))
	return wait == 0
}
