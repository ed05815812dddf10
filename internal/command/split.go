package command

import "bytes"

// Split is the order to a partition to give the slots from At on to a new partition. Package
// replica describes it.
type Split struct {
	At   uint16
	Into int // number of the new partition
}

// AppendSplit appends an op that changes no key. It must be the only op of its entry.
func AppendSplit(dst []byte, s Split) []byte {
	return appendNumber(append(dst, opSplit, 0), int64(s.Into)<<16|int64(s.At))
}

// SplitOf returns the split that an entry orders.
func SplitOf(entry []byte) (s Split, ok bool) {
	if len(entry) <= HeaderBytes || entry[HeaderBytes] != opSplit {
		return Split{}, false // nearly all entries; this much can be inlined
	}
	return decodeSplit(entry)
}

func decodeSplit(entry []byte) (s Split, ok bool) {
	var o op
	ok = o.decodeSole(entry, opSplit)
	return Split{At: uint16(o.delta), Into: int(o.delta >> 16)}, ok
}

// Uses reports whether an entry uses a key for which is returns true, or could find one by a
// pattern. Then it calls is with the part of the pattern before the first star, which has the hash
// tag. SWAPDB uses all keys. The entry must be valid.
func (a *Applier) Uses(entry []byte, is func(key []byte) bool) (uses bool) {
	h, ops, _ := decodeHeader(entry) // an invalid one has no ops
	try := func(key []byte) { uses = uses || is(key) }
	_ = a.op.check(h, ops, func(o *op) {
		if o.code == opWatch && o.flags&watchPrefix != 0 {
			return // a prefix has no slot: every partition can have such keys
		}
		uses = uses || o.code == opSwap
		o.eachKey(try)
		if o.code == opCall {
			for _, pattern := range o.spec.PatternsOf(o.args) {
				before, _, _ := bytes.Cut(pattern, []byte("*"))
				try(before)
			}
		}
	})
	return uses
}
