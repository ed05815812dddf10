package proxy

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file combines consecutive pipelined commands into bundles, which the proxy forwards to a
// leader as one request.
//
// Executing a short command is cheap compared to the overhead of forwarding it. A read needs a read
// barrier, the check that the replica is up to date. A write needs a Raft proposal, and the
// partition stores its reply in case it is retried. To amortize that overhead, consecutive commands
// in the same queue (a connection has one per partition) are sent as one forwardedRequest. It
// contains a single transaction, which also preserves their order. Each command is preceded by its
// argument count:
//
//	LPUSH q a; GET b   ─▶   VEGA EXEC 0 3 LPUSH q a 2 GET b
//
// A read-only bundle requires just one read barrier. In a bundle that contains writes, the reads
// are executed as part of the log entry and the partition stores their replies. If the bundle is
// retried, the reads therefore return their original results, and cannot observe a write that comes
// later in the bundle.
//
// In a partition's queue, only short reads and short writes, whose cost and reply are small, can
// share a log entry. A serial connection (serial.go) uses one queue for all partitions, and its
// bundles run as jobs, which a node executes on copies of the keys and then commits. Such a bundle
// can contain any commands for any partitions, as well as read-only scripts and transactions.
//
// A bundle accepts more commands until it is sent. That happens at the end of the current input
// (see Flush), or later if it has to wait for its predecessor. If the leader rejects the bundle,
// the proxy resends its commands individually, so that each one gets the same reply as it would
// have without bundling.

// bundle is embedded in forwardedRequest. It describes the additional requests, called members,
// that have joined the first one.
type bundle struct {
	open    bool // more commands may be added until the bundle is sent
	members []*request.Reply
	args    int        // number of arguments of VEGA EXEC
	reads   int        // sum of arrival.reads over all commands
	user    *auth.User // the user whose permissions apply to bundled scripts
	// transactions holds the commands of each bundled transaction, without their arguments. It is
	// keyed by the transaction's position in the bundle, where 0 is the first request, 1 is the
	// first member, and so on.
	transactions map[int][]request.Command
}

const (
	// maxBundled is the maximum number of commands in a bundle that contains writes. The partition
	// stores their combined reply for retries, and it must still count as small
	// (command.SmallReplyBytes).
	maxBundled = 100
	// maxBundledBytes limits the encoded size of a bundle. In a bundle that contains writes, it
	// also limits the expected total size of the replies to its reads.
	maxBundledBytes = 64 << 10
	// maxBundledReplies limits the expected total reply size of a read-only bundle, in bytes.
	maxBundledReplies = 1 << 20
)

// mayBundle reports whether a request is eligible for bundling. BLPOP, WATCH and scripts that may
// write are examples of requests that are not.
func (c *ConnBackend) mayBundle(in *arrival) bool {
	isScript := func(cmd request.Command) bool { return cmd.Spec.IsScript() }
	switch {
	case in.Tracker != nil && (in.writes || slices.ContainsFunc(in.Commands, isScript)):
		return false // a node reports used keys per request, not per command
	case in.shape == program:
		// Killing a script aborts its whole bundle, so bundle only read-only scripts, which can
		// safely run again.
		hasOwnOutcome := in.writes || len(in.Checks) > 0 || in.ScriptCalls != nil
		isShort := len(in.Commands) <= maxBundled && !slices.ContainsFunc(in.Commands, c.takesLongToCompile)
		return in.serial && !hasOwnOutcome && isShort && in.IsPlainRead()
	case in.shape == message:
		return false
	case in.serial:
		return true
	// These are, in order, commands without keys, WATCH and blocking commands.
	case in.scope < 0 && !in.crossPartition, in.AtLeader, c.blocked != nil:
		return false
	case in.FirstSpec().Role == command.RoleRejected:
		return false
	}
	// Exclude long writes, because all replies in a log entry share one size limit.
	return !in.writes || (in.isShortWrite() && !in.crossPartition)
}

