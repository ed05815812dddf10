package command

import (
	"bytes"
	"cmp"
	"math"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file keeps a transaction from being partially applied because one of its commands exceeds a
// limit on reply size, memory or work (see Limits). For example, in LPOP q 1000 followed by DEL q,
// rejecting only the pop would let DEL destroy the elements that the client never received. Apply
// cannot undo an op, so a transaction's log entry is marked as atomic, and Apply checks it before
// executing any of it:
//
//  1. It computes an upper bound on the entry's cost from the sizes of the values involved
//     (bound.go). Nearly all entries are far below their limits and need no further checking.
//  2. Otherwise, it does a dry run on copies of the keys. If the dry run exceeds a limit, none of
//     the ops is executed.
//
// The bound is only an optimization, and the dry run depends only on the entry and the data, so all
// replicas reach the same decision. See docs/design/scripts.md.

// AppendAtomic appends an op that makes its entry atomic with respect to limits. It must be the
// entry's last op, and must be followed by a call to AppendLimits. None of the entry's ops may use
// key patterns.
//
// If a limit rejects the entry, this op's result has the status TooLarge and holds a RESP error,
// and every other op reports VersionMismatch, as it would after a failed check.
func AppendAtomic(dst []byte) []byte { return append(dst, opAtomic, 0) }

// mayBeAtomic is a fast test that is true for every atomic entry, and only rarely for any other
// entry. It looks for the two-byte atomic op just before the limits, without decoding the entry, so
// the end of another op can match by chance.
func mayBeAtomic(entry []byte) bool {
	return HasLimits(entry) && entry[len(entry)-limitsBytes-2] == opAtomic
}

// MayExceedLimits reports whether a request could be rejected by a limit, depending on the data.
// encoded is the request's encoded op.
func (s *Spec) MayExceedLimits(args [][]byte, encoded []byte) bool {
	o := op{code: encoded[0], flags: OpFlags(encoded[1]), spec: s, args: args}
	return o.mayExceedLimits()
}

// ReadsData reports whether s is a read that returns stored values. A read without the "access" key
// flag returns only metadata, such as a length.
func (s *Spec) ReadsData() bool { return s.Kind == KindRead && s.KeyFlags != "RO" }

func (o *op) mayExceedLimits() bool {
	switch {
	case o.code != opCall:
		return o.code == opAppend || o.returnsData()
	case o.spec.Kind == KindRead:
		return o.spec.ReadsData()
	}
	return o.spec.ReturnsData || o.spec.Growth != nil || o.spec.NeedsLimits(o.args)
}

// limitErrors lists the errors with which VegaDB rejects an otherwise valid command because of one
// of its own limits.
var limitErrors = [...]*resp.Error{
	ErrReplyLimit, ErrBufferLimit, ErrGrowthLimit, ErrWorkLimit,
	ErrStringTooLarge, ErrDocumentTooLarge, ErrFilterTooLarge, errKeyTooLarge, errValueTooLarge, errExpands,
	errStringTooLargeInRedis,
}

// LimitError returns the limit error that a command's RESP reply contains, or nil if the command
// was not rejected by a limit. It works from the reply because the command may have been executed
// on another node.
func (s *Spec) LimitError(args [][]byte, reply []byte) *resp.Error {
	if exceeded := s.limitErrorIn(reply); exceeded != nil && !s.failsInRedis(args) {
		return exceeded
	}
	return nil
}

// limitErrorIn is like LimitError, but does not exempt requests that Redis would also reject.
func (s *Spec) limitErrorIn(reply []byte) *resp.Error {
	if len(reply) > 0 && reply[0] == '*' && s.Growth != nil && !s.ReturnsData {
		// BF.MADD reports the error as the last element of its array reply.
		reply = reply[bytes.LastIndexByte(reply[:len(reply)-1], '\n')+1:]
	}
	return ParseLimitError(reply)
}

// failsInRedis reports whether the request exceeds one of Redis's own size limits. Such a failure
// is an ordinary command error and does not abort a transaction.
func (s *Spec) failsInRedis(args [][]byte) bool { return s.ExceedsRedis != nil && s.ExceedsRedis(args) }

// ParseLimitError returns the limit error that a RESP reply consists of, or nil if the reply is
// anything else.
func ParseLimitError(reply []byte) *resp.Error {
	if len(reply) == 0 || reply[0] != '-' {
		return nil
	}
	// Strip the error code, such as "-ERR", and compare only the message.
	_, text, _ := strings.Cut(strings.TrimSpace(string(reply)), " ")
	for _, err := range limitErrors {
		if text == err.Text {
			return err
		}
	}
	return nil
}

// A Total adds up the replies and the work of a cross-partition transaction's entries, which share
// those two limits.
type Total struct {
	Bytes, Work int64
	// Exact makes CheckLimits measure every entry. Otherwise it may add an upper bound instead, so
	// the caller must confirm an ErrReplyLimit or ErrWorkLimit by checking all entries again with
	// Exact set.
	Exact bool
}

// CheckLimits returns the error of the limit that would reject an atomic entry if it were applied
// at index, or nil if it would not be rejected. It adds the entry's usage to total. The caller
// must have called Lock. If the entry passes, the next Apply does not check it again.
func (a *Applier) CheckLimits(t *store.Table, index uint64, entry []byte, total *Total) (exceeded *resp.Error) {
	if !mayBeAtomic(entry) || (a.checked == &entry[0] && !total.Exact) {
		return nil
	}
	limits := limitsOf(entry)
	bound, bounded := a.Bound(t, entry)
	sharesWork := total.Work > 0 // otherwise the entry's own commands enforce the work limit
	switch {
	case a.op.code != opAtomic: // a.op holds the entry's last op
	case bounded && bound.within(limits) && !total.Exact:
		total.Bytes += bound.Reply
		total.Work += bound.Work
	default:
		var used Usage
		used, exceeded = a.measure(t, index, entry)
		total.Bytes += used.Reply + int64(Count(entry))*ElementOverhead
		total.Work += used.Work
	}
	if exceeded == nil && sharesWork && total.Work > orUnlimited(limits.Work) {
		exceeded = ErrWorkLimit
	}
	if exceeded == nil && total.Bytes > orUnlimited(limits.Reply) {
		exceeded = ErrReplyLimit
	}
	if exceeded == nil {
		a.SetChecked(entry)
	}
	return exceeded
}

// SetChecked declares that entry is within its limits, so that Apply need not check it. The entry
// must be the next one to be applied.
func (a *Applier) SetChecked(entry []byte) { a.checked = &entry[0] }

// measure does a dry run of an entry. It returns the total size of the replies, the work of the
// writes, and the error of the first op that a limit rejected, if any.
func (a *Applier) measure(t *store.Table, index uint64, entry []byte) (used Usage, exceeded *resp.Error) {
	// specs[i] is the command of the i-th op, or nil if its reply need not be checked for a limit
	// error.
	var specs []*Spec
	_ = eachOp(a.Commands(), entry, func(o *op) {
		spec := o.callSpec()
		if spec != nil && spec.failsInRedis(o.args) {
			spec = nil
		}
		specs = append(specs, spec)
	})
	work := a.dryRun(t, index, entry, SinkFunc(func(i int, r *Result) {
		used.Reply += int64(len(r.Bytes))
		if r.Kind == ResultReply && specs[i] != nil {
			exceeded = cmp.Or(exceeded, specs[i].limitErrorIn(r.Bytes))
		} else if r.Kind != ResultReply && r.Status == wire.TooLarge {
			exceeded = cmp.Or(exceeded, ErrStringTooLarge)
		}
	}))
	if exceeded == ErrStringTooLarge && !FixValueLimitError.In(VersionOf(entry)) {
		exceeded = errStringTooLargeInRedis
	}
	used.Work = work
	return used, exceeded
}

// callSpec returns the command of a call op, or nil for any other op.
func (o *op) callSpec() *Spec {
	if o.code == opCall {
		return o.spec
	}
	return nil
}

// orUnlimited converts a limit of 0, which means no limit, to the largest int64.
func orUnlimited(limit int64) int64 { return cmp.Or(limit, math.MaxInt64) }
