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
//  1. It computes an upper bound on the entry's cost from the sizes of the values involved. Nearly
//     all entries are far below their limits and need no further checking.
//  2. Otherwise, it does a dry run on copies of the keys. If the dry run exceeds a limit, none of
//     the ops is executed.
//
// The bound is only an optimization, and the dry run depends only on the entry and the data, so all
// replicas reach the same decision. See docs/decisions/0146.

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

func (o *op) mayExceedLimits() bool {
	switch {
	case o.code != opCall:
		return o.code == opAppend || o.returnsData()
	case o.spec.Kind == KindRead:
		// A read without the "access" key flag returns only metadata, such as a length.
		return o.spec.KeyFlags != "RO"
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
	if s.failsInRedis(args) {
		return nil
	}
	return s.limitErrorIn(reply)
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

// CheckLimits returns the error of the limit that would reject an atomic entry if it were applied
// at index, or nil if it would not be rejected. The caller must have called Lock. If the entry
// passes, the next Apply does not check it again.
//
// The entries of a cross-partition transaction share a single reply limit. *replyBytes holds the
// total size of the replies of the entries checked so far. CheckLimits adds this entry's replies to
// it, unless they are known to be far below the limit.
func (a *Applier) CheckLimits(t *store.Table, index uint64, entry []byte, replyBytes *int64) *resp.Error {
	if !mayBeAtomic(entry) || a.checked == &entry[0] {
		return nil
	}
	limits := limitsOf(entry)
	var exceeded *resp.Error
	if a.needsDryRun(t, entry, limits) {
		var bytes int64
		bytes, exceeded = a.measure(t, index, entry)
		*replyBytes += bytes
	}
	if exceeded == nil && *replyBytes > orUnlimited(limits.Reply) {
		exceeded = ErrReplyLimit
	}
	if exceeded == nil {
		a.checked = &entry[0]
	}
	return exceeded
}

// measure does a dry run of an entry. It returns the total size of the replies, and the error of
// the first op that a limit rejected, if any.
func (a *Applier) measure(t *store.Table, index uint64, entry []byte) (bytes int64, exceeded *resp.Error) {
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
	a.dryRun(t, index, entry, SinkFunc(func(i int, r *Result) {
		bytes += int64(len(r.Bytes)) + ElementOverhead
		if r.Kind == ResultReply && specs[i] != nil {
			exceeded = cmp.Or(exceeded, specs[i].limitErrorIn(r.Bytes))
		} else if r.Kind != ResultReply && r.Status == wire.TooLarge {
			exceeded = cmp.Or(exceeded, ErrStringTooLarge)
		}
	}))
	if exceeded == ErrStringTooLarge && !FixValueLimitError.In(VersionOf(entry)) {
		exceeded = errStringTooLargeInRedis
	}
	return bytes, exceeded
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

// needsDryRun reports whether an entry is atomic and might exceed its limits. The stripes of its
// keys must be locked.
func (a *Applier) needsDryRun(t *store.Table, entry []byte, limits Limits) bool {
	// margin is a safety factor that allows for the commands that the bound ignores, and for the
	// same transaction's entries in other partitions.
	const margin = 4
	h, ops, _ := decodeHeader(entry) // the caller has validated the entry
	b := &a.bound
	b.sizes = Sizes{MaxValue: MaxValueBytes, data: t, locked: true}
	b.now = h.timestamp
	b.added = int64(len(entry))
	b.work = 0
	b.bytes = int64(h.count) * ElementOverhead
	maxBytes := min(orUnlimited(limits.Reply), orUnlimited(limits.Scratch), orUnlimited(limits.Growth)) / margin
	maxWork := orUnlimited(limits.Work) / margin
	exceeds := false
	_ = a.op.check(h, ops, func(o *op) {
		exceeds = exceeds || !b.add(o, h.valueLimit) || b.bytes > maxBytes || b.work > maxWork
	})
	// Don't retain a reference to the table.
	b.sizes = Sizes{}
	// a.op now holds the last op, which shows whether the entry really is atomic.
	return exceeds && a.op.code == opAtomic
}

// costBound accumulates an upper bound on the cost of an entry's ops.
type costBound struct {
	sizes Sizes
	added int64 // upper bound on the bytes that the ops so far have added to any one key
	bytes int64 // reply, scratch and growth bytes combined
	work  int64 // in steps

	collection store.Collection // used by elementsOf

	// The remaining fields are used by selectedBytes.
	now   int64
	call  Call
	reply resp.Writer
}

// Find implements Data.
func (b *costBound) Find(key []byte, e *store.Entry) (*store.Stripe, uint64, bool) {
	return FindIn(b.sizes.data, key, e, b.now)
}

// selectedBytes returns how many bytes a read selects from values whose total size is stored. For
// HGET on a large hash, for example, that is far less than the size of the hash. It finds out by
// running the read with a small reply limit, and falls back to stored if the read fails.
//
// Measuring against the current data is safe because such a read looks up elements by name, so the
// entry's earlier ops can enlarge its reply only by the bytes that they store.
func (b *costBound) selectedBytes(o *op, stored int64) int64 {
	const small = 16 << 10
	if stored <= small || o.spec.ShortRead || o.spec.IsLongRead() {
		return stored
	}
	b.call.Limits.Reply = small
	b.reply = resp.Writer{Buf: b.reply.Buf[:0], Proto: 2}
	b.call.Read(o.spec, o.args, &b.reply, b, b.now, 1)
	// A RESP error starts with '-'. It may mean that the reply exceeded the small limit.
	if b.reply.Buf[0] == '-' {
		return stored
	}
	return int64(len(b.reply.Buf))
}

// add adds an op's cost to the bound. It returns false if the cost cannot be usefully bounded, or
// if a value might grow beyond maxValue.
func (b *costBound) add(o *op, maxValue int64) bool {
	const encodingFactor = 16 // a stored JSON value can be this many times larger than its text
	spec := o.callSpec()
	numArgs := int64(1)
	movesData := false
	if spec != nil {
		numArgs = int64(len(o.args))
		movesData = spec.Kind == KindWrite && !spec.OneKey()
		b.work += numArgs * openKeySteps
	}
	mayExceed := o.mayExceedLimits()
	if !mayExceed && !movesData {
		return true
	}

	var stored int64
	o.eachKey(func(key []byte) { stored += b.sizes.ValueBytes(key) })
	if spec != nil && spec.Kind == KindRead {
		stored = b.selectedBytes(o, stored)
	}
	grows := spec != nil && spec.Growth != nil
	if grows {
		b.sizes.spec = spec
		b.sizes.Pending = b.added * numArgs
		minGrowth, maxGrowth := spec.Growth(&b.sizes, o.args)
		b.added += encodingFactor * max(minGrowth, maxGrowth)
	}
	size := stored + b.added
	// A multi-key write may move all of this data into one key, where a later op could read it.
	if movesData {
		b.added = size
	}
	if (grows || o.code == opAppend) && size > maxValue {
		return false
	}

	// Each argument may select the whole value again, as in HMGET h f f f.
	switch visited := numArgs * size; {
	case !mayExceed:
	case spec == nil, spec.Kind == KindRead, !spec.NeedsLimits(o.args):
		b.bytes += visited
		b.work += visited / BytesPerStep
	case spec.Has(Superlinear):
		return false
	default:
		elements := size // every element occupies at least one byte
		if spec.OneKey() && !grows {
			elements = b.elementsOf(o) + b.added
		}
		b.work += numArgs*elements + visited/BytesPerStep
		if spec.ReturnsData || grows {
			b.bytes += visited + elements*ElementOverhead
		}
	}
	return true
}

// elementsOf returns an upper bound on the number of elements stored in an op's keys.
func (b *costBound) elementsOf(o *op) (n int64) {
	count := func(e *store.Entry) {
		switch e.Kind {
		case store.KindList, store.KindSet, store.KindHash, store.KindSorted:
			b.collection.View(e)
			n += int64(b.collection.Len())
		default:
			n += e.Bytes()
		}
	}
	o.eachKey(func(key []byte) { b.sizes.Visit(key, count) })
	return n
}
