package command

import (
	"encoding/binary"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// amplifies reports whether a command can add far more data than its request has. Examples: COPY,
// SUNIONSTORE, and SETRANGE with a large offset.
func (s *Spec) amplifies() bool {
	if s.Flags&FlagDenyOOM == 0 || s.Do == nil {
		return false
	}
	switch s.Name {
	case "setrange", "setbit", "bitfield", "restore":
		return true
	case "lmove", "blmove", "rpoplpush", "brpoplpush", "msetnx", "msetex":
		return false
	}
	return !s.OneKey() && s.Parent == nil // such as SUNIONSTORE, which stores a result computed from other keys
}

// Growth is an estimate of the data that an entry will add, in bytes.
type Growth struct {
	Adds bool // see Grows
	// Least is known in advance, for example the size of COPY's source, less that of the value which it
	// replaces. It is 0 for an entry of AppendTime, whose script has measured its own growth.
	Least int64
	// Computed is an upper bound for the results of commands that amplify. The entry's length is a bound for
	// the other commands.
	Computed int64
	// Offered says that the entry takes a value which is already in memory: see AppendTake.
	Offered bool
}

// Estimator estimates the Growth of entries without allocations.
type Estimator struct {
	op   op
	ends map[string]int64 // lengths of the strings that earlier ops of the entry have made much longer
}

// NewEstimator returns an Estimator for entries with these commands.
func NewEstimator(commands *Table) *Estimator { return &Estimator{op: op{commands: commands}} }

// Plain reports whether an entry is certainly a single op that adds no more than its own length. It is
// much faster than Estimate.
func (t *Table) Plain(entry []byte) bool {
	var h header
	ops, err := h.decode(entry)
	if err != nil || h.count != 1 || len(ops) < 2 {
		return false
	}
	if ops[0] != opCall {
		return true
	}
	_, size := binary.Uvarint(ops[2:])
	name, _, ok := cutBytes(ops[2+max(size, 0):])
	if !ok {
		return false
	}
	spec := t.Lookup(name)
	return spec != nil && spec.Variant == nil && !spec.amplifies()
}

// smallPut is the length of a value that is not worth a look at the value which it replaces.
const smallPut = 16 << 10

// Estimate returns the growth of a valid entry that will be applied to t, after other entries that add at
// most pending bytes. No stripe of t may be locked.
func (e *Estimator) Estimate(t *store.Table, entry []byte, pending int64) (g Growth) {
	h, ops, err := decodeHeader(entry)
	o, measured := &e.op, false
	for i := uint32(0); i < h.count && err == nil; i++ {
		if ops, err = o.decode(ops); err != nil {
			break
		}
		g.Adds = g.Adds || o.grows()
		switch {
		case o.code == opTime:
			measured = true
		case o.code == opTake:
			g.Offered = true
		case o.code == opPut && len(o.value) > smallPut:
			g.Least += int64(len(o.value)) - t.ValueBytes(o.key)
		case o.code == opPut, o.code == opAppend:
			g.Least += int64(len(o.value))
		case o.code == opCall && o.spec.amplifies():
			least, most := e.amplified(t, h.valueLimit, pending)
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
	clear(o.args) // they are views into the entry, which may be large
	o.key, o.value, e.ends = nil, nil, nil
	return g
}

func (o *op) argumentBytes() (n int64) {
	for _, arg := range o.args[1:] {
		n += int64(len(arg))
	}
	return n
}

// storeFactor is how much larger a stored result can be than its sources: ZUNIONSTORE of a set adds a
// score to each member, and a second tree.
const storeFactor = 4

// amplified returns the bounds of the growth by a call that amplifies.
func (e *Estimator) amplified(t *store.Table, valueLimit, pending int64) (least, most int64) {
	o, args := &e.op, e.op.args
	switch o.spec.Name {
	case "copy":
		size := t.ValueBytes(args[1])
		return size - t.ValueBytes(args[2]), size + pending
	case "restore":
		size := rdb.ExpandedSize(args[3])
		return size - t.ValueBytes(args[1]), storeFactor * size
	case "setrange", "setbit", "bitfield":
		end := o.stringEnd(valueLimit)
		grown := max(end-max(t.ValueBytes(args[1]), e.ends[string(args[1])]), 0)
		if grown > smallPut {
			if e.ends == nil {
				e.ends = map[string]int64{}
			}
			e.ends[string(args[1])] = end
		}
		return grown, grown
	}
	if len(o.spec.PatternsOf(args)) > 0 { // SORT with GET can store any keys, many times
		most = valueLimit
	}
	keys := o.spec.KeysOf(args)
	for i := range keys.Len() {
		most += storeFactor * t.ValueBytes(keys.At(i))
	}
	return 0, most + pending
}

// stringEnd returns the length that SETRANGE, SETBIT or BITFIELD needs; 0 if the command will fail.
func (o *op) stringEnd(valueLimit int64) (end int64) {
	if o.spec.Name == "bitfield" {
		_, end, _ = parseBitField(o.args[2:], valueLimit)
	} else if at, ok := resp.ParseInt(o.args[2]); ok && at >= 0 && at>>3 < valueLimit {
		end = at>>3 + 1
		if o.spec.Name == "setrange" {
			end = at + int64(len(o.args[3]))
		}
	}
	if end > valueLimit {
		return 0
	}
	return end
}

// grows reports whether an op may add data.
func (o *op) grows() bool {
	switch o.code {
	case opPut, opAppend, opIncr, opStore, opTake:
		return true
	}
	return o.code == opCall && o.spec.Flags&FlagDenyOOM != 0
}
