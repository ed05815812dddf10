package pipeline

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
)

// This file admits requests, and turns them into calls.

// Arrive reports a request from a RESP client. It returns false if the request cannot be admitted
// yet, in which case the driver must report it again after the pending requests have finished.
func (p *Pipeline) Arrive(now time.Time, in *Arrival) (admitted bool) {
	p.now = now
	slots := p.env.Slots()
	in.classify(slots)
	if p.waitsForLocalRead(in) {
		return false
	}
	p.resetOldPipeline()
	p.recordWrittenSlots(in, slots)
	p.serialize(in)
	if !p.mayEnter(in, slots) || !p.enqueue(in) {
		p.serial.stalled = true
		return false
	}
	p.load.pending++
	p.reads.requests++
	p.startHeads()
	return true
}

// recordWrittenSlots records the slots that the request may modify, which WAIT needs to know.
func (p *Pipeline) recordWrittenSlots(in *Arrival, slots *ring.Table) {
	switch {
	case in.Form == request.Single && in.FirstSpec().Access == command.AccessRead:
	case in.scope >= 0:
		p.client.Written |= slots.SlotSet(in.partition)
	default:
		p.client.Written = ring.AllSlots
	}
}

// enqueue adds a request to an open bundle if possible, and otherwise makes it a new call at the
// tail of its queue. It returns false if the connection must become serial first (see wouldStall).
func (p *Pipeline) enqueue(in *Arrival) bool {
	if coversKeyspace(in) {
		p.delegateKeyspace(in)
		return true
	}
	q := p.order.queueOf(in.scope)
	followsFailure := p.order.failed.affects(in)
	in.streams = in.writes || (in.serial && p.streamsRead(q, in))
	canBundle := !followsFailure && p.mayBundle(in)
	if canBundle && in.isShortWrite() {
		// The reply is known to be short, so do not let the write count against the window.
		p.load.window.Widen()
	}
	if canBundle && q.tail != nil && p.accepts(q.tail, in) {
		p.addToBundle(q.tail, in)
		p.record(q, q.tail, in)
		return true
	}
	if p.wouldStall(q, in) {
		return false
	}

	// To take part in a stream, a job without keys needs a fixed partition that stores its reply.
	hasPredecessor := q.tail != nil && in.streams && in.serial
	pinned := in.partition == AnyPartition && (hasPredecessor || in.shape == message)
	if pinned {
		in.partition = 0
	}
	c := p.newCall(in)
	if pinned {
		c.becomeJob()
	}
	if c.contents.level != wire.SessionReads {
		p.indexes.reset() // the saved indexes will not cover this call
	}
	// WATCH has short replies, and a blocking command is never pipelined.
	if !in.AtLeader && !in.blocks() {
		c.allowance = p.newAllowance()
	}
	if in.serial && (in.streams || canBundle) {
		c.stream.isEligible = in.streams
	}
	c.skipped = followsFailure && !c.ReadOnly
	c.attempts.avoidsFollower = p.prefersLeader(in.Request)
	c.contents.plain = true
	c.contents.onlyShortWrites = canBundle
	c.bundle.isOpen = canBundle && !pinned
	q.add(c)
	p.record(q, c, in)

	// Wait for the end of the input if later requests might join the call's bundle or stream.
	if canBundle || c.isProgram() {
		p.unsent = append(p.unsent, c)
	} else {
		p.sendIfAllowed(c)
	}
	return true
}

// record updates c, its queue and the connection after the request in has become c or has joined it.
func (p *Pipeline) record(q *queue, c *Call, in *Arrival) {
	all := &c.contents
	all.plain = all.plain && in.shape == plain
	all.onlyShortWrites = all.onlyShortWrites && in.isShortWrite()
	c.bundle.reads += in.reads()
	if c.mayBeAmongJobs() && !q.hasJobs {
		// Only short writes can always be encoded directly as a log entry. A long write needs a job
		// too, because only a job limits the size of its reply.
		needsJob := func(cmd request.Command) bool { return cmd.Spec.Kind != command.KindWrite }
		q.hasJobs = in.shape == longWrite || slices.ContainsFunc(in.Commands, needsJob)
	}
	if !in.writes {
		return
	}
	kind := in.FirstSpec().Pushes
	all.writes |= 1 << kind
	q.lastWrite = c
	p.serial.wrote = p.serial.wrote || !c.skipped
	if c.scope >= 0 {
		p.order.written[kind].add(c.scope)
		if in.shape == longWrite && in.Commands[0].ReturnsData() {
			p.order.leased.add(c.scope)
		}
	}
}

// newCall returns the call for a request. The call is not in a queue yet.
func (p *Pipeline) newCall(in *Arrival) *Call {
	c := p.env.NewCall()
	c.Form = forward.FormOf(in.Request)
	c.Proto = in.Proto
	c.Caller.Database = in.Database
	c.Caller.NoTouch = in.NoTouch
	c.Client = in.Caller
	c.Members = append(c.Members, memberOf(in))
	c.Partition = in.partition
	c.SpansPartitions = in.spansPartitions
	c.WantsUsedKeys = in.Tracker != nil
	c.scope = in.scope
	c.contents.serial = in.serial
	c.contents.onePartition = in.onePartition
	if in.Form == request.Single && !in.FirstSpec().IsScript() && in.shape != message {
		p.setCommand(c, in)
	} else {
		p.setProgram(c, in)
	}
	if in.spansPartitions && in.OnlyReads() {
		c.stream.isEligible = false // streaming a read would require a log entry for its reply
	} else if in.spansPartitions {
		c.coordinator.isNeeded = true
	}
	c.setLevel(in.Request)
	c.protectKeys(in.AtRisk)
	p.countBytes(c)
	return c
}

