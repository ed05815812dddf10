package pipeline

import (
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file bounds the memory that a connection's requests and replies can use.
//
// A proxy does not know the size of a reply until it arrives. It also cannot apply backpressure by
// not reading from a node, because all of its clients share that connection. Replies are therefore
// limited before they are produced, in four ways:
//
//   - A window limits the number of pending requests, based on the size of recent replies (see Full).
//   - Each request receives a share of the connection's reply budget. A read carries its share as a
//     reply limit, and the node rejects the read if the reply would be larger.
//   - A rejected read waits for its turn, which comes when all earlier replies are in the output
//     buffer and the client can accept more. It is then resent without a limit. A rejected bundle
//     is first split into its members.
//   - If recent replies have been larger than a call's share, the call waits for its turn before it
//     is even sent, unless it is a short write. Writes that are already in flight are limited by
//     their leases (memory.go).
//
// For example, suppose that a client pipelines 400 GETs of 1 MiB values after a long run of small
// replies. The reads go out with small limits and are rejected. They are then fetched one at a
// time, as fast as the client reads them, so the proxy never has to buffer all 400 MiB.
//
// A call that is waiting for its turn stays at the head of its queue, so later writes cannot
// overtake it. Its turn depends only on earlier requests and on its own client, so it cannot
// deadlock. The package documentation gives the full argument. See also docs/design/memory.md.

const (
	// maxPending and maxNativePending limit the number of pending requests on a RESP connection and a
	// native connection, respectively.
	maxPending       = 1024
	maxNativePending = 4096
)

// load measures the pending requests of a connection.
type load struct {
	pending   int // requests that have been admitted and have not finished, except for long polls
	longPolls int
	bytes     int // total size of their calls
	isNative  bool
	// window limits the number of pending requests, based on the size of recent replies.
	window request.Window
}

// allowance describes how large the reply to a call may be.
type allowance struct {
	// share is the reply budget per member, in bytes. Zero means that the call is exempt, and never
	// waits for its turn.
	share int
	// hasTurn is set once it is the call's turn, after which its reply may have any size.
	hasTurn bool
	// isLongPoll exempts the call from the window. See NativeRequest.
	isLongPoll bool
}

// Pending returns the number of requests that have been admitted and have not finished, except for
// long polls.
func (p *Pipeline) Pending() int { return p.load.pending }

// Full reports whether the driver must stop admitting requests, because they have filled the window
// or occupy maxBytes.
func (p *Pipeline) Full(maxBytes int64) bool {
	// Finished replies count too, or they could pile up without limit behind one slow request.
	unanswered := p.env.Unanswered() - p.load.longPolls
	return unanswered >= p.windowSize(p.env.ReplyBudget()) || int64(p.load.bytes) >= maxBytes
}

// RecordReply reports the size of a reply that the connection has produced.
func (p *Pipeline) RecordReply(bytes int) { p.load.window.Record(bytes) }

// RecordShortReply reports a reply that is known to be short, and so should not count against the
// window.
func (p *Pipeline) RecordShortReply() { p.load.window.Widen() }

// ExpectedReplyBytes returns the size of the largest recent reply.
func (p *Pipeline) ExpectedReplyBytes() int { return p.load.window.Largest }

// windowSize returns the maximum number of pending requests for the given reply budget.
func (p *Pipeline) windowSize(budget int64) int {
	if p.load.isNative {
		return p.load.window.Size(maxNativePending, budget)
	}
	return p.load.window.Size(maxPending, budget)
}

// countBytes updates the load after the commands of a call have changed.
func (p *Pipeline) countBytes(c *Call) {
	p.load.bytes += c.Size() - c.contents.bytes
	c.contents.bytes = c.Size()
}

// unload removes a finished call from the load.
func (p *Pipeline) unload(c *Call) {
	l := &p.load
	if c.allowance.isLongPoll {
		l.longPolls--
	} else {
		l.pending -= len(c.Members)
	}
	l.bytes -= c.contents.bytes
	// The next call may start before the driver has reported the size of each reply.
	l.window.Largest = max(l.window.Largest, len(c.Result.Reply)/len(c.Members))
}

// newAllowance returns the allowance for a new call. If no earlier reply is outstanding, the call
// has its turn immediately, so a client that does not pipeline never waits.
func (p *Pipeline) newAllowance() allowance {
	budget := p.env.ReplyBudget()
	// Divide the budget evenly, but allow at least twice the largest recent reply, so that replies
	// of the usual size are not rejected.
	share := max(int(budget/int64(p.windowSize(budget))), 2*p.load.window.Largest, request.SmallReplyBytes)
	return allowance{share: share, hasTurn: p.env.Unanswered() == 0}
}

// widenForReads makes room in the window for a request that joins the bundle c, if c only reads and
// the replies so far have been small. A new connection would otherwise need several round trips
// until its window fits a steady flow of reads. The bundle's share shrinks accordingly, so its reply
// limit stays within the budget.
func (p *Pipeline) widenForReads(c *Call) {
	w := &p.load.window
	if c.ReadOnly && w.Largest > 0 && w.Largest <= request.SmallReplyBytes {
		w.Widen()
		c.allowance.share = min(c.allowance.share, p.newAllowance().share)
	}
}

// replyShare returns the size above which the reply to a call that only reads has to wait, or 0 if
// it may have any size. The limit is lifted on the call's turn, unless the call can be split instead.
func (c *Call) replyShare() int {
	if c.allowance.hasTurn && !c.maySplit() {
		return 0
	}
	return c.allowance.share * len(c.Members)
}

// setReplyLimit sets the reply limit for the next attempt.
func (p *Pipeline) setReplyLimit(c *Call) {
	const maxLimit = 1 << 30
	if c.ReadOnly {
		c.ReplyLimit = min(c.replyShare(), maxLimit)
	} else {
		c.ReplyLimit = min(p.leaseOf(c), maxLimit)
	}
}

// needsTurnForReply reports whether a read must be repeated on its turn, because its reply was too
// large.
func (c *Call) needsTurnForReply() bool {
	r := &c.Result
	if c.scope != unordered {
		return c.ReadOnly && c.ReplyLimit > 0 && (r.Status == wire.TooLarge || r.Reason == wire.ReplyLimit)
	}
	// Nodes do not limit the replies to reads such as KEYS, so the size is checked here. A failure is
	// repeated too, because it may have been caused by competing with the connection's other reads
	// for time and memory.
	hasFailed := !r.IsSettled() || request.CountError(r.Reply) > 0
	return !c.allowance.hasTurn && (hasFailed || len(r.Reply) > c.allowance.share)
}

// needsTurn reports whether a call must wait for its turn before the next attempt, because recent
// replies have been larger than its share. A write that may already have been executed never waits,
// because the partition stores its reply for only a few seconds.
func (p *Pipeline) needsTurn(c *Call) bool {
	share := c.allowance.share
	exceedsShare := share > 0 && !c.contents.onlyShortWrites && p.load.window.Largest > share
	return exceedsShare && !c.allowance.hasTurn && !c.attempts.isInDoubt
}

// takeTurn sends a call whose turn has come, with a fresh request-timeout.
func (p *Pipeline) takeTurn(c *Call) {
	c.allowance.hasTurn = true
	p.renewDeadline(c)
	p.begin(c)
}

// renewDeadline gives a call a fresh request-timeout, because the size of its reply has delayed it.
func (p *Pipeline) renewDeadline(c *Call) {
	if deadline := p.now.Add(p.env.Timeout()); deadline.After(c.Deadline) {
		c.setDeadline(deadline)
	}
}
