package command

import (
	"encoding/binary"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file estimates how much memory a log entry will add before it is applied, so that a write
// can be checked against the memory limit in advance. An entry consists of ops, each of which is
// either a primitive write, such as a put, or a call to a Redis command.
//
// Most writes add no more than their own length, and Estimator.Plain recognizes them cheaply.
// Others add far more: SETRANGE k 100000000 x is a few bytes long, but creates a 100 MB string.
// Such a command defines a Spec.Growth function, which computes lower and upper bounds from its
// arguments and the sizes of the stored values. Estimator.Estimate sums those bounds over the
// entry.

// Growth is an estimate of how much data an entry will add. Sizes are in bytes.
type Growth struct {
	Adds bool // whether any op may add data; see Table.Grows
	// Least is the growth that is known in advance. For COPY, for example, it is the size of the
	// source minus the size of the value being replaced. It is 0 for an entry that commits a script
	// (recognized by its time op), because the script has already measured its own growth.
	Least int64
	// Computed is an upper bound on the data added by commands that define Spec.Growth. For all
	// other commands, the length of the entry serves as the bound.
	Computed int64
	// Offered indicates that the entry stores a value that is already in memory, such as a large
	// collection that RENAME moves from another partition; see AppendTake.
	Offered bool
	// Overdraft is the highest Overdraft of any of the entry's ops.
	Overdraft Overdraft
}

// Overdraft classifies writes that are exempt from the memory limit, as they are in Redis, even
// though they can add data. Such writes must still fit within the process's memory budget. As
// memory runs out, writes with a higher value are rejected first.
type Overdraft uint8

const (
	// NoOverdraft is for writes that add no data, such as DEL and XACK.
	NoOverdraft Overdraft = iota
	// RecoveryOverdraft is for writes that add little data and that clients need in order to free
	// memory. For example, a consumer must claim pending entries with XAUTOCLAIM before it
	// acknowledges them.
	RecoveryOverdraft
	// OrdinaryOverdraft is for all other exempt writes, such as an XREADGROUP that reads new
	// entries.
	OrdinaryOverdraft
)

// Always returns o regardless of the arguments. The method value is used as Spec.Overdraft.
func (o Overdraft) Always([][]byte) Overdraft { return o }

// Estimator estimates the Growth of entries without allocating.
type Estimator struct {
	// Overdrawn makes Estimate look up keys in order to compute Growth.Overdraft accurately. If it
	// is false, the result may be too low.
	Overdrawn bool
	// Compresses indicates that the tables compress their values. In that case even a short APPEND
	// can add a lot of memory, by causing a value to be decompressed.
	Compresses bool

	op    op
	sizes Sizes
}

// NewEstimator returns an Estimator that looks up the commands in entries in the given table.
func NewEstimator(commands *Table) *Estimator { return &Estimator{op: op{commands: commands}} }

// Plain reports whether a valid entry is known to be a single op that adds no more data than its
// own length. It is a fast path that lets nearly every write skip the much slower Estimate.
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
	// Skip the op's head and its argument count to reach the command name.
	args := ops[min(argsOffset(OpFlags(ops[1])), len(ops)):]
	_, size := binary.Uvarint(args)
	name, _, ok := CutBytes(args[max(size, 0):])
	spec := e.op.commands.Lookup(name)
	return ok && spec != nil && spec.Variant == nil && spec.IsPlain(opCall, e.Compresses)
}

// IsPlain reports whether the command's op, which begins with the given byte, adds no more data than
// its own length. If the node compresses values, that excludes the ops that may decompress one.
func (s *Spec) IsPlain(code byte, compresses bool) bool {
	mayDecompress := code == opAppend || (code == opCall && !s.OneKey())
	return s.Growth == nil && !(compresses && mayDecompress)
}

// smallPut is the largest value size for which it is not worth looking up the size of the value
// being replaced.
const smallPut = 16 << 10

// Estimate returns the growth that a valid entry will cause when it is applied to t. pending is an
// upper bound on the bytes added by the entries that will be applied before it. The caller must not
// hold any of t's stripe locks.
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
		if e.Compresses {
			e.sizes.recordOp(o)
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
			minGrowth, maxGrowth := o.spec.Growth(&e.sizes, o.args)
			g.Least += minGrowth
			g.Computed += maxGrowth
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
	g.Computed += e.sizes.expansion
	if e.sizes.edits {
		// A script that ran on another node has not accounted for decompression on this one.
		g.Least += e.sizes.expansion
		// Keep Computed above zero so that the bounds of earlier entries are considered, because
		// one of them may move a compressed string to this key.
		g.Computed++
	}
	clear(o.args) // don't retain the entry, which may be large
	o.key = nil
	o.value = nil
	e.sizes = Sizes{}
	return g
}

