package nodeclient

import (
	"cmp"
	"context"
	"encoding/binary"
	"strings"
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// A Call holds one request and its outcome.
//
// The calling goroutine takes a call from the client's pool, fills in the request, submits it to a
// connection and waits on done. Exactly one other goroutine then completes the call by storing the
// outcome and sending on done once. That goroutine is the connection's reader, the sweeper (which
// enforces timeouts), or whichever goroutine closes the connection. Ownership of the call then
// returns to the caller.
//
// A call may take several attempts, possibly on different nodes. To make that safe, a write
// normally belongs to a session, which gives it an ID and a sequence number by which the server
// recognizes a retry.
//
// The word "slot" has two meanings below. The slots field is the table that maps a key's hash slot,
// as in Redis Cluster, to its partition. The slot field is the call's index in its connection's
// table of requests in flight. The connection's window is the limit on those requests.
type Call struct {
	done   chan struct{} // capacity 1
	lane   uint32        // fixed number that selects one of a node's connections
	prefix string        // the client's database prefix, which ErrorKey strips

	// The request, which the caller fills in before calling conn.submit.
	Req             wire.Request
	Key             string
	Value           []byte // the value for a PUT, or the encoded body for a batch or PING
	Expiry          uint64
	IfVersion       uint64
	Delta           int64
	Cursor          uint64
	Limit           uint32
	Tag             []byte      // for COMMAND, the key that determines the partition
	Name            string      // for COMMAND, the Redis command name used in errors, if any
	script          []byte      // for COMMAND, the script's source, digest or function name, if known
	spansPartitions bool        // for COMMAND, whether the keys are known to span partitions
	Raw             bool        // value holds the entire encoded body, as for Forward
	Partition       int         // target partition, AnyPartition or unrouted
	slots           *ring.Table // slot table used to compute partition; nil if the caller set it
	routedByKey     bool        // whether partition was computed from the key
	// tokenGeneration is nonzero if this read was made linearizable in order to relearn the
	// partition's log index, which later reads at the SessionReads level must reflect. See tokens.
	tokenGeneration uint64
	Target          *Node    // if non-nil, the only node that may receive the call
	SingleAttempt   bool     // try only once, on the current connection
	LongPoll        bool     // the server may hold the request for a long time; see long_polls.go
	Pin             *Conn    // if non-nil, the only connection that may be used
	Dst             []byte   // buffer for the reply body; allocated if nil
	reserver        Reserver // may be nil
	detached        detached // used by Send, for which no goroutine waits on done

	// The outcome, which is written by the goroutine that completes the call.
	Try            retry.State
	Node           string // address of the node used for the last attempt
	Via            *Conn  // connection used for the last attempt
	Version        uint64
	Reply          wire.Response // reply header; valid only if hasReplyFields is set
	hasReplyFields bool          // whether the reply has header fields other than the version
	result         wire.Result   // the result header; zero unless hasResult is set
	hasResult      bool          // whether the reply is a wire.KindResult
	text           string        // the server's error message
	leader         string        // leader address from a NOT_LEADER reply
	cause          error

	// State that is carried from one attempt to the next.
	hint         *Node         // node to try next if there is no route for the call
	rotation     uint32        // round-robin counter for choosing a replica
	session      *session      // deduplicates retries of a write; nil if unused or the outcome is known
	noSession    bool          // send without a session
	outstanding  []sentAttempt // earlier attempts of a session write whose replies may still arrive
	redirectedTo *Node         // the leader that the last redirect named
	// withoutGrace is the caller's own context in a call to DoWithGrace, and otherwise nil.
	withoutGrace context.Context

	// The call's state within its connection, guarded by the connection's mu.
	state         callState
	slot          uint32
	position      uint64 // once sent, the end offset of the frame in the outgoing byte stream
	expires       uint32 // sweeper tick at which the call times out
	mayExpire     bool
	sharesContext bool   // the connection handles cancellation; see sharedContext
	frame         []byte // encoded frame of a large request
	prev, next    *Call  // links in the connection's waiting list

	Body    []byte                   // buffer for an encoded request body; retained for later calls
	Scratch [wire.EntryMetaSize]byte // buffer for short bodies
}

// A callState describes how far a call has progressed on its connection.
type callState uint8

const (
	callIdle       callState = iota
	callWaiting              // waiting for space in the connection's window
	callSent                 // assigned to a slot, with its frame buffered or sent
	callCompleting           // being completed by some goroutine
)

// largeFrame is the body size, in bytes, at or above which a request is encoded outside the
// connection's lock and written separately, so that copying it does not delay other requests.
const largeFrame = 16 << 10

// reset prepares cl for reuse. It clears all references so that a pooled call does not keep the
// caller's memory alive.
func (cl *Call) reset() {
	cl.Req.Flags = 0
	cl.Req.OpFlags = 0
	cl.Req.ConsistencyArg = 0
	cl.Req.Acks = 0
	cl.Req.Durability = 0
	cl.Key = ""
	cl.Name = ""
	cl.Tag = nil
	cl.script = nil
	cl.spansPartitions = false
	cl.Value = nil
	cl.Dst = nil
	cl.reserver = nil
	cl.detached = detached{}
	cl.result = wire.Result{}
	cl.hasResult = false
	cl.frame = nil
	cl.cause = nil
	cl.text = ""
	cl.state = callIdle
	cl.hasReplyFields = false
	cl.Raw = false
	cl.slots = nil
	cl.routedByKey = false
	cl.tokenGeneration = 0
	cl.Try = retry.State{}
	cl.Node = ""
	cl.Via = nil
	cl.leader = ""
	cl.Target = nil
	cl.Pin = nil
	cl.SingleAttempt = false
	cl.LongPoll = false
	cl.hint = nil
	cl.redirectedTo = nil
	cl.withoutGrace = nil
	cl.session = nil
	cl.noSession = false
	cl.outstanding = nil
}

// complete signals that the outcome has been stored, and returns ownership of the call to its
// caller.
func (cl *Call) complete() {
	if cl.detached.to != nil {
		cl.detached.client.deliver(cl)
		return
	}
	cl.done <- struct{}{}
}

// ifSent returns sent if the call may have reached the server, and unsent otherwise. It selects the
// outcome for a pending call that ends without a reply. The connection's mu must be held.
func (cl *Call) ifSent(sent, unsent retry.Outcome) retry.Outcome {
	if cl.state == callSent {
		return sent
	}
	return unsent
}

// repliedWith reports whether the last attempt received a reply with the given status.
func (cl *Call) repliedWith(status wire.Status) bool {
	return cl.Try.Outcome == retry.Replied && cl.Try.Status == status
}

// ReplyHas reports whether the last reply includes the given optional header field.
func (cl *Call) ReplyHas(field wire.ReplyFlags) bool {
	return cl.hasReplyFields && cl.Reply.Flags&field != 0
}

// Result returns the result header of the last reply, and reports whether the reply had one.
func (cl *Call) Result() (wire.Result, bool) { return cl.result, cl.hasResult }

// isBatch reports whether the call consists of multiple items, each with its own status.
func (cl *Call) isBatch() bool { return cl.Req.Op == wire.OpWriteBatch || cl.Req.Op == wire.OpGetBatch }

// allowsFollower reports whether the call is a read that any replica may serve. That requires the
// SessionReads level or a weaker one (weaker levels have higher values), that no replica has
// rejected the read yet (AtLeader), and that the read is not marked as spanning partitions
// (across).
func (cl *Call) allowsFollower() bool {
	return cl.Req.Flags&wire.FlagConsistency != 0 && cl.Req.Consistency >= wire.SessionReads &&
		!cl.Try.AtLeader && !cl.across()
}

// isSessionRead reports whether the call is a read at the SessionReads level.
func (cl *Call) isSessionRead() bool {
	return cl.Req.Flags&wire.FlagConsistency != 0 && cl.Req.Consistency == wire.SessionReads
}

// request returns the properties of the call on which package retry bases its decisions.
func (cl *Call) request() retry.Request {
	return retry.Request{
		Writes: cl.Req.Writes(), Numbered: cl.Req.Flags&wire.FlagSession != 0, OwnsSession: cl.session != nil,
		NoRedirect: cl.BoundToNode(), Pinned: cl.Pin != nil,
	}
}

// BoundToNode reports whether the call cannot be sent to another node. This is true of a call that
// is pinned to a connection, and of a batch that has not been split by partition, whose partition
// number is therefore negative.
func (cl *Call) BoundToNode() bool {
	return cl.Pin != nil || (cl.Partition < 0 && cl.isBatch())
}

// bodySize returns the approximate size of the request body, in bytes. It allows for three 8-byte
// fields in addition to the key and the value.
func (cl *Call) bodySize() int { return len(cl.Key) + len(cl.Value) + 3*8 }

// appendFrame appends the complete encoded request to dst.
func (cl *Call) appendFrame(dst []byte) []byte {
	start := len(dst)
	dst = cl.AppendBody(cl.Req.AppendHeader(dst))
	wire.FinishFrame(dst, start)
	return dst
}

// AppendBody appends the encoded request body to dst.
func (cl *Call) AppendBody(dst []byte) []byte {
	if cl.Raw {
		return append(dst, cl.Value...)
	}
	switch cl.Req.Op {
	case wire.OpGet, wire.OpPersist:
		return append(dst, cl.Key...)
	case wire.OpPut:
		return wire.AppendPut(dst, cl.Req.OpFlags, cl.Key, cl.Value, cl.Expiry, cl.IfVersion)
	case wire.OpDelete:
		return wire.AppendDelete(dst, cl.Req.OpFlags, cl.Key, cl.IfVersion)
	case wire.OpIncrement:
		return wire.AppendIncrement(dst, cl.Req.OpFlags, cl.Key, cl.Delta, cl.Expiry)
	case wire.OpExpire:
		return wire.AppendExpire(dst, cl.Key, cl.Expiry)
	case wire.OpScan:
		return wire.AppendScan(dst, cl.Cursor, cl.Limit, cl.Key)
	}
	return append(dst, cl.Value...)
}

// setFrameID overwrites the request ID in an encoded frame. The ID occupies bytes 8 through 11 of
// the header.
func setFrameID(frame []byte, id uint32) { binary.LittleEndian.PutUint32(frame[8:], id) }

// OpName returns the name of the operation for error messages and observers.
func (cl *Call) OpName() string {
	return cmp.Or(cl.Name, cl.Req.Op.Name())
}

// ErrorKey returns the key to report in errors, without the database prefix. It is empty for SCAN,
// which uses cl.Key for the prefix to match.
func (cl *Call) ErrorKey() string {
	if cl.Req.Op == wire.OpScan {
		return ""
	}
	return strings.TrimPrefix(cl.Key, cl.prefix)
}

// WrongNode reports whether the call failed because its connection was lost or its node no longer
// serves the partition.
func (cl *Call) WrongNode() bool {
	return cl.Try.Outcome.Lost() || cl.repliedWith(wire.NotLeader) || cl.repliedWith(wire.WrongEpoch)
}

// ViewOf returns the bytes of s without copying them. The result must not be modified.
func ViewOf(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }
