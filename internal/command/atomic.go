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

// A transaction must not take effect in part because of a limit. Otherwise LPOP q 1000; DEL q would delete the
// elements that the pop was not allowed to return. Apply cannot undo an op, so it checks an atomic entry first:
//
//  1. It computes an upper bound for the cost of the entry from the sizes of its values. Nearly all entries are
//     far below their limits, and need nothing more.
//  2. Otherwise it makes a dry run on copies of the keys. If that exceeds a limit, no op is executed.
//
// The bound only saves time, and the dry run depends only on the entry and the data. So all replicas decide alike.
// See docs/decisions/0146.

// AppendAtomic appends an op that makes its entry atomic with respect to limits. It must be the last op, and
// AppendLimits must follow. If a limit rejects the entry, the result of this op has the status TooLarge and an error
// in RESP, and all other ops have the result of a failed check. No op of the entry may have key patterns.
func AppendAtomic(dst []byte) []byte { return append(dst, opAtomic, 0) }

// mayBeAtomic is a quick test that is true for every entry with AppendAtomic, and for few others.
func mayBeAtomic(entry []byte) bool {
	return HasLimits(entry) && entry[len(entry)-limitsBytes-2] == opAtomic
}

// MayExceedLimits reports whether a limit can reject a command, depending on the data. encoded is its op.
func (s *Spec) MayExceedLimits(args [][]byte, encoded []byte) bool {
	o := op{code: encoded[0], flags: OpFlags(encoded[1]), spec: s, args: args}
	return o.mayExceedLimits()
}

func (o *op) mayExceedLimits() bool {
	switch {
	case o.code != opCall:
		return o.code == opAppend || o.returnsData()
	case o.spec.Kind == KindRead:
		return o.spec.KeyFlags != "RO" // without the flag "access", it returns only metadata such as a length
	}
	return o.spec.ReturnsData || o.spec.Growth != nil || o.spec.NeedsLimits(o.args)
}

// limitErrors lists the errors with which VegaDB rejects a valid command because of one of its own limits.
var limitErrors = [...]*resp.Error{
	ErrReplyLimit, ErrBufferLimit, ErrGrowthLimit, ErrWorkLimit,
	ErrStringTooLarge, ErrDocumentTooLarge, ErrFilterTooLarge, errKeyTooLarge, errValueTooLarge, errExpands,
}

// LimitError returns the error of the limit that has rejected a command, given its reply in RESP. It returns nil for
// any other reply. It examines the reply because another node may have executed the command.
func (s *Spec) LimitError(args [][]byte, reply []byte) *resp.Error {
	if s.failsInRedis(args) {
		return nil
	}
	return s.limitErrorIn(reply)
}

func (s *Spec) limitErrorIn(reply []byte) *resp.Error {
	if len(reply) > 0 && reply[0] == '*' && s.Growth != nil && !s.ReturnsData {
		reply = reply[bytes.LastIndexByte(reply[:len(reply)-1], '\n')+1:] // BF.MADD ends its array with the error
	}
	return ParseLimitError(reply)
}

func (s *Spec) failsInRedis(args [][]byte) bool { return s.ExceedsRedis != nil && s.ExceedsRedis(args) }

// ParseLimitError returns the error of a limit if that is the whole reply, and otherwise nil.
func ParseLimitError(reply []byte) *resp.Error {
	if len(reply) == 0 || reply[0] != '-' {
		return nil
	}
	_, text, _ := strings.Cut(strings.TrimSpace(string(reply)), " ")
	for _, err := range limitErrors {
		if text == err.Text {
			return err
		}
	}
	return nil
}

// CheckLimits returns the error of the limit that would reject an atomic entry at this index, or nil. The caller
// has called Lock, and the next Apply does not repeat the check.
//
// The entries of a transaction across partitions share the limit on their replies. replied is the size of the replies
// of the earlier entries in bytes, and CheckLimits adds to it unless the replies are far below the limit.
func (a *Applier) CheckLimits(t *store.Table, index uint64, entry []byte, replied *int64) *resp.Error {
	if !mayBeAtomic(entry) || a.checked == &entry[0] {
		return nil
	}
	limits := limitsOf(entry)
	var exceeded *resp.Error
	if a.needsDryRun(t, entry, limits) {
		var bytes int64
		bytes, exceeded = a.measure(t, index, entry)
		*replied += bytes
	}
	if exceeded == nil && *replied > orUnlimited(limits.Reply) {
		exceeded = ErrReplyLimit
	}
	if exceeded == nil {
		a.checked = &entry[0]
	}
	return exceeded
}

