package proxy

import (
	"bytes"
	"slices"
	"strconv"
	"time"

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
// A bundle accepts commands until it is sent: at the end of the current input (Flush), or when its predecessor
// allows it. If the leader refuses the bundle, its commands are sent one by one, so that each gets the reply
// that it would have got alone.

// bundle has the fields of a forwardedRequest that describe the commands after its first one.
type bundle struct {
	open    bool // further commands may be added until it is sent
	members []*request.Reply
	args    int // the number of arguments of VEGA EXEC
	reads   int // the sum of readsOf for its commands
}

const (
	// maxBundled limits the commands of a bundle with writes. Their results together must still be a small
	// reply (command.SmallReplyBytes), which the partition stores for a retry.
	maxBundled = 100
	// maxBundledBytes limits the request of a bundle, and the expected replies of its reads among writes.
	maxBundledBytes = 64 << 10
	// maxBundledReplies limits the expected replies of a bundle of reads, in bytes.
	maxBundledReplies = 1 << 20
	// envelopeArgs is the number of arguments before the first command: VEGA EXEC 0.
	envelopeArgs = 3
)

// mayBundle reports whether a request may be in a bundle. Examples that may not: BLPOP, WATCH, and a write
// whose reply can be large, such as LPOP with a count.
func mayBundle(r *request.Request, to route) bool {
	hasKnownKeys := to.scope >= 0 || to.crossPartition || to.joinedScripts
	if r.Form != request.Single || !hasKnownKeys || r.AtLeader {
		return false
	}
	switch spec, args := r.FirstSpec(), r.Commands[0].Args; {
	case spec.Wait != nil, spec.Role == command.RoleRefused:
		return false
	case spec.Kind == command.KindWrite:
		// Writes that return data stay out, because the replies of one log entry share a size limit.
		return r.Tracker == nil && !spec.NeedsLimits(args) && !r.Commands[0].ReturnsData()
	default:
		return spec.Kind == command.KindRead
	}
}

// readsOf returns the number of keys that a command would read in a log entry. It is above
// request.MaxReadsInEntry if the command does not belong there.
func readsOf(cmd *request.Command, to route) int {
	switch {
	case cmd.Spec.Kind == command.KindWrite:
		return 0
	case to.crossPartition, cmd.Spec.IsLongRead():
		return request.MaxReadsInEntry + 1
	case cmd.Spec.OneKey():
		return 1
	}
	keys := cmd.Spec.KeysOf(cmd.Args)
	return keys.Len()
}

// addToBundle adds a command to the bundle at the end of its queue, and defers its reply. It returns
// false if there is no open bundle, or the command would exceed one of its limits.
func (c *ConnBackend) addToBundle(r *request.Request, to route) bool {
	f := c.order.last[to.scope]
	if f == nil || !f.open || f.parts[0].phase != unsent || f.level != levelOf(r) {
		return false
	}
	cmd := &r.Commands[0]
	req := &f.parts[0].req
	size := len(req.Body)
	for _, arg := range cmd.Args {
		size += len(arg)
	}
	count := len(f.members) + 2
	reads := f.reads + readsOf(cmd, to)
	writes := f.streamable || cmd.Spec.Kind == command.KindWrite
	tooLargeForEntry := count > maxBundled || reads > request.MaxReadsInEntry ||
		reads*c.window.Largest > maxBundledBytes
	switch {
	case size > maxBundledBytes, !c.order.writes.mayJoin(f, cmd.Spec):
		return false
	case !writes && count*c.window.Largest > maxBundledReplies:
		return false
	case writes && tooLargeForEntry:
		return false
	case writes:
		f.streamable = true
		req.OpFlags &^= wire.CommandReads
		req.Flags &^= wire.FlagConsistency
	}
	f.reads = reads
	if r.Tracker != nil {
		r.TrackReads()
	}

	size = len(req.Body)
	if len(f.members) == 0 {
		f.beginEnvelope()
	}
	req.Body = f.appendCommand(req.Body, cmd.Args)
	wire.FinishCommand(req.Body, 0, f.args)
	f.bytes += len(req.Body) - size
	c.pendingBytes += len(req.Body) - size
	f.members = append(f.members, c.client.Defer())
	if len(c.atRisk) > 0 {
		f.marked = append(f.marked, len(f.members))
	}
	if to.scope >= 0 {
		c.order.writes.add(f, cmd.Spec, cmd.Spec.Kind == command.KindWrite)
	}
	return true
}

// beginEnvelope wraps the first command in VEGA EXEC, when a second command joins it.
func (f *forwardedRequest) beginEnvelope() {
	req := &f.parts[0].req
	var buffer [8][]byte
	first, _ := decodeArgs(bytes.Clone(req.Body), buffer[:0]) // cannot fail: this process has encoded them
	body := wire.BeginCommand(req.Body[:0], uint8(f.proto))
	for _, arg := range [envelopeArgs]string{"vega", request.BundleName, "0"} {
		body = wire.AppendSized(body, arg)
	}
	f.args = envelopeArgs
	req.Body = f.appendCommand(body, first)
	f.complete = completeBundle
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
	case p.req.Writes():
		return false
	}
	inReply := func(text []byte) bool { return bytes.Contains(p.reply.Body, text) }
	return request.ErrorCode(p.reply.Body) != "" || slices.ContainsFunc(sharedLimits, inReply)
}