// readCost returns the number of keys that a read command would access within a log entry. For a
// command that is too expensive to run there, it returns more than request.MaxReadsInEntry.
func readCost(cmd *request.Command) int {
	switch {
	case cmd.Spec.IsLongRead():
		return request.MaxReadsInEntry + 1
	case cmd.Spec.OneKey():
		return 1
	}
	keys := cmd.KeyList()
	return keys.Len()
}

// reads returns the amount that the request counts toward a bundle's read limits.
func (in *arrival) reads() int {
	switch {
	case in.isShortWrite():
		return 0
	case in.serial, in.shape > longRead: // a job does not limit the number of keys
		return 1
	}
	return readCost(&in.Commands[0])
}

// accepts reports whether the newly arrived request in can be added to the bundle f, which must be
// at the tail of its queue. It estimates the size of each reply as c.window.Largest, the size of
// the connection's largest recent reply. f.streamable and in.streams are set if the bundle and the
// request, respectively, need a log entry.
func (f *forwardedRequest) accepts(in *arrival) bool {
	c := f.conn
	if !f.open || f.parts[0].phase != unsent || f.level != levelOf(in.Request) || f.serial != in.serial {
		return false
	}
	size := len(f.parts[0].req.Body)
	for i := range in.Commands {
		for _, arg := range in.Commands[i].Args {
			size += len(arg)
		}
	}
	// Count the first request and the new one in addition to the members.
	count := len(f.members) + 2
	reads := f.reads + in.reads()
	needsHandover := len(f.marked) > 0 || f.onWorker || len(c.atRisk) > 0
	switch {
	case size > maxBundledBytes, f.serial && f.user != in.User:
		return false
	// A bundle that needs no log entry is limited only by the expected size of its replies.
	case !f.streamable && !in.streams:
		return count*c.window.Largest <= maxBundledReplies
	case count > maxBundled, reads*c.window.Largest > maxBundledBytes:
		return false
	case !f.serial:
		return reads <= request.MaxReadsInEntry
	case f.onlyShortWrites && in.isShortWrite() && !needsHandover:
		return true
	}
	return in.streams && c.order.serial.wrote
}

// addToBundle adds a request to the bundle at the tail of its queue and defers its reply. It
// returns false if there is no open bundle or the request does not fit.
func (c *ConnBackend) addToBundle(in *arrival) bool {
	f := c.order.last[in.scope]
	if f == nil || !f.accepts(in) {
		return false
	}
	req := &f.parts[0].req
	f.streamable = f.streamable || in.streams
	switch {
	case in.writes:
		req.OpFlags &^= wire.CommandReads
		req.Flags &^= wire.FlagConsistency
	case f.writes == 0 && (in.shape == program || f.program != nil):
		// Scripts can run only on the leader.
		req.OpFlags &^= wire.CommandReads
		req.Flags |= wire.FlagConsistency
		req.Consistency = min(f.level, wire.Lease)
	}
	if in.Tracker != nil {
		in.TrackReads()
	}
	if in.serial {
		f.extend(in)
	}

	size := len(req.Body)
	if len(f.members) == 0 {
		f.beginEnvelope()
	}
	f.members = append(f.members, c.client.Defer())
	if in.shape == program {
		f.appendProgram(in.Request)
	} else {
		req.Body = f.appendCommand(req.Body, in.Commands[0].Args)
	}
	wire.FinishCommand(req.Body, 0, f.args)
	f.bytes += len(req.Body) - size
	c.pendingBytes += len(req.Body) - size
	if len(c.atRisk) > 0 {
		f.marked = append(f.marked, len(f.members))
	}
	c.order.record(f, in)
	return true
}

