package client

import (
	"cmp"
	"encoding/binary"
	"math"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// call is one request and its outcome. Calls are pooled. The caller takes a call, fills it, passes
// it to a connection, and waits on done. One other goroutine completes the call: it stores the
// outcome and sends to done exactly once. This is the connection's reader, the sweeper, or the code
// that closes the connection. After that, the call belongs to the caller again.
type call struct {
	done chan struct{} // capacity 1
	lane uint32        // fixed number that spreads calls over a node's connections

	// The request. The caller writes it before submit.
	req             wire.Request
	key             string
	value           []byte // PUT: the value; batches and PING: the encoded body
	expiry          uint64
	ifVersion       uint64
	delta           int64
	cursor          uint64
	limit           uint32
	tag             []byte      // COMMAND: the key that determines the partition
	name            string      // COMMAND: the Redis command, for error messages; may be empty
	script          []byte      // COMMAND: source, digest or function of its script; nil: none, or not known
	spans           bool        // COMMAND: its keys are known to be in several partitions
	raw             bool        // value is the whole body of any operation: see Forward
	partition       int         // target partition, or AnyPartition, or unplaced
	slots           *ring.Table // the table that determined partition; nil: the caller has set it
	placed          bool        // partition was computed from the key
	tokenGeneration uint64      // see tokens.prepare; 0: the call renews no token
	target          *node       // send only to this node; nil: the routes decide
	singleAttempt   bool        // only one attempt, on the current connection
	pin             *conn       // send only on this connection
	receipt         *Receipt
	previous        *Previous
	dst             []byte   // buffer for the reply's body; nil: allocate one
	detached        detached // set if no goroutine waits on done: see Send

	// The outcome. The goroutine that completes the call writes it.
	try            retry.State
	node           string // address of the node that was asked last
	via            *conn  // connection that was used last
	version        uint64
	reply          wire.Response // without Body; valid only if extra is set
	hasReplyFields bool          // the reply contains more than a version
	text           string        // the server's error message
	leader         string        // leader that was named by a node which does not lead
	cause          error

	// Kept between attempts.
	hint       *node         // next node to ask if the routes do not cover the call
	rotation   uint32        // for choosing among replicas in turn
	session    *session      // session of a write; nil: none, or the outcome is known
	noSession  bool          // send without a session
	unanswered []sentAttempt // earlier attempts in a session that may still be answered

	// Position of the call. Guarded by the connection's mu.
	state         callState
	slot          uint32
	position      uint64 // end of its frame in the connection's stream of bytes, once it is sent
	expires       uint32 // sweeper tick at which it times out
	mayExpire     bool
	sharesContext bool   // the connection cancels it with its context, see sharedContext
	frame         []byte // a large request, already encoded
	prev, next    *call  // neighbours in the waiting list

	body    []byte                   // buffer for the body of GETBATCH; kept for later calls
	scratch [wire.EntryMetaSize]byte // buffer for short bodies
}

type callState uint8

const (
	callIdle       callState = iota
	callWaiting              // waits until the window has room
	callSent                 // has a slot; its frame is buffered or sent
	callCompleting           // a goroutine is completing it
)

// largeFrame is the size from which a request is encoded outside the connection's lock and written
// separately. So copying it delays no other request.
const largeFrame = 16 << 10

// reset clears all references, so that a pooled call does not keep the caller's memory alive.
func (cl *call) reset() {
	cl.req.Flags = 0
	cl.req.OpFlags = 0
	cl.req.Acks = 0
	cl.req.Durability = 0
	cl.key = ""
	cl.name = ""
	cl.tag = nil
	cl.script = nil
	cl.spans = false
	cl.value = nil
	cl.dst = nil
	cl.detached = detached{}
	cl.frame = nil
	cl.receipt = nil
	cl.previous = nil
	cl.cause = nil
	cl.text = ""
	cl.state = callIdle
	cl.hasReplyFields = false
	cl.raw = false
	cl.slots = nil
	cl.placed = false
	cl.tokenGeneration = 0
	cl.try = retry.State{}
	cl.node = ""
	cl.via = nil
	cl.leader = ""
	cl.target = nil
	cl.pin = nil
	cl.singleAttempt = false
	cl.hint = nil
	cl.session = nil
	cl.noSession = false
	cl.unanswered = nil
}

// complete returns a call with its outcome to the caller.
func (cl *call) complete() {
	if cl.detached.to != nil {
		cl.detached.client.deliver(cl)
		return
	}
	cl.done <- struct{}{}
}

// ifSent chooses the outcome of an open call that ends without a reply. Needs the connection's mu.
func (cl *call) ifSent(sent, unsent retry.Outcome) retry.Outcome {
	if cl.state == callSent {
		return sent
	}
	return unsent
}

// repliedWith reports whether a node has answered the last attempt with a status.
func (cl *call) repliedWith(status wire.Status) bool {
	return cl.try.Outcome == retry.Replied && cl.try.Status == status
}

// replyHas reports whether the last reply has an optional field.
func (cl *call) replyHas(field wire.ReplyFlags) bool {
	return cl.hasReplyFields && cl.reply.Flags&field != 0
}

// isBatch reports whether the call has many items, each with its own status.
func (cl *call) isBatch() bool { return cl.req.Op == wire.OpWriteBatch || cl.req.Op == wire.OpGetBatch }

// allowsFollower reports whether the call is a read that any replica may answer.
func (cl *call) allowsFollower() bool {
	return cl.req.Flags&wire.FlagConsistency != 0 && cl.req.Consistency >= wire.SessionReads &&
		!cl.try.AtLeader && !cl.across()
}

// readsSession reports whether the call asks for session reads.
func (cl *call) readsSession() bool {
	return cl.req.Flags&wire.FlagConsistency != 0 && cl.req.Consistency == wire.SessionReads
}

// request describes the call for package retry.
func (cl *call) request() retry.Request {
	return retry.Request{
		Writes: cl.req.Writes(), Numbered: cl.req.Flags&wire.FlagSession != 0, Own: cl.session != nil,
		Stays: cl.boundToNode(), Pinned: cl.pin != nil,
	}
}

// boundToNode reports whether the call cannot be sent to another node.
func (cl *call) boundToNode() bool {
	return cl.pin != nil || (cl.partition < 0 && cl.isBatch())
}

// bodySize returns the approximate size of the request's body.
func (cl *call) bodySize() int { return len(cl.key) + len(cl.value) + 3*8 }

// appendFrame appends the encoded request.
func (cl *call) appendFrame(dst []byte) []byte {
	start := len(dst)
	dst = cl.appendBody(cl.req.AppendHeader(dst))
	wire.FinishFrame(dst, start)
	return dst
}

// appendBody appends the operation's body.
func (cl *call) appendBody(dst []byte) []byte {
	if cl.raw {
		return append(dst, cl.value...)
	}
	switch cl.req.Op {
	case wire.OpGet, wire.OpPersist:
		return append(dst, cl.key...)
	case wire.OpPut:
		return wire.AppendPut(dst, cl.req.OpFlags, cl.key, cl.value, cl.expiry, cl.ifVersion)
	case wire.OpDelete:
		return wire.AppendDelete(dst, cl.req.OpFlags, cl.key, cl.ifVersion)
	case wire.OpIncrement:
		return wire.AppendIncrement(dst, cl.req.OpFlags, cl.key, cl.delta, cl.expiry)
	case wire.OpExpire:
		return wire.AppendExpire(dst, cl.key, cl.expiry)
	case wire.OpScan:
		return wire.AppendScan(dst, cl.cursor, cl.limit, cl.key)
	}
	return append(dst, cl.value...)
}

// setFrameID writes the request id into an encoded frame.
func setFrameID(frame []byte, id uint32) { binary.LittleEndian.PutUint32(frame[8:], id) }

// apply adds options to the request. It refuses options that are not in allowed.
func (cl *call) apply(opts []Option, allowed optionKind) error {
	for i := range opts {
		o := &opts[i]
		if o.kind&allowed == 0 {
			return cl.invalidArgument(o.misplaced())
		}
		cl.req.OpFlags |= o.flag
		switch o.kind {
		case optTTL, optExpireAt:
			if o.n == 0 {
				return cl.invalidArgument("WithTTL needs a positive duration")
			}
			cl.expiry = o.n
		case optIfVersion:
			cl.ifVersion = o.n
		case optNode: // see applyAt
		case optDatabase:
			cl.value = []byte{byte(min(o.n, math.MaxUint8))}
		case optPrefix:
			cl.key = o.text
		case optPageSize:
			cl.limit = uint32(min(o.n, 1<<31))
		case optConsistency:
			cl.req.Flags |= wire.FlagConsistency
			cl.req.Consistency = wire.Consistency(o.n)
		case optMaxStaleness:
			cl.req.Flags |= wire.FlagConsistency
			cl.req.Consistency = wire.Bounded
			cl.req.ConsistencyArg = o.n
		case optDurability:
			cl.req.Flags |= wire.FlagDurability
			cl.req.Durability = wire.Durability(o.n)
		case optAcks:
			cl.req.Flags |= wire.FlagDurability
			cl.req.Acks = wire.Acks(o.n)
		case optReceipt:
			cl.req.Flags |= wire.FlagReceipt | wire.FlagTiming
			cl.receipt = o.receipt
		case optPrevious:
			cl.previous = o.before
		}
	}
	return nil
}

// fillPrevious fills the variable of WithPrevious. The server sends the previous entry in every answer,
// also if a condition was not met.
func (cl *call) fillPrevious() error {
	if cl.previous == nil || cl.try.Outcome != retry.Replied || cl.try.Status >= wire.InvalidArgument {
		return nil
	}
	found, value, err := wire.DecodeOld(cl.dst)
	*cl.previous = Previous{Found: found, Value: value}
	return err
}

func (cl *call) invalidArgument(message string) error {
	return invalidArgument(cl.opName(), cl.errorKey(), message)
}

// opName returns the name of the operation for error messages and observers.
func (cl *call) opName() string {
	return cmp.Or(cl.name, cl.req.Op.Name())
}

// errorKey returns the key for error messages. A SCAN has none.
func (cl *call) errorKey() string {
	if cl.req.Op == wire.OpScan {
		return ""
	}
	return cl.key
}
