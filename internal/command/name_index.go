package command

import "math/bits"

// maxPackedName is the length of the longest name that fits in two, possibly overlapping, 8-byte
// words.
const maxPackedName = 16

// packedName is a lowercased command name packed into two words. Together with the name's length,
// the words identify the name.
type packedName struct{ head, tail uint64 }

// lowerCase has bit 5 set in every byte, which is the bit that distinguishes ASCII lowercase
// letters from uppercase ones.
const lowerCase = 0x2020202020202020

// packName packs a name of 1 to maxPackedName bytes. It lowercases the name by setting bit 5 of
// every byte. That also changes some non-letters, but never turns them into letters. As a side
// effect, the byte 0x7f matches an underscore and the byte 0x0e matches a dot, which is harmless
// because no client sends them.
func packName(name []byte) packedName {
	switch n := len(name); {
	case n >= 8:
		return packedName{
			le.Uint64(name) | lowerCase, le.Uint64(name[n-8:]) | lowerCase,
		}
	case n >= 4:
		return packedName{
			uint64(le.Uint32(name)) | lowerCase,
			uint64(le.Uint32(name[n-4:])) | lowerCase,
		}
	default:
		// For names of up to three bytes, the first, middle and last bytes cover the entire name.
		return packedName{uint64(name[0])<<16 | uint64(name[n>>1])<<8 | uint64(name[n-1]) | lowerCase, 0}
	}
}

// nameIndex is a hash table that looks up commands by name, case-insensitively and without copying
// the name. It uses linear probing and is at most one eighth full, so nearly every lookup is
// decided by the first bucket. A perfect hash would eliminate probing, but finding one for several
// hundred names takes seconds.
type nameIndex struct {
	shift   uint
	buckets []nameBucket
	long    []*Spec // the few commands whose names exceed maxPackedName
}

// nameBucket is one slot of a nameIndex. n is the length of the name, and value is nil if the slot
// is empty.
type nameBucket struct {
	name  packedName
	n     int
	value *Spec
}

// newNameIndex returns an empty nameIndex with capacity for the given number of names.
func newNameIndex(names int) *nameIndex {
	// Use the smallest power of two that gives at least eight buckets per name.
	sizeBits := bits.Len(uint(max(8*names, 1) - 1))
	return &nameIndex{shift: uint(64 - sizeBits), buckets: make([]nameBucket, 1<<sizeBits)}
}

// add inserts a name, which must be lowercase and not yet present.
func (x *nameIndex) add(name string, value *Spec) {
	if len(name) > maxPackedName {
		x.long = append(x.long, value)
		return
	}
	packed := packName([]byte(name))
	*x.bucket(packed, len(name)) = nameBucket{packed, len(name), value}
}

// bucket returns the bucket that holds a name of n bytes, or the empty bucket in which the name
// would be inserted.
func (x *nameIndex) bucket(name packedName, n int) *nameBucket {
	// This is multiplicative hashing: the constant is 2^64 divided by the golden ratio, and the
	// shift keeps the top bits of the product.
	h := ((name.head ^ bits.RotateLeft64(name.tail, 23)) + uint64(n)) * 0x9e3779b97f4a7c15 >> x.shift
	for {
		p := &x.buckets[h]
		if (p.name == name && p.n == n) || p.value == nil {
			return p
		}
		h = (h + 1) % uint64(len(x.buckets))
	}
}

// find returns the command with the given name, ignoring case, or nil if there is none.
func (x *nameIndex) find(name []byte) *Spec {
	n := len(name)
	// The unsigned comparison also catches the empty name, which packName cannot handle.
	if uint(n-1) >= maxPackedName {
		return findSpec(x.long, name)
	}
	return x.bucket(packName(name), n).value
}