// extend updates the route of a serial connection's bundle to cover a new member.
func (f *forwardedRequest) extend(in *arrival) {
	if f.partition == AnyPartition {
		f.partition = in.partition
		f.parts[0].partition = in.partition
	}
	otherPartition := in.partition != AnyPartition && in.partition != f.partition
	f.crossPartition = f.crossPartition || in.crossPartition || otherPartition
	f.onePartition = f.onePartition && in.onePartition && !otherPartition
	f.ownDeadline = f.ownDeadline || in.shape == program
	if (f.streamable && !in.isShortWrite()) || in.shape == program {
		f.conn.window.Widen() // safe, because the node limits the bundle's total reply size
	}
}

// beginEnvelope turns a single request into a bundle by wrapping it in VEGA EXEC. It is called when
// the first member joins.
func (f *forwardedRequest) beginEnvelope() {
	req := &f.parts[0].req
	var buffer [8][]byte
	// Decoding cannot fail, because this process encoded the body.
	first, _ := decodeArgs(bytes.Clone(req.Body), buffer[:0])
	head := envelopeHead
	if f.serial && f.user != nil {
		head = request.WrapPermissions(f.user, f.conn.address, head)
	}
	req.Body = wire.AppendCommand(req.Body[:0], uint8(f.proto), head)
	f.args = len(head)
	f.complete = completeBundle
	if f.program == nil {
		req.Body = f.appendCommand(req.Body, first)
		return
	}
	f.appendProgram(&f.program.Request)
	f.spareProgram = f.program
	f.program = nil
}

// envelopeHead holds the arguments that precede the first command of a bundle. It must not be
// modified.
var envelopeHead = resp.Args("vega", request.BundleName, "0")

// appendProgram appends the commands of a program (a script or transaction) to the bundle. r must
// be the most recently added request.
func (f *forwardedRequest) appendProgram(r *request.Request) {
	req := &f.parts[0].req
	commands := slices.Clone(r.Commands)
	// Include script sources up front. A bundle cannot be resent after NOSCRIPT, because its other
	// commands would already have run.
	f.conn.addSources(commands)
	for i, cmd := range commands {
		f.conn.rememberSource(cmd)
		req.Body = f.appendCommand(req.Body, cmd.Args)
		commands[i].Args = nil
	}
	if r.Form == request.Single {
		return
	}
	if f.transactions == nil {
		f.transactions = map[int][]request.Command{}
	}
	f.transactions[len(f.members)] = commands
}

// appendCommand appends a command to the bundle's VEGA EXEC body, as an argument count followed by
// the arguments.
func (b *bundle) appendCommand(body []byte, args [][]byte) []byte {
	var digits [20]byte
	body = wire.AppendSized(body, strconv.AppendInt(digits[:0], int64(len(args)), 10))
	for _, arg := range args {
		body = wire.AppendSized(body, arg)
	}
	b.args += 1 + len(args)
	return body
}

// Flush implements request.Backend. It sends the requests that were held back until the end of the
// input in case more commands could join them.
func (c *ConnBackend) Flush() {
	for _, f := range c.unsent {
		f.sendIfAllowed()
	}
	clear(c.unsent)
	c.unsent = c.unsent[:0]
	if c.local != nil {
		c.local.backend.Flush()
	}
	c.reads.inInput = false
}

// sharedLimits lists the error texts for limits that apply to a transaction as a whole. The reads
// of a bundle that exceeds one of these limits may still succeed individually. It must not be
// modified.
var sharedLimits = [][]byte{replyLimitText, []byte(command.ErrWorkLimit.Text)}

// rejectedAsBundle reports whether a bundle failed in such a way that its commands might succeed
// individually. In that case, none of its writes has been executed. This happens, for example, if
// memory is full but one of the commands is a DEL, or if the partition has been split.
func (p *partitionRequest) rejectedAsBundle() bool {
	switch {
	case len(p.parent.members) == 0, p.mayHaveExecuted, p.err != nil:
		return false
	case !p.executed():
		return !p.failedTransiently() && !isRedirect(p.reply.Status)
	case p.parent.writes != 0, p.req.OpFlags&wire.CommandJob != 0:
		return false
	}
	inReply := func(text []byte) bool { return bytes.Contains(p.reply.Body, text) }
	return request.ErrorCode(p.reply.Body) != "" || slices.ContainsFunc(sharedLimits, inReply)
}

