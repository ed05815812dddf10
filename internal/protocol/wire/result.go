package wire

// This file defines the header of a KindResult frame, the reply to a FORWARD request. It tells a
// proxy what happened to its call, so that the proxy never has to interpret the reply itself, which
// may contain anything that a user has stored or a script has returned.

// Result holds the fields that a KindResult frame has in addition to those of any other reply. They
// follow the request ID:
//
//	u8 Effect | u8 Reason | u8 Unrecorded | u8 zero | u32 ScriptCallBytes | u32 UsedKeyBytes
//
// A call that has exceeded its lease has no reports, and NeededBytes takes the place of their sizes:
//
//	u8 Effect | u8 LeaseExceeded | u8 Unrecorded | u8 zero | u32 NeededBytes | u32 zero
//
// The zero value describes a call that was executed normally.
type Result struct {
	Effect Effect
	Reason Reason
	// Unrecorded is set if the call has an idempotency key, but this reply was not stored under it.
	// The reply then describes only this attempt, and says nothing about any other.
	Unrecorded bool
	// The body ends with up to two reports that the call asked for: first the commands that its
	// scripts ran (CommandScriptCalls), and then the keys that it used (CommandUsedKeys). Each
	// report is one RESP value, and these fields hold their sizes.
	ScriptCallBytes, UsedKeyBytes uint32
	// NeededBytes is the size of the reply if Reason is LeaseExceeded, and otherwise 0.
	NeededBytes uint32
}

const resultSize = 12

// Effect states whether an attempt of a call took effect.
type Effect uint8

const (
	// Executed means that the commands ran, and that the body is their reply. The reply may still
	// be an error such as WRONGTYPE.
	Executed Effect = iota
	// NotExecuted means that the attempt was rejected, and changed nothing. If the status is OK, the
	// body is the RESP error to return to the client.
	NotExecuted
	// MaybeExecuted means that the attempt may have taken effect, or may still do so.
	MaybeExecuted
)

// EffectOf returns the effect of an attempt that ended with the given status.
func EffectOf(s Status) Effect {
	switch {
	case s < InvalidArgument:
		return Executed
	case s.Retry() == RetryUnknown:
		return MaybeExecuted
	}
	return NotExecuted
}

// Reason identifies a condition to which a proxy reacts in a special way. It refines the status. A
// proxy treats a reason that it does not know like NoReason.
type Reason uint8

const (
	NoReason Reason = iota
	// MissingScript means that the call is an EVALSHA, and that the node does not have the script.
	MissingScript
	// ReplyLimit and WorkLimit mean that a command in a read-only call was rejected because the
	// call's replies were too large, or because it had done too much work.
	ReplyLimit
	WorkLimit
	// KeyReserved means that a script or transaction has reserved one of the keys.
	KeyReserved
	// Handover means that a blocked client is fetching its element from one of the keys, and
	// PushPending that an earlier write may be about to wake such a client. See FlagHandover.
	Handover
	PushPending
	// SeveralPartitions means that the keys span partitions, which this call does not allow.
	SeveralPartitions
	// ReplyBudget means that the partition has no space left to store the reply to a write.
	ReplyBudget
	// HandoverElsewhere means that the coordinator cannot honor FlagHandover, because it does not lead
	// all of the keys.
	HandoverElsewhere
	// LeaseExceeded means that a request that may write was not executed, because its reply would have
	// exceeded its FlagReplyLimit. The reply is then a KindResult frame, whatever the operation.
	LeaseExceeded
	// NoMemory means that the node has waited in vain for memory of its own.
	NoMemory
)

// append appends the encoding of r to dst.
func (r *Result) append(dst []byte) []byte {
	var unrecorded byte
	if r.Unrecorded {
		unrecorded = 1
	}
	dst = append(dst, byte(r.Effect), byte(r.Reason), unrecorded, 0)
	if r.Reason == LeaseExceeded {
		return le.AppendUint64(dst, uint64(r.NeededBytes))
	}
	dst = le.AppendUint32(dst, r.ScriptCallBytes)
	return le.AppendUint32(dst, r.UsedKeyBytes)
}

// decode parses the start of b, and returns the rest.
func (r *Result) decode(b []byte) (rest []byte, err error) {
	if len(b) < resultSize {
		return nil, ErrTruncated
	}
	*r = Result{Effect: min(Effect(b[0]), MaybeExecuted), Reason: Reason(b[1]), Unrecorded: b[2] != 0}
	if r.Reason == LeaseExceeded {
		r.NeededBytes = le.Uint32(b[4:])
	} else {
		r.ScriptCallBytes = le.Uint32(b[4:])
		r.UsedKeyBytes = le.Uint32(b[8:])
	}
	return b[resultSize:], nil
}
