package client

import (
	"cmp"
	"encoding/binary"
	"math"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// A call holds one request and its outcome.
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
type call struct {
	done   chan struct{} // capacity 1
	lane   uint32        // fixed number that selects one of a node's connections
	prefix string        // the client's database prefix, which errorKey strips

	// The request, which the caller fills in before calling conn.submit.
	req             wire.Request
	key             string
	value           []byte // the value for a PUT, or the encoded body for a batch or PING
	expiry          uint64
	ifVersion       uint64
	delta           int64
	cursor          uint64
	limit           uint32
	tag             []byte      // for COMMAND, the key that determines the partition
	name            string      // for COMMAND, the Redis command name used in errors, if any
	script          []byte      // for COMMAND, the script's source, digest or function name, if known
	spansPartitions bool        // for COMMAND, whether the keys are known to span partitions
	raw             bool        // value holds the entire encoded body, as for Forward
	partition       int         // target partition, AnyPartition or unrouted
	slots           *ring.Table // slot table used to compute partition; nil if the caller set it
	routedByKey     bool        // whether partition was computed from the key
	// tokenGeneration is nonzero if this read was made linearizable in order to relearn the
	// partition's log index, which later reads at the SessionReads level must reflect. See tokens.
	tokenGeneration uint64
	target          *node // if non-nil, the only node that may receive the call
	singleAttempt   bool  // try only once, on the current connection
	pin             *conn // if non-nil, the only connection that may be used
	receipt         *Receipt
	previous        *Previous
	dst             []byte   // buffer for the reply body; allocated if nil
	detached        detached // used by Send, for which no goroutine waits on done

	// The outcome, which is written by the goroutine that completes the call.
	try            retry.State
	node           string // address of the node used for the last attempt
	via            *conn  // connection used for the last attempt
	version        uint64
	reply          wire.Response // reply header; valid only if hasReplyFields is set
	hasReplyFields bool          // whether the reply has header fields other than the version
	text           string        // the server's error message
	leader         string        // leader address from a NOT_LEADER reply
	cause          error

	// State that is carried from one attempt to the next.
	hint        *node         // node to try next if there is no route for the call
	rotation    uint32        // round-robin counter for choosing a replica
	session     *session      // deduplicates retries of a write; nil if unused or the outcome is known
	noSession   bool          // send without a session
	outstanding []sentAttempt // earlier attempts of a session write whose replies may still arrive

	// The call's state within its connection, guarded by the connection's mu.
	state         callState
	slot          uint32
	position      uint64 // once sent, the end offset of the frame in the outgoing byte stream
	expires       uint32 // sweeper tick at which the call times out
	mayExpire     bool
	sharesContext bool   // the connection handles cancellation; see sharedContext
	frame         []byte // encoded frame of a large request
	prev, next    *call  // links in the connection's waiting list

	body    []byte                   // buffer for an encoded request body; retained for later calls
	scratch [wire.EntryMetaSize]byte // buffer for short bodies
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
func (cl *call) reset() {
	cl.req.Flags = 0
	cl.req.OpFlags = 0
	cl.req.Acks = 0
	cl.req.Durability = 0
	cl.key = ""
	cl.name = ""
	cl.tag = nil
	cl.script = nil
	cl.spansPartitions = false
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
	cl.routedByKey = false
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
	cl.outstanding = nil
}

// complete signals that the outcome has been stored, and returns ownership of the call to its
// caller.
func (cl *call) complete() {
	if cl.detached.to != nil {
		cl.detached.client.deliver(cl)
		return
	}
	cl.done <- struct{}{}
}

// ifSent returns sent if the call may have reached the server, and unsent otherwise. It selects the
// outcome for a pending call that ends without a reply. The connection's mu must be held.
func (cl *call) ifSent(sent, unsent retry.Outcome) retry.Outcome {
	if cl.state == callSent {
		return sent
	}
	return unsent
}

// repliedWith reports whether the last attempt received a reply with the given status.
func (cl *call) repliedWith(status wire.Status) bool {
	return cl.try.Outcome == retry.Replied && cl.try.Status == status
}

// replyHas reports whether the last reply includes the given optional header field.
func (cl *call) replyHas(field wire.ReplyFlags) bool {
	return cl.hasReplyFields && cl.reply.Flags&field != 0
}

// isBatch reports whether the call consists of multiple items, each with its own status.
func (cl *call) isBatch() bool { return cl.req.Op == wire.OpWriteBatch || cl.req.Op == wire.OpGetBatch }

// allowsFollower reports whether the call is a read that any replica may serve. That requires the
// SessionReads level or a weaker one (weaker levels have higher values), that no replica has
// rejected the read yet (AtLeader), and that the read is not marked as spanning partitions
// (across).
func (cl *call) allowsFollower() bool {
	return cl.req.Flags&wire.FlagConsistency != 0 && cl.req.Consistency >= wire.SessionReads &&
		!cl.try.AtLeader && !cl.across()
}

// isSessionRead reports whether the call is a read at the SessionReads level.
func (cl *call) isSessionRead() bool {
	return cl.req.Flags&wire.FlagConsistency != 0 && cl.req.Consistency == wire.SessionReads
}

// request returns the properties of the call on which package retry bases its decisions.
func (cl *call) request() retry.Request {
	return retry.Request{
		Writes: cl.req.Writes(), Numbered: cl.req.Flags&wire.FlagSession != 0, OwnsSession: cl.session != nil,
		NoRedirect: cl.boundToNode(), Pinned: cl.pin != nil,
	}
}

// boundToNode reports whether the call cannot be sent to another node. This is true of a call that
// is pinned to a connection, and of a batch that has not been split by partition, whose partition
// number is therefore negative.
func (cl *call) boundToNode() bool {
	return cl.pin != nil || (cl.partition < 0 && cl.isBatch())
}

// bodySize returns the approximate size of the request body, in bytes. It allows for three 8-byte
// fields in addition to the key and the value.
func (cl *call) bodySize() int { return len(cl.key) + len(cl.value) + 3*8 }

// appendFrame appends the complete encoded request to dst.
func (cl *call) appendFrame(dst []byte) []byte {
	start := len(dst)
	dst = cl.appendBody(cl.req.AppendHeader(dst))
	wire.FinishFrame(dst, start)
	return dst
}

// appendBody appends the encoded request body to dst.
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

// setFrameID overwrites the request ID in an encoded frame. The ID occupies bytes 8 through 11 of
// the header.
func setFrameID(frame []byte, id uint32) { binary.LittleEndian.PutUint32(frame[8:], id) }

// apply applies opts to the request. It returns an error if an option is invalid or its kind is not
// in allowed.
func (cl *call) apply(opts []Option, allowed optionKind) error {
	for i := range opts {
		o := &opts[i]
		if o.kind&allowed == 0 {
			return cl.invalidArgument(o.unsupportedText())
		}
		cl.req.OpFlags |= o.flag
		switch o.kind {
		case optTTL, optExpireAt:
			if o.n == 0 {
				return cl.invalidArgument("the TTL must be positive")
			}
			cl.expiry = o.n
		case optIfVersion:
			cl.ifVersion = o.n
		case optNode: // handled by applyAt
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
			cl.previous = o.previous
		}
	}
	return nil
}

// fillPrevious stores the previous entry in the variable passed to WithPrevious, if any. The server
// includes that entry in its reply even when the write's condition was not met. It is missing only
// from error replies, whose statuses start at wire.InvalidArgument.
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

// errorKey returns the key to report in errors, without the database prefix. It is empty for SCAN,
// which uses cl.key for the prefix to match.
func (cl *call) errorKey() string {
	if cl.req.Op == wire.OpScan {
		return ""
	}
	return strings.TrimPrefix(cl.key, cl.prefix)
}