// overdraft returns the Overdraft of the current op. now is the entry's timestamp.
func (e *Estimator) overdraft(now int64) (overdraft Overdraft) {
	switch o := &e.op; {
	case o.code == opCall && o.spec.Overdraft != nil:
		return o.spec.Overdraft(o.args)
	case o.code == opExpire && o.expireAt > now && e.Overdrawn:
		e.sizes.Visit(o.key, func(old *store.Entry) {
			if old.ExpireAt == 0 { // an entry grows only when it is first given an expiry
				overdraft = OrdinaryOverdraft
			}
		})
	}
	return overdraft
}

// argumentBytes returns the total size of a call op's arguments, excluding the command name.
func (o *op) argumentBytes() (n int64) {
	for _, arg := range o.args[1:] {
		n += int64(len(arg))
	}
	return n
}

// StoreFactor is the maximum ratio between the size of a stored result and the size of its sources.
// For example, ZUNIONSTORE on a set adds a score to every member and builds a second tree.
const StoreFactor = 4

// Sizes gives Spec.Growth functions access to the sizes of the stored values. All sizes are in
// bytes.
type Sizes struct {
	MaxValue int64 // see Call.MaxValue
	Pending  int64 // upper bound on the bytes added by earlier entries that are not yet applied

	data       *store.Table
	locked     bool // whether the caller already holds the stripe locks
	spec       *Spec
	entry      store.Entry
	newLengths map[string]int64 // new lengths of blobs that the entry's earlier ops greatly extended

	compresses bool            // see Estimator.Compresses
	edits      bool            // whether any op edits a string in place
	expansion  int64           // bytes added by decompressing the strings that the ops may edit
	expanded   map[string]bool // keys already counted in expansion
}

// recordOp accounts for the compressed strings that an op without Spec.Growth may cause to be
// decompressed.
func (s *Sizes) recordOp(o *op) {
	switch {
	case o.code == opAppend:
		s.recordEdit(o.key)
	case o.code == opCall && o.spec.Kind == KindWrite && !o.spec.OneKey():
		o.eachKey(s.countExpansion) // after RENAME, a later op may edit the string under its new name
	}
}

// recordEdit accounts for an op that edits the string at key, which leaves the string uncompressed.
func (s *Sizes) recordEdit(key []byte) {
	s.edits = true
	s.countExpansion(key)
}

// countExpansion adds the memory that decompressing the string at key would take to s.expansion.
// Each key is counted only once.
func (s *Sizes) countExpansion(key []byte) {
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

// StoredBytes returns the memory occupied by the value at key, or 0 if the key does not exist.
func (s *Sizes) StoredBytes(key []byte) (bytes int64) {
	s.Visit(key, func(e *store.Entry) { bytes = e.StoredBytes() })
	return bytes
}

// ValueBytes returns the uncompressed size of the value at key, or 0 if the key does not exist.
func (s *Sizes) ValueBytes(key []byte) (bytes int64) {
	s.Visit(key, func(e *store.Entry) { bytes = e.Bytes() })
	return bytes
}

// Visit calls f with the table entry for key, if there is one. f must return quickly, because the
// key's stripe is locked while it runs.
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

// Extend computes Spec.Growth for a command that extends the blob at key to the given length. The
// growth is known exactly, so both results are equal. A length above MaxValue causes no growth,
// because the command will fail.
func (s *Sizes) Extend(key []byte, length int64) (minGrowth, maxGrowth int64) {
	if length > s.MaxValue {
		return 0, 0
	}
	if s.compresses {
		s.recordEdit(key)
	}
	grown := max(length-max(s.ValueBytes(key), s.newLengths[string(key)]), 0)
	if grown > smallPut {
		if s.newLengths == nil {
			s.newLengths = map[string]int64{}
		}
		s.newLengths[string(key)] = length
	}
	return grown, grown
}

// GrowthOfResult implements Spec.Growth for commands that store a result computed from other keys,
// such as SUNIONSTORE.
func GrowthOfResult(s *Sizes, args [][]byte) (minGrowth, maxGrowth int64) {
	if len(s.spec.PatternsOf(args)) > 0 { // SORT with GET can store any key's value many times over
		maxGrowth = s.MaxValue
	}
	for key := range s.spec.KeysOf(args).All {
		maxGrowth += StoreFactor * s.ValueBytes(key)
	}
	return 0, maxGrowth + s.Pending
}

// grows reports whether an op may add data.
func (o *op) grows() bool {
	switch o.code {
	case opPut, opAppend, opIncr, opStore, opTake:
		return true
	}
	return o.code == opCall && o.spec.Flags&FlagDenyOOM != 0
}
