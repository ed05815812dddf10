package client

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A large script or transaction can delay other requests for longer than their timeout. A node reports such a bulk
// job in its replies to PING, so that a proxy can tell it from a failure. See docs/decisions/0128.

// bulkNoticeTime is how long such a report is valid. A proxy sends a PING every second.
const bulkNoticeTime = 5 * time.Second

type bulkNotice struct {
	at   time.Time
	wait time.Duration
}

// noteBulkJob records the report in a reply, if there is one.
func (c *Client) noteBulkJob(cl *call) {
	if cl.req.Op == wire.OpPing && cl.repliedWith(wire.OK) && cl.retryAfter() > 0 {
		c.sweeper.bulk.Store(&bulkNotice{at: time.Now(), wait: cl.retryAfter()})
	}
}

func (s *sweeper) bulkWait() time.Duration {
	if notice := s.bulk.Load(); notice != nil && time.Since(notice.at) < bulkNoticeTime {
		return notice.wait
	}
	return 0
}

// BulkWait implements rawclient.API.
func (c rawClient) BulkWait() time.Duration { return c.sweeper.bulkWait() }

// allowForBulkJob gives a proxy's call more time, once, if half of its timeout is over and a bulk job runs. It
// returns true if such a call is late for an unknown reason, so that the node should get a PING.
func (s *sweeper) allowForBulkJob(cl *call, now uint32) (unexplained bool) {
	late := cl.mayExpire && int32(cl.expires-now) < int32(s.timeoutTicks/2)
	if !late || !cl.raw || cl.state != callSent || cl.detached.behindBulkJob {
		return false
	}
	wait := s.bulkWait()
	cl.detached.behindBulkJob = wait > 0
	cl.detached.extraTicks = max(cl.detached.extraTicks, int(wait/s.tick))
	return wait == 0
}
