package pipeline

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
)

// This file combines consecutive pipelined requests into bundles.
//
// Executing a short command is cheap compared to the overhead of forwarding it. A read needs a read
// barrier, the check that the replica is up to date. A write needs a Raft proposal, and the
// partition stores its reply in case it is retried. To amortize that overhead, consecutive requests
// in the same queue are sent as one call, which also preserves their order.
//
// A read-only bundle requires just one read barrier. In a bundle that contains writes, the reads
// are executed as part of the log entry and the partition stores their replies. If the bundle is
// retried, the reads therefore return their original results, and cannot observe a write that comes
// later in the bundle.
//
// Normally, only short reads and short writes, whose cost and reply are small, can share a log
// entry. The bundles of a serial connection run as jobs, so they can contain any commands, as well
// as read-only scripts and transactions.
//
// A bundle accepts more requests until it is sent. That happens at the end of the current input, or
// later if it has to wait for its predecessor. If the node rejects the bundle, its members are sent
// individually, so that each one gets the same reply as it would have without bundling.

// bundleState determines whether more requests can join a call.
type bundleState struct {
	isOpen bool // requests may join until the call is sent
	reads  int  // sum of Arrival.reads over all members
}

const (
	// maxBundled is the maximum number of requests in a bundle that contains writes. The partition
	// stores their combined reply for retries, and it must still count as small
	// (command.SmallReplyBytes).
	maxBundled = 100
	// maxBundledBytes limits the size of a bundle. In a bundle that contains writes, it also limits
	// the expected total size of the replies to its reads.
	maxBundledBytes = 64 << 10
	// maxBundledReplies limits the expected total reply size of a read-only bundle, in bytes.
	maxBundledReplies = 1 << 20
)

// mayBundle reports whether a request is eligible for bundling. BLPOP, WATCH and scripts that may
// write are examples of requests that are not.
func (p *Pipeline) mayBundle(in *Arrival) bool {
	switch {
	case in.Tracker != nil && (in.writes || slices.ContainsFunc(in.Commands, isScript)):
		return false // a node reports used keys per call, not per command
	case in.shape == program:
		// Killing a script aborts its whole bundle, so bundle only read-only scripts, which can
		// safely run again.
		needsOwnResult := in.writes || len(in.Checks) > 0 || in.ScriptCalls != nil
		// The member's reply must be one that can be cut out of the bundle's array of replies.
		hasSeparableReply := in.Form == request.Single || (in.Form == request.Transaction && len(in.Commands) > 0)
		isShort := len(in.Commands) <= maxBundled && !p.isSlowToCompile(in.Commands)
		return in.serial && !needsOwnResult && hasSeparableReply && isShort && in.IsPlainRead()
	case in.shape == message:
		return false
	case in.serial:
		return true
	// These are, in order, commands with undeclared keys, WATCH and blocking commands.
	case in.scope < 0 && !in.spansPartitions, in.AtLeader, in.blocks():
		return false
	case in.FirstSpec().Role == command.RoleRejected:
		return false
	}
	// Exclude long writes, because all replies in a log entry share one size limit.
	return !in.writes || (in.isShortWrite() && !in.spansPartitions)
}

// reads returns the amount that the request counts toward a bundle's read limits.
func (in *Arrival) reads() int {
	switch {
	case in.isShortWrite():
		return 0
	case in.serial, in.shape > longRead: // a job does not limit the number of keys
		return 1
	}
	return readCost(&in.Commands[0])
}

// accepts reports whether a request that is eligible for bundling can join c, which is at the tail
// of the request's queue. It estimates the size of each reply as that of the connection's largest
// recent reply.
func (p *Pipeline) accepts(c *Call, in *Arrival) bool {
	if !c.bundle.isOpen || c.phase != unsent || c.Size()+forward.SizeOf(in.Commands) > maxBundledBytes {
		return false
	}
	sameOptions := c.contents.level == levelOf(in.Request) && c.Caller.NoTouch == in.NoTouch
	if !sameOptions || c.contents.serial != in.serial || (in.serial && c.Client.User != in.User) {
		return false
	}
	count := len(c.Members) + 1
	reads := c.bundle.reads + in.reads()
	replyBytes := p.load.window.Largest
	needsHandover := c.handover.isMarked || len(in.AtRisk) > 0
	switch {
	// A bundle that needs no log entry is limited only by the expected size of its replies.
	case !c.stream.isEligible && !in.streams:
		return count*replyBytes <= maxBundledReplies
	case count > maxBundled, reads*replyBytes > maxBundledBytes:
		return false
	case !in.serial:
		return reads <= request.MaxReadsInEntry
	case c.contents.onlyShortWrites && in.isShortWrite() && !needsHandover:
		return true
	}
	return in.streams && p.serial.wrote
}