// measure returns the size of an entry's replies in a dry run, and the error of the first op that a limit rejects.
func (a *Applier) measure(t *store.Table, index uint64, entry []byte) (bytes int64, exceeded *resp.Error) {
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
	return bytes, exceeded
}

// callSpec returns nil for an op that is not a call.
func (o *op) callSpec() *Spec {
	if o.code == opCall {
		return o.spec
	}
	return nil
}

func orUnlimited(limit int64) int64 { return cmp.Or(limit, math.MaxInt64) }

// needsDryRun reports whether an entry is atomic, and might exceed its limits. The stripes of its keys are locked.
func (a *Applier) needsDryRun(t *store.Table, entry []byte, limits Limits) bool {
	// margin leaves room for the commands that the bound ignores, and for the entries of other partitions.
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
	b.sizes = Sizes{}
	return exceeds && a.op.code == opAtomic
}

// costBound is an upper bound for the cost of the ops of an entry.
type costBound struct {
	sizes Sizes
	added int64 // the most bytes that the ops so far can have added to any one key
	bytes int64 // of replies, scratch memory and growth
	work  int64 // in steps

	collection store.Collection // for elementsOf

	// These fields are for selectedBytes.
	now   int64
	call  Call
	reply resp.Writer
}

// Find implements Data.
func (b *costBound) Find(key []byte, e *store.Entry) (*store.Stripe, uint64, bool) {
	return FindIn(b.sizes.data, key, e, b.now)
}

// selectedBytes returns the part of the stored bytes that a read selects. For HGET, that is far less than the size of
// a large hash. A read in an entry looks up elements by name, so earlier ops can only add to its reply what they store.
func (b *costBound) selectedBytes(o *op, stored int64) int64 {
	const small = 16 << 10
	if stored <= small || o.spec.ShortRead || o.spec.IsLongRead() {
		return stored
	}
	b.call.Limits.Reply = small
	b.reply = resp.Writer{Buf: b.reply.Buf[:0], Proto: 2}
	b.call.Read(o.spec, o.args, &b.reply, b, b.now, 1)
	if b.reply.Buf[0] == '-' {
		return stored
	}
	return int64(len(b.reply.Buf))
}

// add adds the cost of an op. It returns false if there is no useful bound, or if a value might exceed maxValue.
func (b *costBound) add(o *op, maxValue int64) bool {
	const encodingFactor = 16 // a stored JSON value can be this much larger than its text
	spec := o.callSpec()
	args := int64(1)
	movesData := false
	if spec != nil {
		args = int64(len(o.args))
		movesData = spec.Kind == KindWrite && !spec.OneKey()
		b.work += args * openKeySteps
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
	builds := spec != nil && spec.Growth != nil
	if builds {
		b.sizes.spec = spec
		b.sizes.Pending = b.added * args
		least, most := spec.Growth(&b.sizes, o.args)
		b.added += encodingFactor * max(least, most)
	}
	size := stored + b.added
	if movesData {
		b.added = size
	}
	if (builds || o.code == opAppend) && size > maxValue {
		return false
	}

	// Each argument may select the whole value again, as in HMGET h f f f.
	switch visited := args * size; {
	case !mayExceed:
	case spec == nil, spec.Kind == KindRead, !spec.NeedsLimits(o.args):
		b.bytes += visited
		b.work += visited / BytesPerStep
	case spec.Has(Superlinear):
		return false
	default:
		elements := size // each takes at least one byte
		if spec.OneKey() && !builds {
			elements = b.elementsOf(o) + b.added
		}
		b.work += args*elements + visited/BytesPerStep
		if spec.ReturnsData || builds {
			b.bytes += visited + elements*ElementOverhead
		}
	}
	return true
}

// elementsOf returns an upper bound for the number of elements in the keys of an op.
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
