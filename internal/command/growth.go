package command

import (
	"bytes"
	"encoding/binary"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Growth is an estimate of the data that an entry will add, in bytes.
type Growth struct {
	Adds bool // see Grows
	// Least is known in advance, for example the size of COPY's source, less that of the value which it
	// replaces. It is 0 for an entry of AppendTime, whose script has measured its own growth.
	Least int64
	// Computed is an upper bound for the results of commands with Spec.Growth. The entry's length
	// is a bound for the other commands.
	Computed int64
	// Offered means that the entry takes a value which is already in memory: see AppendTake.
	Offered bool
	// Overdraft is the highest value among the entry's ops.
	Overdraft Overdraft
}

// Overdraft classifies the writes that can add data although the memory limit does not apply to them, as in Redis.
// They still have to fit into the memory budget of the process. A higher value is rejected earlier.
type Overdraft uint8

const (
	// NoOverdraft is for a write that adds nothing, such as DEL or XACK.
	NoOverdraft Overdraft = iota
	// RecoveryOverdraft is for a write that adds little, and that clients need in order to free memory. For example,
	// a consumer claims pending entries with XAUTOCLAIM before it acknowledges them.
	RecoveryOverdraft
	// OrdinaryOverdraft is for the others, such as an XREADGROUP of new entries.
	OrdinaryOverdraft
)

// Always is a Spec.Overdraft that does not depend on the arguments.
func (o Overdraft) Always([][]byte) Overdraft { return o }

// Estimator estimates the Growth of entries without allocations.
type Estimator struct {
	// Overdrawn makes Estimate look up keys to compute Growth.Overdraft. Without it, the value may be too low.
	Overdrawn bool
	// Compresses says that the tables compress their values, so that even a short APPEND can expand one.
	Compresses bool

	op        op
	sizes     Sizes
	lastPlain []byte // the name of the last command that Plain has accepted
}

// NewEstimator returns an Estimator for entries with these commands.
func NewEstimator(commands *Table) *Estimator { return &Estimator{op: op{commands: commands}} }

// Plain reports whether a valid entry is certainly a single op that adds no more than its own length. It is
// much faster than Estimate, because nearly every write passes it.
func (e *Estimator) Plain(entry []byte) bool {
	start := HeaderBytes
	if hasFlag(entry, entryHasSession) {
		start += sessionBytes
	}
	if len(entry) < start+2 || IsShared(entry) || Count(entry) != 1 {
		return false
	}
	ops := entry[start:]
	if ops[0] != opCall {
		return ops[0] != opAppend || !e.Compresses
	}
	_, size := binary.Uvarint(ops[2:])
	name, _, ok := CutBytes(ops[2+max(size, 0):])
	if !ok || bytes.Equal(name, e.lastPlain) {
		return ok
	}
	spec := e.op.commands.Lookup(name)
	if spec == nil || spec.Variant != nil || spec.Growth != nil {
		return false
	}
	e.lastPlain = append(e.lastPlain[:0], name...)
	return true
}

// smallPut is the length of a value that is not worth a look at the value which it replaces.
const smallPut = 16 << 10

// Estimate returns the growth of a valid entry that will be applied to t, after other entries that add at
// most pending bytes. No stripe of t may be locked.
func (e *Estimator) Estimate(t *store.Table, entry []byte, pending int64) (g Growth) {
	h, ops, err := decodeHeader(entry)
	o := &e.op
	measured := false
	e.sizes = Sizes{MaxValue: h.valueLimit, Pending: pending, data: t, compresses: e.Compresses}
	for i := uint32(0); i < h.count && err == nil; i++ {
		if ops, err = o.decode(ops); err != nil {
			break
		}
		g.Adds = g.Adds || o.grows()
		g.Overdraft = max(g.Overdraft, e.overdraft(h.timestamp))
		if o.code == opAppend && e.Compresses {
			e.sizes.noteEdit(o.key)
		}
		switch {
		case o.code == opTime:
			measured = true
		case o.code == opTake:
			g.Offered = true
		case o.code == opPut && len(o.value) > smallPut:
			g.Least += int64(len(o.value)) - t.ValueBytes(o.key)
		case o.code == opPut, o.code == opAppend:
			g.Least += int64(len(o.value))
		case o.code == opCall && o.spec.Growth != nil:
			e.sizes.spec = o.spec
			least, most := o.spec.Growth(&e.sizes, o.args)
			g.Least += least
			g.Computed += most
		case o.code == opCall && o.grows():
			g.Least += o.argumentBytes()
		}
	}
	if budget := limitsOf(entry).Growth; budget > 0 {
		g.Computed = min(g.Computed, budget)
	}
	if measured {
		g.Least = 0
	}
	g.Least += e.sizes.expansion // a script that ran on another node has not measured that
	g.Computed += e.sizes.expansion
	clear(o.args) // they are views into the entry, which may be large
	o.key = nil
	o.value = nil
	e.sizes = Sizes{}
	return g
}

// overdraft classifies the current op of an entry with the timestamp now.
func (e *Estimator) overdraft(now int64) (overdraft Overdraft) {
	switch o := &e.op; {
	case o.code == opCall && o.spec.Overdraft != nil:
		return o.spec.Overdraft(o.args)
	case o.code == opExpire && o.expireAt > now && e.Overdrawn:
		e.sizes.Visit(o.key, func(old *store.Entry) {
			if old.ExpireAt == 0 { // only the first expiry time enlarges an entry
				overdraft = OrdinaryOverdraft
			}
		})
	}
	return overdraft
}

func (o *op) argumentBytes() (n int64) {
	for _, arg := range o.args[1:] {
		n += int64(len(arg))
	}
	return n
}

// StoreFactor is how much larger a stored result can be than its sources: ZUNIONSTORE of a set adds a
// score to each member, and a second tree.
const StoreFactor = 4

// Sizes is what Spec.Growth can know about the data. All numbers are bytes.
type Sizes struct {
	MaxValue int64 // see Call.MaxValue
	Pending  int64 // what earlier entries that are not applied yet add at most

	data   *store.Table
	locked bool // the caller holds the locks of the stripes
	spec   *Spec
	entry  store.Entry
	ends   map[string]int64 // lengths of the blobs that earlier ops of the entry have made much longer

	compresses bool            // see Estimator.Compresses
	expansion  int64           // the bytes that decompressing the edited strings adds
	expanded   map[string]bool // their keys
}

// noteEdit records that an op edits the string at key, which leaves it without compression.
func (s *Sizes) noteEdit(key []byte) {
	s.Visit(key, func(e *store.Entry) {
		saved := e.Bytes() - e.StoredBytes()
		if saved == 0 || e.Kind != KindString || s.expanded[string(key)] {
			return
		}
		if s.expanded == nil {
			s.expanded = map[string]bool{}
		}
		s.expanded[string(key)] = true
		s.expansion += saved
	})
}

// StoredBytes returns the memory of the value at key; 0 if it is absent.
func (s *Sizes) StoredBytes(key []byte) (bytes int64) {
	s.Visit(key, func(e *store.Entry) { bytes = e.StoredBytes() })
	return bytes
}

// ValueBytes returns the current size of the value at key without compression; 0 if it is absent.
func (s *Sizes) ValueBytes(key []byte) (bytes int64) {
	s.Visit(key, func(e *store.Entry) { bytes = e.Bytes() })
	return bytes
}

// Visit calls f with the entry of key, if there is one. f must be short: a stripe is locked.
func (s *Sizes) Visit(key []byte, f func(e *store.Entry)) {
	h := s.data.Hash(key)
	stripe := s.data.Stripe(h)
	if !s.locked {
		stripe.Lock()
		defer stripe.Unlock()
	}
	if stripe.Find(h, key, &s.entry) {
		f(&s.entry)
	}
}

// Extend is Spec.Growth for a blob at key that needs this length. The growth is exact, so both results are equal. A
// length above MaxValue adds nothing, because the command will fail.
func (s *Sizes) Extend(key []byte, length int64) (least, most int64) {
	if length > s.MaxValue {
		return 0, 0
	}
	if s.compresses {
		s.noteEdit(key)
	}
	grown := max(length-max(s.ValueBytes(key), s.ends[string(key)]), 0)
	if grown > smallPut {
		if s.ends == nil {
			s.ends = map[string]int64{}
		}
		s.ends[string(key)] = length
	}
	return grown, grown
}

// GrowthOfResult is Spec.Growth for a command that stores what it computes from other keys, such as
// SUNIONSTORE.
func GrowthOfResult(s *Sizes, args [][]byte) (least, most int64) {
	if len(s.spec.PatternsOf(args)) > 0 { // SORT with GET can store any keys, many times
		most = s.MaxValue
	}
	for key := range s.spec.KeysOf(args).All {
		most += StoreFactor * s.ValueBytes(key)
	}
	return 0, most + s.Pending
}

// grows reports whether an op may add data.
func (o *op) grows() bool {
	switch o.code {
	case opPut, opAppend, opIncr, opStore, opTake:
		return true
	}
	return o.code == opCall && o.spec.Flags&FlagDenyOOM != 0
}
