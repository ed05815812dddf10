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

// A short command costs little to execute. Most of its cost is overhead for each request: the frame, the read
// barrier or the Raft proposal, and the stored reply. So consecutive commands of one scope form a bundle. A
// bundle is one forwardedRequest that contains one transaction, which also keeps the order of the commands:
//
//	LPUSH q a; GET b   ─▶   VEGA EXEC 0 3 LPUSH q a 2 GET b
//
// A bundle of reads needs only one read barrier. Reads among writes are executed in the log entry, and the
// partition stores their replies. So if the bundle is retried, its reads return the first replies, and cannot
// see a write that came after them in the bundle.
//
// In the queue of a partition, only short reads and short writes can share a log entry. The bundle of a serial
// connection (serial.go) runs as a job instead. So it takes any commands on any partitions, and also the scripts and
// transactions that only read.
//
// A bundle accepts commands until it is sent: at the end of the current input (Flush), or when its predecessor
// allows it. If the leader refuses the bundle, its commands are sent one by one, so that each gets the reply
// that it would have got alone.

// bundle has the fields of a forwardedRequest that describe the commands after its first one.
type bundle struct {
	open    bool // further commands may be added until it is sent
	members []*request.Reply
	args    int        // the number of arguments of VEGA EXEC
	reads   int        // the sum of arrival.reads for its commands
	user    *auth.User // whose permissions apply to the scripts in it
	// transactions has the commands of each transaction in the bundle, without their arguments. The key is the
	// position of the transaction: 0 for the first request, 1 for the first member, and so on.
	transactions map[int][]request.Command
}

const (
	// maxBundled limits the commands of a bundle with writes. Their results together must still be a small
	// reply (command.SmallReplyBytes), which the partition stores for a retry.
	maxBundled = 100
	// maxBundledBytes limits the request of a bundle, and the expected replies of its reads among writes.
	maxBundledBytes = 64 << 10
	// maxBundledReplies limits the expected replies of a bundle of reads, in bytes.
	maxBundledReplies = 1 << 20
)

// mayBundle reports whether a request may be in a bundle. Examples that may not: BLPOP, WATCH, and a script that
// may write.
func (c *ConnBackend) mayBundle(in *arrival) bool {
	isScript := func(cmd request.Command) bool { return cmd.Spec.IsScript() }
	switch {
	case in.Tracker != nil && (in.writes || slices.ContainsFunc(in.Commands, isScript)):
		return false // a node reports the keys that were used only for the request as a whole
	case in.shape == program: // a killed script aborts its whole bundle, and only a read can simply run again
		hasOwnOutcome := in.writes || len(in.Checks) > 0 || in.ScriptCalls != nil
		isShort := len(in.Commands) <= maxBundled && !slices.ContainsFunc(in.Commands, c.takesLongToCompile)
		return in.serial && !hasOwnOutcome && isShort && in.IsPlainRead() && c.jobsTakeAnything()
	case in.shape == message:
		return false
	case in.serial:
		return true
	case in.scope < 0 && !in.crossPartition, in.AtLeader, c.blocked != nil:
		return false
	case in.FirstSpec().Role == command.RoleRefused:
		return false
	}
	// Long writes stay out, because the replies of one log entry share a size limit.
	return !in.writes || (in.isShortWrite() && !in.crossPartition)
}

// readsOf returns the number of keys that a read would use in a log entry. It is above request.MaxReadsInEntry if
// the command does not belong there.
func readsOf(cmd *request.Command) int {
	switch {
	case cmd.Spec.IsLongRead():
		return request.MaxReadsInEntry + 1
	case cmd.Spec.OneKey():
		return 1
	}
	keys := cmd.KeyList()
	return keys.Len()
}

// reads returns how much of a bundle's limits on reads the request uses.
func (in *arrival) reads() int {
	switch {
	case in.isShortWrite():
		return 0
	case in.serial, in.shape > longRead: // a job has no limit on the number of keys
		return 1
	}
	return readsOf(&in.Commands[0])
}

// accepts reports whether a request fits into the bundle f, which is the last of its queue.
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
	count := len(f.members) + 2
	reads := f.reads + in.reads()
	needsHandover := len(f.marked) > 0 || f.onWorker || len(c.atRisk) > 0
	switch {
	case size > maxBundledBytes, f.serial && f.user != in.User:
		return false
	case !f.streamable && !in.streams:
		return count*c.window.Largest <= maxBundledReplies
	case count > maxBundled, reads*c.window.Largest > maxBundledBytes:
		return false
	case !f.serial:
		return reads <= request.MaxReadsInEntry
	case f.onlyShortWrites && in.isShortWrite() && !needsHandover:
		return true
	}
	return in.streams && c.order.serial.wrote && c.jobsTakeAnything()
}

