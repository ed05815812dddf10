package command

import "bytes"

// Split instructs a partition to transfer the upper part of its range of hash slots, starting at
// slot At, to a new partition. For example, Split{At: 8192, Into: 1} leaves a partition that owns
// slots 0–16383 with slots 0–8191, and moves the rest to partition 1.
//
// A split is written to the partition's Raft log as an op (an operation in a log entry), so that
// all replicas start it at the same point in the sequence of writes. Package replica describes how
// splits work.
type Split struct {
	At   uint16
	Into int // number of the new partition
}

// AppendSplit appends an op that starts a split. After the op's code and an empty flags byte comes
// a 64-bit number, with At in the lower 16 bits and Into above them. The op itself changes no keys,
// and must be the only op in its entry.
func AppendSplit(dst []byte, s Split) []byte {
	return appendNumber(append(dst, opSplit, 0), int64(s.Into)<<16|int64(s.At))
}

// SplitOf returns the split that an entry starts, and reports whether there is one.
func SplitOf(entry []byte) (s Split, ok bool) {
	if len(entry) <= HeaderBytes || entry[HeaderBytes] != opSplit {
		return Split{}, false // the common case, kept small enough to inline
	}
	return decodeSplit(entry)
}

func decodeSplit(entry []byte) (s Split, ok bool) {
	var o op
	ok = o.decodeSole(entry, opSplit)
	return Split{At: uint16(o.delta), Into: int(o.delta >> 16)}, ok
}

// Uses reports whether an entry uses any key for which match returns true, such as a key in the
// slots that a split moves. SWAPDB counts as using every key. The entry must be valid.
//
// For a command that accesses keys through a pattern, match is called with the part of the pattern
// before the first asterisk, which contains the hash tag and therefore determines the slot. For
// SORT with BY {u}:weight:*, that is "{u}:weight:".
func (a *Applier) Uses(entry []byte, match func(key []byte) bool) (uses bool) {
	h, ops, _ := decodeHeader(entry) // an invalid header yields no ops
	visit := func(key []byte) { uses = uses || match(key) }
	_ = a.op.check(h, ops, func(o *op) {
		if o.code == opWatch && o.flags&watchPrefix != 0 {
			// The op subscribes to changes under a key prefix. A prefix belongs to no slot, since
			// any partition can hold matching keys.
			return
		}
		uses = uses || o.code == opSwap
		o.eachKey(visit)
		if o.code == opCall {
			for _, pattern := range o.spec.PatternsOf(o.args) {
				before, _, _ := bytes.Cut(pattern, []byte("*"))
				visit(before)
			}
		}
	})
	return uses
}