// unbundle replaces a rejected bundle with its individual requests, in their original order, and
// starts the first of them. The bundle must be at the head of its queue.
func (f *forwardedRequest) unbundle() {
	c := f.conn
	p := &f.parts[0]
	p.dropReply()
	// Decoding cannot fail, because this process encoded the commands.
	// Unwrap then expands the VEGA EXEC envelope into the original commands.
	envelope, _ := c.commandOf(p.req.Body, nil)
	r := request.Request{Commands: []request.Command{envelope}}
	_ = r.Unwrap(c.proxy.Commands, c.proxy.Users)
	r.Caller = request.Caller{User: f.user, Level: f.level, LevelArg: p.req.ConsistencyArg}
	commands := r.Commands
	// Go backward, because each piece is inserted directly behind f.
	for i, reply := range slices.Backward(slices.Insert(f.members, 0, f.clientReply)) {
		r.Form = request.Single
		if f.transactions[i] != nil {
			r.Form = request.Transaction
		}
		start := len(commands) - max(len(f.transactions[i]), 1)
		r.Commands = commands[start:]
		commands = commands[:start]

		to := routeOf(&r, c.Slots())
		to.onePartition = to.scope >= 0
		to.scope = f.scope
		piece := c.encode(&r, to, c.Slots(), reply)
		// If the pieces were streamed, their large replies could together exhaust the leader's
		// buffers.
		piece.streamable = false
		piece.share = f.share
		piece.skipped = f.skipped
		piece.writes = f.writes
		piece.onlyShortWrites = r.MayWrite() && shapeOf(&r) < longRead
		if slices.Contains(f.marked, i) {
			piece.protectKeys(request.CloneArgs(slices.Collect(r.Keys())))
		}
		c.order.insertAfter(f, piece)
	}
	c.pendingBytes -= f.bytes
	c.order.remove(f).start(time.Now())
	f.recycle()
}

// completeBundle distributes a bundle's reply among its requests. If the bundle failed, they all
// receive the same error.
func completeBundle(f *forwardedRequest) {
	var buffer [maxBundled][]byte
	count := 1 + len(f.members)
	for _, commands := range f.transactions {
		// A bundled transaction has one reply per command instead of a single reply.
		count += len(commands) - 1
	}
	replies, executed := divideReply(buffer[:0], f.parts[0].replyInRESP(), count)
	// Go backward, because the replies may be slices of the first request's buffer, which must be
	// overwritten last.
	for i := len(f.members); i >= 0; i-- {
		commands := f.transactions[i]
		start := len(replies) - max(len(commands), 1)
		reply := replies[start]
		if commands != nil && executed {
			f.conn.countCalls(commands, replies[start:])
			reply = request.Array(replies[start:])
		}
		replies = replies[:start]
		if i > 0 {
			setReply(f.members[i-1].W, reply)
		} else {
			setReply(f.clientReply.W, reply)
		}
	}
}

var errBundleReply = []byte("-ERR a node sent an invalid reply\r\n")

// divideReply splits an array reply into its n elements and appends them to dst. If reply is not
// such an array, it returns n copies of an error reply, and executed is false.
func divideReply(dst [][]byte, reply []byte, n int) (replies [][]byte, executed bool) {
	head, rest, ok := resp.CutReply(reply)
	ok = ok && head.Kind == '*' && head.Following() == n
	for ok && len(dst) < n {
		var element []byte
		element, rest, ok = resp.CutValue(rest)
		dst = append(dst, element)
	}
	if ok {
		return dst, true
	}
	if head.Kind != '-' {
		reply = errBundleReply
	}
	return slices.Repeat([][]byte{reply}, n), false
}