func memberOf(in *Arrival) Member {
	return Member{Reply: in.Reply, Commands: len(in.Commands), IsTransaction: in.Form != request.Single}
}

// setCommand makes c the call for a single command.
func (p *Pipeline) setCommand(c *Call, in *Arrival) {
	spec := in.FirstSpec()
	c.Add(nil, in.Commands)
	c.ReadOnly = spec.IsLookup()
	c.ForWatch = in.AtLeader
	c.stream.isEligible = spec.Kind == command.KindWrite
	if spec.IsSearch() {
		// Only the index definition determines which keys a search covers. The node also needs the
		// name of an unrestricted user, because users own their cursors.
		c.Caller.User = in.Permissions()
	}
	if spec.Tag == command.TagFTCursor {
		c.ReadID = p.shared.Random() | 1 // 0 would mean that there is no ID
	}
	switch {
	case spec.Has(command.QueriesIndex):
		// Like any cross-partition read, a query runs on this node. A router spreads queries across
		// the leaders.
		c.Partition = int(p.shared.Random() % uint64(p.env.Slots().Len()))
		c.SpansPartitions = true
	case in.partition == AnyPartition:
		c.Partition = 0
		c.contents.kind = keylessCall
	}
	if in.blocks() {
		c.Blocks = true
		c.Deadline = in.BlocksUntil
		p.blocked = c
	}
}

// setProgram makes c the call for a script, a transaction or a PUBLISH.
func (p *Pipeline) setProgram(c *Call, in *Arrival) {
	c.contents.kind = programCall
	c.contents.hasScript = slices.ContainsFunc(in.Commands, isScript)
	// The node would otherwise run the program with the full trust that it places in this server.
	c.Caller.User = in.User
	c.WantsScriptCalls = in.ScriptCalls != nil
	c.attempts.isSlowToCompile = p.isSlowToCompile(in.Commands)
	c.attempts.needsPreparation = c.attempts.isSlowToCompile
	if in.Form == request.Single && c.contents.hasScript {
		// An EVALSHA travels without its source, because it can be resent if the node lacks it.
		c.Add(nil, in.Commands)
		c.stream.isEligible = true
		return
	}
	if in.shape == message {
		c.contents.kind = messageCall
		c.Form = forward.Transaction
	}
	commands, _ := p.withSources(in.Commands)
	c.Add(in.Checks, commands)
	c.stream.isEligible = !in.OnlyReads() && !slices.ContainsFunc(in.Commands, differsInJob)
	p.load.window.Widen() // the reply to MULTI or PUBLISH is short
}

// coversKeyspace reports whether a request needs a reply from every partition, like DBSIZE, SCAN
// and FLUSHALL. SWAPDB also concerns all keys, but a single node executes it.
func coversKeyspace(in *Arrival) bool {
	if in.scope > exclusive {
		return false
	}
	return in.FirstSpec().Kind == command.KindServer && in.FirstSpec().Tag != command.TagSwapDB
}

// delegateKeyspace starts a call for a command that covers the keyspace.
func (p *Pipeline) delegateKeyspace(in *Arrival) {
	c := p.env.NewCall()
	c.Add(nil, in.Commands)
	c.Client = in.Caller
	c.Proto = in.Proto
	c.Members = append(c.Members, memberOf(in))
	c.scope = in.scope
	if in.scope == unordered {
		c.allowance = p.newAllowance()
	}
	p.indexes.reset() // the saved indexes will not cover this call
	p.countBytes(c)
	p.startDelegated(c, in.AtRisk)
}

// NativeRequest describes a request from a native client, which the driver forwards itself.
type NativeRequest struct {
	Reply  *request.Reply
	AtRisk [][]byte // see Arrival
	Bytes  int      // size of the request
	// MayBeLarge is set if the reply can contain stored values, and IsRead if the request has no
	// effect.
	MayBeLarge, IsRead bool
	// IsLongPoll is set if the node may hold the request until something happens. Such a request is
	// not counted as pending, because it would keep other requests waiting indefinitely.
	IsLongPoll bool
}

// Delegate reports a request from a native client. It returns the call, so that the driver can
// attach the request to it before it takes the next action.
func (p *Pipeline) Delegate(now time.Time, in NativeRequest) *Call {
	p.now = now
	c := p.env.NewCall()
	c.Members = append(c.Members, Member{Reply: in.Reply})
	c.ReadOnly = in.IsRead
	c.scope = native
	c.contents.bytes = in.Bytes
	c.contents.onlyShortWrites = !in.IsRead && !in.MayBeLarge
	if !in.IsRead {
		c.contents.writes = 1 << command.NoPush
	}
	if in.MayBeLarge {
		c.allowance = p.newAllowance()
	}
	p.load.isNative = true
	c.allowance.isLongPoll = in.IsLongPoll
	if in.IsLongPoll {
		p.load.longPolls++
	} else {
		p.load.pending++
	}
	p.load.bytes += in.Bytes
	p.startDelegated(c, in.AtRisk)
	return c
}

// startDelegated starts a call that the driver executes. Such a call is never in a queue.
func (p *Pipeline) startDelegated(c *Call, atRisk [][]byte) {
	c.Delegated = true
	c.protectKeys(atRisk)
	p.start(c)
}