// addToBundle adds a request to c, which has accepted it.
func (p *Pipeline) addToBundle(c *Call, in *Arrival) {
	if c.Form != forward.Bundle {
		p.beginBundle(c)
	}
	c.stream.isEligible = c.stream.isEligible || in.streams
	commands := in.Commands
	if in.writes {
		c.requireLogEntry()
	} else if in.shape == program {
		commands, _ = p.withSources(commands)
		c.Caller.User = in.User
		c.contents.hasScript = c.contents.hasScript || slices.ContainsFunc(commands, isScript)
		if c.contents.writes == 0 {
			c.requireLeader()
		}
	}
	if in.serial {
		p.extendRoute(c, in)
	}
	p.widenForReads(c)
	member := memberOf(in)
	member.mayRemovePushed = len(in.AtRisk) > 0
	c.handover.isMarked = c.handover.isMarked || member.mayRemovePushed
	c.Members = append(c.Members, member)
	c.Add(nil, commands)
	p.countBytes(c)
}

// beginBundle turns the call for a single request into a bundle.
func (p *Pipeline) beginBundle(c *Call) {
	if c.isProgram() {
		p.addSources(c) // the call can no longer be resent if a script is missing
	}
	c.Form = forward.Bundle
	c.contents.kind = commandCall
	// The members may be in different databases, which their keys identify.
	c.Caller.Database = 0
}

// extendRoute updates the route of a serial connection's bundle to cover a new member.
func (p *Pipeline) extendRoute(c *Call, in *Arrival) {
	if c.Partition == AnyPartition {
		c.Partition = in.partition
	}
	otherPartition := in.partition != AnyPartition && in.partition != c.Partition
	c.SpansPartitions = c.SpansPartitions || in.spansPartitions || otherPartition
	c.contents.onePartition = c.contents.onePartition && in.onePartition && !otherPartition
	if (c.stream.isEligible && !in.isShortWrite()) || in.shape == program {
		p.load.window.Widen() // safe, because the node limits the bundle's total reply size
	}
}

// maySplit reports whether c is a bundle that can be replaced by its members. A bundle that is in
// doubt cannot, even if it only reads, because it must keep its idempotency key.
func (c *Call) maySplit() bool { return c.Form == forward.Bundle && !c.attempts.isInDoubt }

// isRejectedBundle reports whether c is a bundle that has failed in such a way that its members might
// succeed individually. None of its writes has been executed then. This happens, for example, if
// memory is full but one of the commands is a DEL, or if the partition has been split.
func (c *Call) isRejectedBundle() bool {
	r := &c.Result
	switch {
	case c.Form != forward.Bundle:
		return false
	case !r.IsSettled():
		return !IsTransient(r.Status)
	}
	// These limits apply to all reads in a call together.
	return c.ReadOnly && (r.Reason == wire.ReplyLimit || r.Reason == wire.WorkLimit)
}

// unbundle replaces a rejected bundle, which is at the head of its queue, with a call for each
// member.
func (p *Pipeline) unbundle(c *Call) {
	r := request.Request{}
	r.Caller = request.Caller{User: c.Client.User, Level: c.contents.level, LevelArg: c.Client.LevelArg,
		NoTouch: c.Client.NoTouch}
	commands := c.Commands
	prev := c
	for _, member := range c.Members {
		r.Form = request.Single
		if member.IsTransaction {
			r.Form = request.Transaction
		}
		r.Commands = commands[:member.Commands]
		commands = commands[member.Commands:]
		in := Arrival{Request: &r, Reply: member.Reply, Proto: c.Proto}
		if member.mayRemovePushed {
			in.AtRisk = request.CloneArgs(slices.Collect(r.Keys()))
		}
		in.classify(p.env.Slots())
		in.scope = c.scope

		piece := p.newCall(&in)
		// If the pieces were streamed, their large replies could together exhaust the leader's
		// buffers.
		piece.stream.isEligible = false
		piece.allowance.share = c.allowance.share
		piece.skipped = c.skipped
		piece.contents.writes = c.contents.writes
		piece.contents.onlyShortWrites = in.isShortWrite()
		c.link.queue.insertAfter(prev, piece)
		prev = piece
	}
	p.shared.sessions.release(&c.attempts.key)
	p.load.bytes -= c.contents.bytes
	p.dequeue(c)
	p.emit(Discard, c, finished)
}