// addToBundle adds a request to the bundle at the end of its queue, and defers its reply. It returns
// false if there is no open bundle, or the request would exceed one of its limits.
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
	case f.writes == 0 && (in.shape == program || f.program != nil): // only a leader runs scripts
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
	c.order.note(f, in)
	return true
}

// extend adapts the route of a serial bundle to a new member.
func (f *forwardedRequest) extend(in *arrival) {
	if f.partition == AnyPartition {
		f.partition = in.partition
		f.parts[0].partition = in.partition
	}
	elsewhere := in.partition != AnyPartition && in.partition != f.partition
	f.crossPartition = f.crossPartition || in.crossPartition || elsewhere
	f.onePartition = f.onePartition && in.onePartition && !elsewhere
	f.ownDeadline = f.ownDeadline || in.shape == program
	if (f.streamable && !in.isShortWrite()) || in.shape == program {
		f.conn.window.Widen() // the node limits the replies of the whole bundle
	}
}

// beginEnvelope wraps the first request in VEGA EXEC, when a second one joins it.
func (f *forwardedRequest) beginEnvelope() {
	req := &f.parts[0].req
	var buffer [8][]byte
	first, _ := decodeArgs(bytes.Clone(req.Body), buffer[:0]) // cannot fail: this process has encoded them
	head := envelopeHead
	if f.serial && f.user != nil {
		head = request.WrapRights(f.user, f.conn.address, head)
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

// envelopeHead has the arguments before the first command of a bundle. Read only.
var envelopeHead = resp.Args("vega", request.BundleName, "0")

// appendProgram appends the commands of a script or transaction, which is the newest request of the bundle.
func (f *forwardedRequest) appendProgram(r *request.Request) {
	req := &f.parts[0].req
	commands := slices.Clone(r.Commands)
	f.conn.addSources(commands) // after a NOSCRIPT, the other commands would already have run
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

// appendCommand appends a command to the body of the transaction.
func (b *bundle) appendCommand(body []byte, args [][]byte) []byte {
	var digits [20]byte
	body = wire.AppendSized(body, strconv.AppendInt(digits[:0], int64(len(args)), 10))
	for _, arg := range args {
		body = wire.AppendSized(body, arg)
	}
	b.args += 1 + len(args)
	return body
}

// Flush implements request.Backend. It sends the requests that have waited for the end of the input.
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

// sharedLimits are the errors for limits that apply to a transaction as a whole. Each read of a bundle may pass
// them if it is sent alone. Read only.
var sharedLimits = [][]byte{replyLimitText, []byte(command.ErrWorkLimit.Text)}

// refusedAsBundle reports whether the commands of a bundle may succeed if they are sent one by one. If so, no
// write of the bundle has been executed. Examples: the memory is full and one of them is a DEL, or the
// partition was split.
func (p *partitionRequest) refusedAsBundle() bool {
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

// unbundle replaces a rejected bundle, which is the first of its queue, with the requests that it consists of.
func (f *forwardedRequest) unbundle() {
	c := f.conn
	p := &f.parts[0]
	p.dropReply()
	// Decoding cannot fail: this process has encoded the commands.
	envelope, _ := c.commandOf(p.req.Body, nil)
	r := request.Request{Commands: []request.Command{envelope}}
	_ = r.Unwrap(c.proxy.Commands, c.proxy.Users)
	r.Caller = request.Caller{User: f.user, Level: f.level, LevelArg: p.req.ConsistencyArg}
	commands := r.Commands
	for i, later := range slices.Backward(slices.Insert(f.members, 0, f.clientReply)) {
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
		piece := c.encode(&r, to, c.Slots(), later)
		piece.streamable = false // in a stream, their large replies could together exceed the leader's buffers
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

// completeBundle gives each request its reply. After a failure, all get the same error.
func completeBundle(f *forwardedRequest) {
	var buffer [maxBundled][]byte
	count := 1 + len(f.members)
	for _, commands := range f.transactions {
		count += len(commands) - 1
	}
	replies, executed := divideReply(buffer[:0], f.parts[0].replyInRESP(), count)
	for i := len(f.members); i >= 0; i-- { // backwards, because the first buffer may hold all replies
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

// divideReply appends the n elements of an array to dst, or n times an error.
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
