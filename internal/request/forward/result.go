package forward

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// Result describes how one attempt of a call ended.
type Result struct {
	// Effect states whether the attempt took effect. If it did not, Status gives the kind of
	// failure, and Reason may name its cause.
	Effect wire.Effect
	Status wire.Status
	Reason wire.Reason
	// Unrecorded is set if Reply was not stored under the call's idempotency key.
	Unrecorded bool
	// Outcome is retry.Replied if the result comes from a node. Otherwise it says why none arrived.
	Outcome retry.Outcome

	// Reply is the RESP reply for the client if Status is OK. Otherwise Text describes the failure.
	// Neither may be used for a decision.
	Reply []byte
	Text  string
	// ScriptCalls and UsedKeys hold the reports that the call asked for, each as one RESP value
	// (see request.MonitorLines and request.UsedKeys). They are empty if the node sent none.
	ScriptCalls, UsedKeys []byte
	// Version is the highest version that the call wrote or read, and Index is the log index that
	// the reply reflects. Each is 0 if it is unknown.
	Version, Index uint64

	// RetryAfter is how long the node asked the proxy to wait before it tries again.
	RetryAfter time.Duration
	// Leader is the address that a NOT_LEADER reply named. It is empty if the node knew of no other
	// leader.
	Leader string
	// NeededBytes is the size of the reply if the attempt failed because that reply did not fit in
	// the proxy's memory. Either the node rejected the call, or the call only reads.
	NeededBytes int
}

// IsSettled reports whether the call was executed, and every other attempt would have this result.
func (r *Result) IsSettled() bool { return r.Effect == wire.Executed && !r.Unrecorded }

// IsFailure reports whether the result has an error status, and therefore no reply.
func (r *Result) IsFailure() bool { return r.Status >= wire.InvalidArgument }

// Set sets r to the result in a node's reply. r points into the reply's body.
func (r *Result) Set(reply *wire.Response) {
	head := &reply.Result
	*r = Result{Effect: head.Effect, Status: reply.Status, Reason: head.Reason, Unrecorded: head.Unrecorded,
		Outcome: retry.Replied, Version: reply.Version}
	if reply.Flags&wire.ReplyIndex != 0 {
		r.Index = reply.Index
	}
	if r.IsFailure() {
		r.setFailure(reply)
		r.NeededBytes = int(head.NeededBytes)
		return
	}
	body := reply.Body
	if uint64(head.ScriptCallBytes)+uint64(head.UsedKeyBytes) > uint64(len(body)) {
		*r = Failure(wire.Internal, "a node sent an invalid result")
		return
	}
	usedKeysStart := len(body) - int(head.UsedKeyBytes)
	scriptCallsStart := usedKeysStart - int(head.ScriptCallBytes)
	r.Reply = body[:scriptCallsStart]
	r.ScriptCalls = body[scriptCallsStart:usedKeysStart]
	r.UsedKeys = body[usedKeysStart:]
}

func (r *Result) setFailure(reply *wire.Response) {
	// Some failures, such as a frame that cannot be decoded, are reported without a result header.
	// The status determines the effect in either case.
	r.Effect = wire.EffectOf(r.Status)
	r.Text = string(reply.Body)
	if reply.Flags&wire.ReplyRetryAfter != 0 {
		r.RetryAfter = time.Duration(reply.RetryAfterMs) * time.Millisecond
	}
	if reply.Flags&wire.ReplyLeader != 0 {
		r.Leader = string(reply.Leader)
	}
}

// Shortage returns the result of an attempt whose reply, of the given size, did not fit.
func Shortage(bytes int) Result {
	r := Failure(wire.TooLarge, "there is no memory for the reply")
	r.NeededBytes = bytes
	return r
}

// Failure returns the result of an attempt that was rejected with the given status.
func Failure(status wire.Status, text string) Result {
	return Result{Effect: wire.EffectOf(status), Status: status, Text: text, Outcome: retry.Replied}
}
