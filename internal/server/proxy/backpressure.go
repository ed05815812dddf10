package proxy

import (
	"bytes"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A proxy cannot know the size of a reply before it arrives, and it must never stop reading from a node, because
// all its clients share that connection. So it limits the replies of a client before they are made:
//
//  1. The window limits the number of pending requests by the size of recent replies (ConnBackend.Full).
//  2. Each request gets a share of the connection's budget. A read carries that share as its reply limit, and a
//     node refuses the read instead of returning more.
//  3. A refused read waits for its turn: until the earlier replies are in the output, and the client has room
//     for more. Then it is sent without a limit. A refused bundle is first split into its commands.
//  4. While recent replies are larger than its share, any request except a short write waits for its turn. This also
//     slows down writes and scripts, which cannot be refused afterwards. The partition limits the replies to those
//     that are already in flight (docs/decisions/0048).
//
// A waiting request is the first of its queue, so no later write of the connection overtakes it. And the oldest
// request of a connection waits only for its own client, so there is no deadlock. See docs/decisions/0110.

// replyAllowance says how large the reply to a forwardedRequest may be.
type replyAllowance struct {
	// share is the budget for the reply to each command, in bytes. It is 0 if the request never waits for its turn.
	share int
	// hasTurn is set once the client can take a reply of any size.
	hasTurn bool
}

// discards reports whether a read of the scope unordered must run again when it has its turn. No node limits its
// reply, and it may have failed only because it shared the time and the memory with the others.
func (a replyAllowance) discards(replyBytes int, failed bool) bool {
	return a.share > 0 && !a.hasTurn && (failed || replyBytes > a.share)
}

// windowSize returns how many requests may be pending, and the bytes that their replies may have together. That
// is a quarter of output-limit, and no more than the connection's equal share of a quarter of buffer-limit.
func (c *ConnBackend) windowSize() (requests int, budget int64) {
	most := maxForwards
	if c.native {
		most = MaxNativeForwards
	}
	settings := c.proxy.Live.Current()
	budget = min(settings.OutputLimit/4, settings.BufferBase()/4/max(c.proxy.Connections(), 1))
	return c.window.Size(most, budget), budget
}

// newAllowance returns the allowance of a new request. A client without a pipeline never waits for its turn.
func (c *ConnBackend) newAllowance() replyAllowance {
	requests, budget := c.windowSize()
	share := max(int(budget/int64(requests)), 2*c.window.Largest, request.SmallReplyBytes)
	return replyAllowance{share: share, hasTurn: c.client.Unanswered() == 0}
}

// setReplyLimit sets the reply limit of the next attempt. A bundle always has one.
func (p *partitionRequest) setReplyLimit() {
	const most = 1 << 30
	f := p.parent
	p.req.Flags &^= wire.FlagReplyLimit
	if p.mayLimitReply() && (!f.hasTurn || len(f.members) > 0) {
		p.req.Flags |= wire.FlagReplyLimit
		p.req.ReplyLimit = uint32(min(int64(f.share)*int64(1+len(f.members)), most))
	}
}

// mayLimitReply reports whether the request is a read that can be retried if its reply is too large.
func (p *partitionRequest) mayLimitReply() bool { return p.parent.share > 0 && !p.req.Writes() }

// replyLimitText is in the reply of a command that has exceeded a limit on its size. Read only.
var replyLimitText = []byte(command.ErrReplyLimit.Text)

// exceededReplyLimit reports whether the reply limit may be the reason why a read has failed. If a value merely
// contains the text of that error, it is read once more.
func (p *partitionRequest) exceededReplyLimit() bool {
	limited := p.req.Flags&wire.FlagReplyLimit != 0 && !p.req.Writes()
	return limited && (p.reply.Status == wire.TooLarge || bytes.Contains(p.reply.Body, replyLimitText))
}

// repeatIfTooLarge lets a read wait for its turn if its reply has exceeded the limit, and reports whether it has.
func (f *forwardedRequest) repeatIfTooLarge() bool {
	p := &f.parts[0]
	exceeded := f.scope == unordered && f.discards(len(p.reply.Body), request.ErrorCode(p.replyInRESP()) != "")
	for i := range f.parts {
		exceeded = exceeded || f.parts[i].exceededReplyLimit()
	}
	if !exceeded {
		return false
	}
	for i := range f.parts {
		f.parts[i].dropReply()
	}
	f.missing = len(f.parts)
	f.awaitTurn()
	return true
}

// needsTurn reports whether the request must wait for its turn before the next attempt. A write that may have
// been executed must not wait, because the partition keeps its reply for only a few seconds.
func (p *partitionRequest) needsTurn() bool {
	f := p.parent
	outgrown := f.share > 0 && !f.onlyShortWrites && f.conn.window.Largest > f.share
	return outgrown && !f.hasTurn && !p.mayHaveExecuted && !f.conn.closed()
}

// awaitTurn calls run when the earlier replies are in the output, and the client has room for another one.
func (c *ConnBackend) awaitTurn(later *request.Reply, run func()) {
	// The connection now waits for its client, not for the cluster. Otherwise a few clients that do not read
	// could use up max-requests.
	c.cluster.Release(c.acquired)
	c.acquired = 0
	c.client.AwaitTurn(later, run)
}

// awaitTurn sends the request when its client has room for the reply. request-timeout starts again then.
func (f *forwardedRequest) awaitTurn() {
	c := f.conn
	c.awaitTurn(f.clientReply, func() {
		f.hasTurn = true
		timeout := c.cluster.RequestTimeout()
		if f.parts[0].req.Writes() {
			// The large replies before it may fill the budget for stored replies. The requests that would
			// acknowledge them are waiting too, so the partitions may keep them for a few seconds.
			timeout *= 2
		}
		f.deadline = time.Now().Add(timeout)
		c.nowMs = c.proxy.NowMs()
		for i := range f.parts {
			f.parts[i].begin()
		}
	})
}
