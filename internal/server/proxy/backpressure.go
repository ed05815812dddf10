package proxy

import (
	"bytes"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file bounds the memory that a connection's replies can use.
//
// The proxy does not know the size of a reply until it arrives. It also cannot apply backpressure
// by not reading from a node, because all of its clients share that connection. It therefore limits
// replies before they are produced, in four ways:
//
//   - A window limits the number of pending requests, based on the size of recent replies (see
//     ConnBackend.Full).
//   - Each request receives a share of the connection's reply budget. A read carries its share as a
//     reply limit, and the node rejects the read if the reply would be larger.
//   - A rejected read waits for its turn, which comes when all earlier replies are in the output
//     buffer and the client can accept more. It is then resent without a limit. A rejected bundle
//     is first split into its individual commands.
//   - If recent replies have been larger than a request's share, the request waits for its turn
//     before it is even sent, unless it is a short write. This throttles writes and scripts, which
//     cannot be rejected after they have executed. For writes that are already in flight, the
//     partition limits the size of the replies (docs/decisions/0048).
//
// For example, suppose that a client pipelines 400 GETs of 1 MiB values after a long run of small
// replies. The reads go out with small limits and are rejected. They are then fetched one at a
// time, as fast as the client reads them, so the proxy never has to buffer all 400 MiB.
//
// A request that is waiting for its turn stays at the head of its queue, so later writes cannot
// overtake it. Its turn depends only on earlier requests and on its own client, so it cannot
// deadlock. The package documentation gives the full argument. See also docs/decisions/0168.

// replyAllowance describes how large the reply to a forwardedRequest may be.
type replyAllowance struct {
	// share is the reply budget per command, in bytes. Zero means that the request is exempt, and
	// never waits for its turn.
	share int
	// hasTurn is set once it is the request's turn, after which its reply may have any size.
	hasTurn bool
}

// discards reports whether the result of an unordered read, such as KEYS, must be discarded so that
// the read can run again on its turn. Nodes do not limit the replies to these reads, so the size is
// checked afterward. A failure is discarded too, because it may have been caused by competing with
// the connection's other reads for time and memory.
func (a replyAllowance) discards(replyBytes int, failed bool) bool {
	return a.share > 0 && !a.hasTurn && (failed || replyBytes > a.share)
}

// windowSize returns the maximum number of pending requests, and the total budget in bytes for
// their replies. The budget is a quarter of output-limit, or a quarter of buffer-limit divided
// evenly among all connections, whichever is smaller.
func (c *ConnBackend) windowSize() (requests int, budget int64) {
	limit := maxForwards
	if c.native {
		limit = MaxNativeForwards
	}
	settings := c.proxy.Live.Current()
	budget = min(settings.OutputLimit/4, settings.BufferBase()/4/max(c.proxy.Connections(), 1))
	return c.window.Size(limit, budget), budget
}

// newAllowance returns the allowance for a new request. If no earlier reply is outstanding, the
// request has its turn immediately, so a client that does not pipeline never waits.
func (c *ConnBackend) newAllowance() replyAllowance {
	requests, budget := c.windowSize()
	// Divide the budget evenly, but allow at least twice the largest recent reply, so that replies
	// of the usual size are not rejected.
	share := max(int(budget/int64(requests)), 2*c.window.Largest, request.SmallReplyBytes)
	return replyAllowance{share: share, hasTurn: c.client.Unanswered() == 0}
}

// setReplyLimit sets the reply limit for the next attempt. The limit is lifted when it is a single
// read's turn, but never for a bundle of reads.
func (p *partitionRequest) setReplyLimit() {
	const maxLimit = 1 << 30
	f := p.parent
	p.req.Flags &^= wire.FlagReplyLimit
	if p.mayLimitReply() && (!f.hasTurn || len(f.members) > 0) {
		p.req.Flags |= wire.FlagReplyLimit
		p.req.ReplyLimit = uint32(min(int64(f.share)*int64(1+len(f.members)), maxLimit))
	}
}

// mayLimitReply reports whether the request is a read that can be rejected and retried if its reply
// is too large.
func (p *partitionRequest) mayLimitReply() bool { return p.parent.share > 0 && !p.req.Writes() }

// replyLimitText is the error text that appears in the reply of a command that exceeded its reply
// limit. It must not be modified.
var replyLimitText = []byte(command.ErrReplyLimit.Text)

// exceededReplyLimit reports whether a read may have failed because of its reply limit. A value
// that happens to contain replyLimitText causes a false positive, which only results in one extra
// read.
func (p *partitionRequest) exceededReplyLimit() bool {
	limited := p.req.Flags&wire.FlagReplyLimit != 0 && !p.req.Writes()
	return limited && (p.reply.Status == wire.TooLarge || bytes.Contains(p.reply.Body, replyLimitText))
}

// retryIfTooLarge checks whether a read's reply exceeded its limit. If so, it discards the reply,
// schedules a retry for the request's turn and returns true.
func (f *forwardedRequest) retryIfTooLarge() bool {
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
	f.unfinished = len(f.parts)
	f.awaitTurn()
	return true
}

// needsTurn reports whether the request must wait for its turn before the next attempt, because
// recent replies have been larger than its share. A write that may already have been executed never
// waits, because the partition stores its reply for only a few seconds.
func (p *partitionRequest) needsTurn() bool {
	f := p.parent
	exceedsShare := f.share > 0 && !f.onlyShortWrites && f.conn.window.Largest > f.share
	return exceedsShare && !f.hasTurn && !p.mayHaveExecuted && !f.conn.closed()
}

// awaitTurn arranges for run to be called once all replies that precede reply are in the output
// buffer and the client can accept more. It does not block.
func (c *ConnBackend) awaitTurn(reply *request.Reply, run func()) {
	// From here on, the connection is waiting for its client rather than for the cluster. Release
	// its slots, so that a few clients that do not read cannot exhaust max-requests.
	//
	// Requests that are admitted later acquire slots as usual, and releasePending returns them.
	// Admission stops when the waiting request reaches the front of the reply queue, so they number
	// at most one window, and write-timeout ends their wait if the client never reads.
	c.cluster.Release(c.acquired)
	c.acquired = 0
	c.client.AwaitTurn(reply, run)
}

// awaitTurn postpones the request until its turn, and then sends it with a fresh request-timeout.
func (f *forwardedRequest) awaitTurn() {
	c := f.conn
	c.awaitTurn(f.clientReply, func() {
		f.hasTurn = true
		timeout := c.cluster.RequestTimeout()
		if f.parts[0].req.Writes() {
			// The large replies that preceded this write may have filled the partition's budget for
			// stored replies. The requests that would acknowledge them are waiting too, so the
			// space may not be freed until those replies expire a few seconds later. Allow extra
			// time for that.
			timeout *= 2
		}
		f.deadline = time.Now().Add(timeout)
		c.nowMs = c.proxy.NowMs()
		for i := range f.parts {
			f.parts[i].begin()
		}
	})
}
