package forward

import (
	"math"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Form describes how the commands of a call relate to each other.
type Form uint8

// The forms. Their values are part of the protocol.
const (
	// Single is one command, whose reply is the reply of the call. With all other forms, the reply
	// is an array.
	Single Form = iota
	// Transaction and AllOrNothing are atomic, like the request.Forms of the same names.
	Transaction
	AllOrNothing
	// Bundle is a run of independent commands that are sent together only to save requests. A node
	// may reject a bundle that is too expensive, and the proxy then sends its commands separately.
	Bundle
)

// FormOf returns the form of the call for a request that consists of commands.
func FormOf(r *request.Request) Form {
	switch r.Form {
	case request.Transaction:
		return Transaction
	case request.AllOrNothing:
		return AllOrNothing
	}
	return Single
}

// Caller describes the client on whose behalf a call is made.
type Caller struct {
	// User holds the permissions that the node must apply. It is nil if the proxy has already
	// checked everything that the call can do.
	User *auth.User
	// Address is the client's network address, for the audit log. It is sent only with User.
	Address string
	// Database is the selected database, for commands that have no keys. It must be below 65,536.
	Database int
	// NoTouch is set after CLIENT NO-TOUCH ON.
	NoTouch bool
}

// Key is an idempotency key. A partition stores the reply to a write under its key, and returns
// that reply instead of executing a retry. The zero value means that the call has no key.
type Key struct {
	Session  wire.SessionID
	Sequence uint64
	// Acknowledged tells the partition that it may discard the session's replies up to and
	// including this sequence number.
	Acknowledged uint64
}

// Predecessor names a call of the same session that must have been executed first. The zero value
// means that there is none.
type Predecessor struct {
	Sequence  uint64
	Partition int // the partition that stores the predecessor's reply
}

// Call is a client's request, or a bundle of requests, on its way to the node that executes it.
//
// A Call owns its memory. Add copies each command directly into the encoded body, and Commands
// points into that body. The same copy therefore serves a local attempt, which needs no decoding,
// and a remote attempt, which needs no further encoding. The zero value is an empty call.
type Call struct {
	Caller Caller
	Form   Form
	Proto  int // RESP version of the reply
	// Checks and Commands must be changed only through the methods of Call.
	Checks   []request.Check
	Commands []request.Command
	// ReadID identifies a read of a search cursor, so that a retry receives the same page. It is 0
	// for other calls.
	ReadID uint64
	Options

	body []byte   // space for the head, followed by the checks and commands
	args [][]byte // backing memory for the arguments in Commands
}

// Options holds the parts of a call that travel in the header of its frame. A proxy may change them
// between attempts.
type Options struct {
	// ReadOnly declares that the call only looks up keys, so that it needs no log entry.
	ReadOnly bool
	// Level and LevelArg are the consistency level for reads (see request.Caller).
	Level    wire.Consistency
	LevelArg uint64

	Key   Key
	After Predecessor
	// MayBeRetry is set if the call declares no keys and an earlier attempt may have been executed.
	MayBeRetry bool
	// Probe is set for a blocking command if no earlier attempt can still take effect. The command
	// then needs no log entry if it finds nothing.
	Probe bool

	// ToCoordinator addresses the call to the node that executes cross-partition writes.
	ToCoordinator bool
	// AsJob makes the node execute the call like a script, and store its reply even if it only reads.
	AsJob bool
	// ForWatch marks the VEGA VERSION command that implements WATCH.
	ForWatch bool
	// AwaitsHandover makes the node reject the call while a blocked client is fetching an element
	// from one of its keys. Waited is the time since the first such rejection.
	AwaitsHandover bool
	Waited         time.Duration

	// Timeout is how long the proxy will wait for the result, and ReplyLimit is the size of the largest
	// reply that it can accept, in bytes. Zero means that there is no limit.
	Timeout    time.Duration
	ReplyLimit int

	// These fields ask for Result.Index, Result.UsedKeys and Result.ScriptCalls.
	WantsIndex, WantsUsedKeys, WantsScriptCalls bool
}

// Size returns the number of bytes that the checks and commands occupy.
func (c *Call) Size() int { return len(c.body) }

// SizeOf returns the number of bytes that adding commands to a call would take.
func SizeOf(commands []request.Command) (bytes int) {
	for i := range commands {
		bytes += lengthBytes
		for _, arg := range commands[i].Args {
			bytes += lengthBytes + len(arg)
		}
	}
	return bytes
}

// Add appends copies of checks and commands. Only an empty call accepts checks.
func (c *Call) Add(checks []request.Check, commands []request.Command) {
	size := SizeOf(commands)
	if len(c.body) == 0 {
		// Leave space for a typical caller, so that encoding does not have to copy a large value.
		const callerBytes = 256
		c.body = buffers.Grow(c.body, headBytes+size+callerBytes)[:headBytes]
	} else {
		// Earlier commands continue to point into the old array, so it must not go to a pool.
		c.body = slices.Grow(c.body, size)
	}
	for _, check := range checks {
		key := c.appendSized(check.Key)
		c.body = le.AppendUint64(c.body, check.Version)
		c.Checks = append(c.Checks, request.Check{Key: key, Version: check.Version})
	}
	for i := range commands {
		cmd := &commands[i]
		c.body = le.AppendUint32(c.body, uint32(len(cmd.Args)))
		start := len(c.args)
		c.args = slices.Grow(c.args, len(cmd.Args))
		for _, arg := range cmd.Args {
			c.args = append(c.args, c.appendSized(arg))
		}
		c.Commands = append(c.Commands, request.Command{Spec: cmd.Spec, Args: slices.Clip(c.args[start:])})
	}
}

// appendSized appends b and its length to the body, and returns the copy of b.
func (c *Call) appendSized(b []byte) []byte {
	c.body = wire.AppendSized(c.body, b)
	return slices.Clip(c.body[len(c.body)-len(b):])
}

// Replace replaces the call's commands. The new commands may refer to the arguments of the old ones.
func (c *Call) Replace(commands []request.Command) {
	checks := c.Checks
	c.Checks = nil
	c.Commands = nil
	c.body = nil
	c.args = nil
	c.Add(checks, commands)
}

// Reset empties the call. It keeps the memory for reuse if the memory is small or was well used, so
// that a pool of calls never holds much more than the workload needs.
func (c *Call) Reset() {
	const smallBytes, largeBytes, smallArgs, largeArgs = 1 << 10, 128 << 10, 16, 4 << 10
	body := buffers.Reset(c.body, min(max(4*len(c.body), smallBytes), largeBytes))
	keepsArgs := cap(c.args) <= min(max(4*len(c.args), smallArgs), largeArgs)
	args := c.args
	commands := c.Commands
	*c = Call{body: body}
	if keepsArgs {
		clear(args)
		clear(commands)
		c.args = args[:0]
		c.Commands = commands[:0]
	}
}

// SetHeader sets h to the header of the call's frame. It leaves the body empty.
func (o *Options) SetHeader(h *wire.Request) {
	*h = wire.Request{Op: wire.OpForward}
	h.OpFlags = flag(o.ReadOnly, wire.CommandReads) | flag(o.ToCoordinator, wire.CommandAcross) |
		flag(o.AsJob, wire.CommandJob) | flag(o.ForWatch, wire.CommandWatch) |
		flag(o.MayBeRetry, wire.CommandRetry) | flag(o.WantsUsedKeys, wire.CommandUsedKeys) |
		flag(o.WantsScriptCalls, wire.CommandScriptCalls)
	h.Flags = flag(o.Probe, wire.FlagProbe) | flag(o.WantsIndex, wire.FlagReceipt)
	// The level is omitted if the node would assume it anyway (see request.Request.SetFrame).
	assumed := wire.Linearizable
	if o.ReadOnly {
		assumed = wire.ConsistencyDefault
	}
	if o.Level != assumed {
		h.Flags |= wire.FlagConsistency
		h.Consistency = o.Level
		h.ConsistencyArg = o.LevelArg
	}
	if o.Key.Sequence != 0 {
		h.Flags |= wire.FlagSession
		h.Session = o.Key.Session
		h.Sequence = o.Key.Sequence
		h.Acknowledged = o.Key.Acknowledged
	}
	if o.After.Sequence != 0 {
		h.Flags |= wire.FlagAfter
		h.After = o.After.Sequence
		h.AfterPartition = uint16(o.After.Partition)
	}
	if o.AwaitsHandover {
		h.Flags |= wire.FlagHandover
		h.WaitedMs = uint16(min(o.Waited.Milliseconds(), math.MaxUint16))
	}
	if o.Timeout > 0 {
		// Round up, so that the node does not give up before the proxy does.
		h.Flags |= wire.FlagDeadline
		h.DeadlineMs = uint32(min((o.Timeout + time.Millisecond - 1).Milliseconds(), math.MaxUint32))
	}
	if o.ReplyLimit > 0 {
		h.Flags |= wire.FlagReplyLimit
		h.ReplyLimit = uint32(o.ReplyLimit)
	}
}

// flag returns bit if isSet is true, and otherwise 0.
func flag[F ~uint8 | ~uint16](isSet bool, bit F) F {
	if isSet {
		return bit
	}
	return 0
}

// Fill sets r to the request that a node would decode from the call. h is the header that SetHeader
// has produced. The request points into the call's memory.
func (c *Call) Fill(r *request.Request, h *wire.Request) {
	for i := range c.Commands {
		c.Commands[i].Hint = request.Hint{} // a partition may have split since the last attempt
	}
	*r = request.Request{Checks: c.Checks, Commands: c.Commands}
	r.SetFrame(h)
	setForm(r, c.Form)
	r.Database = c.Caller.Database
	r.NoTouch = c.Caller.NoTouch
	r.ReadID = c.ReadID
	if user := c.Caller.User; user != nil {
		r.OnBehalfOf = &request.Origin{User: user.Name, Address: c.Caller.Address, IsTrusted: true}
		if !user.Unrestricted() {
			r.User = user
		}
	}
}

func setForm(r *request.Request, form Form) {
	r.Bundled = form == Bundle
	switch form {
	case Single:
		r.Form = request.Single
	case AllOrNothing:
		r.Form = request.AllOrNothing
	default:
		r.Form = request.Transaction
	}
}
