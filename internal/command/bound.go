package command

import (
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file computes an upper bound on the cost of a log entry without executing it. Two decisions
// must be made before a transaction runs: whether it will exceed a limit (atomic.go), and whether
// its reply can be stored for retries (returned.go). Either takes a dry run, unless the bound shows
// that the entry is far from the limit in question.
//
// By default, a command is assumed to visit and return all of its values once per argument. That is
// useless for LPOP on a long list, so commands can declare a Reach. The bound may differ between
// replicas. It must therefore never be below the true cost, which
// TestBound_IsNeverBelowTheTrueCost checks for all commands. See docs/design/scripts.md.

// Reach describes which part of its values a command can return or count as work.
type Reach uint8

// The count of ReachEnds and ReachAny is 1 unless one of the last two arguments is a larger integer.
const (
	ReachUnknown   Reach = iota
	ReachEnds            // pops count elements from either end of a list or sorted set
	ReachAny             // pops count elements from anywhere in a collection
	ReachFields          // returns the hash fields that its arguments name
	ReachRange           // removes a range, at no more than one step per element, and returns none of it
	ReachFloat           // stores and returns floating-point numbers, which can have thousands of digits
	ReachPath            // parses a path, and may scan all of its values in order to follow it
	ReachWhole           // only reads, and visits and returns each element of its value at most once
	ReachUnbounded       // has no useful bound, even if it needs no limits on its own
)

// Always returns r regardless of the arguments. The method value is used as Spec.Reach.
func (r Reach) Always([][]byte) Reach { return r }

const (
	// boundMargin is a safety factor for the costs that are estimated from the sizes of whole values.
	boundMargin = 4
	// maxBound is the cost above which a bound is abandoned, so that its terms cannot overflow.
	maxBound = 1 << 34
	// wholeValueBytes is the size up to which it is not worth finding out which part of a value is used.
	wholeValueBytes = 16 << 10
	// statusBytes bounds a reply that contains no data, such as an error, excluding quoted arguments.
	statusBytes = 256
	// floatBytes bounds the text of the numbers that a command with ReachFloat returns.
	floatBytes = 16 << 10
	// A command with ReachPath needs up to pathBytes of scratch memory, plus pathExpansion times the
	// size of its arguments.
	pathBytes, pathExpansion = 16 << 10, 64
)

// Bound returns limits that a valid entry is certain not to exceed if it is applied to t. The total
// size of its results does not exceed bound.Reply either. If ok is false, no useful bound is known.
// The stripes of the entry's keys must be locked.
//
// Without FixCostBounds, the result covers only the ops that can be rejected by a limit.
func (a *Applier) Bound(t *store.Table, entry []byte) (bound Limits, ok bool) {
	h, ops, _ := decodeHeader(entry)
	b := &a.bound
	b.sizes = Sizes{MaxValue: MaxValueBytes, data: t, locked: true}
	b.now = h.timestamp
	b.costs = costs{usesReach: FixCostBounds.In(h.version), added: int64(len(entry))}
	b.addEstimate(int64(h.count)*ElementOverhead, 0)
	if b.usesReach {
		b.reply += int64(len(entry)) + int64(h.count)*statusBytes // an error may quote an argument
	}
	ok = true
	_ = a.op.check(h, ops, func(o *op) {
		ok = ok && b.add(o, h.valueLimit) && max(b.reply, b.memory, b.work, b.added) <= maxBound
	})
	// Don't retain a reference to the table.
	b.sizes = Sizes{}
	return Limits{Reply: b.reply, Scratch: b.memory, Growth: b.memory, Work: b.work}, ok
}

// within reports whether a result of Bound fits within limits.
func (l Limits) within(limits Limits) bool {
	return l.Reply <= orUnlimited(limits.Reply) && l.Scratch <= orUnlimited(limits.Scratch) &&
		l.Growth <= orUnlimited(limits.Growth) && l.Work <= orUnlimited(limits.Work)
}

// costs holds upper bounds for the ops of an entry that have been examined so far.
type costs struct {
	usesReach bool // whether FixCostBounds applies

	reply  int64 // in bytes
	memory int64 // scratch memory and growth, in bytes
	work   int64 // in steps
	added  int64 // bytes that the ops have added to any one key

	// removed is the number of elements that the ops have removed from any one key, or moved within
	// it. A later pop can reach that much deeper into the stored collection. It is meaningless if
	// removedAny is set, which means that an op may have removed any number.
	removed    int64
	removedAny bool
	examined   int64 // number of elements that endBytes has visited
}

// costBound accumulates an upper bound on the cost of an entry's ops.
type costBound struct {
	costs
	sizes      Sizes
	collection store.Collection

	// The remaining fields are used by selectedBytes.
	now    int64
	call   Call
	writer resp.Writer
}

// addEstimate adds bytes to both the reply and the memory, and steps to the work, with boundMargin.
func (b *costBound) addEstimate(bytes, steps int64) {
	b.reply += boundMargin * bytes
	b.memory += boundMargin * bytes
	b.work += boundMargin * steps
}

// add adds an op's cost to the bound. It returns false if the cost cannot be usefully bounded, or
// if a value might grow beyond maxValue.
func (b *costBound) add(o *op, maxValue int64) bool {
	spec := o.callSpec()
	if spec != nil {
		b.addEstimate(0, int64(len(o.args))*openKeySteps)
	}
	if !b.usesReach || spec == nil {
		// These ops bring in values that the entry does not contain.
		importsData := b.usesReach && (o.code == opTake || o.code == opSwap)
		return !importsData && b.addWholeValues(o, maxValue, o.mayExceedLimits())
	}
	numArgs := int64(len(o.args))
	b.reply += numArgs * ElementOverhead // as in HEXPIRE, each argument may have a result
	if !spec.OneKey() {
		b.memory += numArgs * openKeyBytes
	}
	reach := ReachUnknown
	if spec.Reach != nil {
		reach = spec.Reach(o.args)
	}
	switch reach {
	case ReachEnds, ReachAny:
		b.addPop(o, reach)
	case ReachFields:
		bytes := b.fieldBytes(o) + numArgs*b.added
		b.reply += bytes
		b.work += bytes / BytesPerStep
	case ReachRange:
		b.work += b.elementsOf(o) + b.added
		b.removedAny = true
	case ReachWhole:
		// The overhead is doubled to allow for a hash field's value, or the text of a score.
		elements := b.elementsOf(o) + b.added
		bytes := b.sizes.ValueBytes(o.args[1]) + b.added + elements*2*ElementOverhead
		b.addEstimate(bytes, elements+bytes/BytesPerStep)
	case ReachFloat:
		b.reply += floatBytes
		b.work += floatBytes / BytesPerStep
		b.added += floatBytes
	case ReachUnbounded:
		return false
	case ReachPath:
		b.memory += pathBytes + pathExpansion*o.argumentBytes()
		return !spec.IsLongRead() && b.addWholeValues(o, maxValue, true)
	default:
		if spec.IsLongRead() || len(spec.PatternsOf(o.args)) > 0 {
			return false
		}
		// A write that needs no limits affects only the elements that it names.
		b.removed += numArgs
		b.removedAny = b.removedAny || (spec.Kind == KindWrite && spec.NeedsLimits(o.args))
		return b.addWholeValues(o, maxValue, o.mayExceedLimits())
	}
	return true
}

// addPop adds the cost of an op with ReachEnds or ReachAny. Every element that it returns has either
// been added by an earlier op or is stored in one of its keys now.
func (b *costBound) addPop(o *op, reach Reach) {
	count := int64(1)
	for _, arg := range o.args[len(o.args)-2:] {
		if n, ok := resp.ParseInt(arg); ok && o.spec.NeedsLimits(o.args) {
			count = max(count, min(n, maxBound))
		}
	}
	count = min(count, b.elementsOf(o)+b.added)
	b.removed += count
	var stored int64
	o.eachKey(func(key []byte) {
		b.sizes.Visit(key, func(e *store.Entry) {
			if reach == ReachEnds {
				stored += b.endBytes(e)
			} else {
				stored += e.Bytes()
			}
		})
	})
	// The overhead is doubled to allow for the text of a score.
	bytes := stored + b.added + count*2*ElementOverhead
	b.reply += bytes
	b.work += count + bytes/BytesPerStep
	if !o.spec.OneKey() {
		// The op may move the elements to a key where a later op finds them.
		b.memory += bytes
		b.added += stored
	}
}

// endBytes returns an upper bound on the size of the elements that the pops so far can have taken
// from either end of a value.
func (b *costBound) endBytes(e *store.Entry) (bytes int64) {
	// Each pop examines the elements of the earlier pops again. Keep the total effort linear.
	const freeElements, elementsPerRemoval = 4096, 8
	affordable := b.examined+2*b.removed <= freeElements+elementsPerRemoval*b.removed
	isOrdered := e.Kind == store.KindList || e.Kind == store.KindSorted
	if b.removedAny || !affordable || !isOrdered || !e.Large() || e.Bytes() <= wholeValueBytes {
		return e.Bytes()
	}
	c := &b.collection
	c.View(e)
	if 2*b.removed >= int64(c.Len()) {
		return e.Bytes()
	}
	b.examined += 2 * b.removed
	for _, first := range [...]int{0, c.Len() - int(b.removed)} {
		for i := range int(b.removed) {
			element := c.At(first + i)
			bytes += int64(len(element.Key) + len(element.Value))
		}
	}
	return bytes
}

// fieldBytes returns the total size of the stored hash fields that an op's arguments name.
func (b *costBound) fieldBytes(o *op) (bytes int64) {
	b.sizes.Visit(o.args[1], func(e *store.Entry) {
		if e.Kind != store.KindHash {
			return
		}
		b.collection.View(e)
		for _, name := range o.args[2:] {
			field, _ := b.collection.Get(name)
			bytes += int64(len(field.Value))
		}
	})
	return bytes
}

// addWholeValues is like add, for an op that may use any part of its values. If mayExceed is false,
// the op's own cost is negligible.
func (b *costBound) addWholeValues(o *op, maxValue int64, mayExceed bool) bool {
	const encodingFactor = 16 // a stored JSON value can be this many times larger than its text
	spec := o.callSpec()
	numArgs := int64(1)
	movesData := false
	if spec != nil {
		numArgs = int64(len(o.args))
		movesData = spec.Kind == KindWrite && !spec.OneKey()
	}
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
		b.added += encodingFactor * min(max(minGrowth, maxGrowth), maxBound)
	}
	size := stored + b.added
	// A multi-key write may move all of this data into one key, where a later op could read it.
	if movesData {
		b.added = size
	}
	if movesData && b.usesReach {
		b.addEstimate(0, size/BytesPerStep) // as in RENAMENX, the data may be copied
	}
	if ((grows || o.code == opAppend) && size > maxValue) || (mayExceed && size > maxBound*BytesPerStep/numArgs) {
		return false
	}

	// Each argument may select the whole value again, as in HMGET h f f f.
	switch visited := numArgs * size; {
	case !mayExceed:
	case spec == nil, spec.Kind == KindRead, !spec.NeedsLimits(o.args):
		b.addEstimate(visited, visited/BytesPerStep)
	case spec.Has(Superlinear):
		return false
	default:
		elements := size // every element occupies at least one byte
		if spec.OneKey() && !grows {
			elements = b.elementsOf(o) + b.added
		}
		b.addEstimate(0, numArgs*elements+visited/BytesPerStep)
		if spec.ReturnsData || grows {
			b.addEstimate(visited+elements*ElementOverhead, 0)
		}
	}
	return true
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
	if stored <= wholeValueBytes || o.spec.ShortRead || o.spec.IsLongRead() {
		return stored
	}
	b.call.Limits.Reply = wholeValueBytes
	b.writer = resp.Writer{Buf: b.writer.Buf[:0], Proto: 2}
	b.call.Read(o.spec, o.args, &b.writer, b, b.now, 1)
	// A RESP error starts with '-'. It may mean that the reply exceeded the small limit.
	if b.writer.Buf[0] == '-' {
		return stored
	}
	return int64(len(b.writer.Buf))
}

// elementsOf returns an upper bound on the number of elements stored in an op's keys.
func (b *costBound) elementsOf(o *op) (n int64) {
	count := func(e *store.Entry) {
		isCollection := e.Kind == store.KindList || e.Kind == store.KindSet || e.Kind == store.KindHash ||
			e.Kind == store.KindSorted
		// A stream also has groups and pending entries, but trimming does not visit them.
		if isCollection || (e.Kind == store.KindStream && b.usesReach && o.spec.Reach != nil) {
			b.collection.View(e)
			n += int64(b.collection.Len())
		} else {
			n += e.Bytes()
		}
	}
	o.eachKey(func(key []byte) { b.sizes.Visit(key, count) })
	return n
}