// unbundle replaces a refused bundle, which is the first of its queue, with one request for each command.
func (f *forwardedRequest) unbundle() {
	c := f.conn
	p := &f.parts[0]
	p.dropReply()
	// Decoding cannot fail: this process has encoded the commands.
	envelope, _ := c.commandOf(p.req.Body, nil)
	r := request.Request{Commands: []request.Command{envelope}}
	_ = r.Unwrap(c.proxy.Commands, c.proxy.Users)
	r.Form = request.Single
	r.Level = f.level
	r.LevelArg = p.req.ConsistencyArg
	commands := r.Commands
	for i, later := range slices.Backward(slices.Insert(f.members, 0, f.clientReply)) {
		r.Commands = commands[i : i+1]
		piece := c.newRequestFor(later, 1)
		piece.route = routeOf(&r, c.Slots())
		piece.scope = f.scope
		piece.parts[0].setCommand(&r, piece.partition, commands[i].Args)
		setConsistency(&r, &piece.parts[0].req)
		piece.level = f.level
		piece.share = f.share
		piece.isRESP = true
		piece.skipped = f.skipped
		piece.complete = completeWithReply
		piece.wave = f.wave
		piece.writes = f.writes
		piece.onlyShortWrites = commands[i].Spec.Kind == command.KindWrite
		if i == len(commands)-1 {
			c.order.writes.replace(f, piece)
		}
		if slices.Contains(f.marked, i) {
			piece.marked = []int{0}
		}
		piece.countBytes()
		c.order.insertAfter(f, piece)
	}
	c.pendingBytes -= f.bytes
	c.order.remove(f).start(time.Now())
	f.recycle()
}

// completeBundle gives each command its reply. After a failure, all get the same error.
func completeBundle(f *forwardedRequest) {
	var buffer [maxBundled][]byte
	replies := divideReply(buffer[:0], f.parts[0].replyInRESP(), 1+len(f.members))
	for i, member := range f.members {
		setReply(member.W, replies[1+i])
	}
	setReply(f.clientReply.W, replies[0]) // set last, because its buffer may hold all replies
}

var errBundleReply = []byte("-ERR a node sent an invalid reply\r\n")

// divideReply appends the n elements of an array to dst, or n times an error.
func divideReply(dst [][]byte, reply []byte, n int) [][]byte {
	head, rest, ok := resp.CutReply(reply)
	ok = ok && head.Kind == '*' && head.Following() == n
	for ok && len(dst) < n {
		var element []byte
		element, rest, ok = resp.CutValue(rest)
		dst = append(dst, element)
	}
	if ok {
		return dst
	}
	if head.Kind != '-' {
		reply = errBundleReply
	}
	return slices.Repeat([][]byte{reply}, n)
}
