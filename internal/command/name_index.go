package command

import "math/bits"

// maxName is the length of the longest name that fits into two overlapping 8-byte words.
const maxName = 16

// packedName is a lower-case name of letters in two words. Together with the length they determine the
// name.
type packedName struct{ head, tail uint64 }

const lowerCase = 0x2020202020202020

// packName packs a name of 1 to maxName bytes. Setting bit 5 of each byte makes letters lower case; it
// also changes other bytes, but no other byte becomes a letter. So DEL stands for an underscore,
// and byte 14 for a dot. No client sends them.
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
		// The first, middle and last byte are all bytes of such a short name.
		return packedName{uint64(name[0])<<16 | uint64(name[n>>1])<<8 | uint64(name[n-1]) | lowerCase, 0}
	}
}

// nameIndex finds a command by its name, in upper or lower case, without a copy of the name.
// It is a hash table. At most an eighth of it is used, so nearly
// every name is at its place, or is not there at all. A perfect hash would need no comparison with
// the next place, but finding one takes seconds for some hundred names.
type nameIndex struct {
	shift  uint
	places []namePlace
	long   []*Spec // the few with names of more than maxName letters
}

type namePlace struct {
	name  packedName
	n     int
	value *Spec
}

// newNameIndex returns an empty nameIndex with room for a number of names.
func newNameIndex(names int) *nameIndex {
	sizeBits := bits.Len(uint(max(8*names, 1) - 1))
	return &nameIndex{shift: uint(64 - sizeBits), places: make([]namePlace, 1<<sizeBits)}
}

// add adds a new name in lower case.
func (x *nameIndex) add(name string, value *Spec) {
	if len(name) > maxName {
		x.long = append(x.long, value)
		return
	}
	packed := packName([]byte(name))
	*x.place(packed, len(name)) = namePlace{packed, len(name), value}
}

// place returns the place of a name, or the free place where it belongs.
func (x *nameIndex) place(name packedName, n int) *namePlace {
	h := ((name.head ^ bits.RotateLeft64(name.tail, 23)) + uint64(n)) * 0x9e3779b97f4a7c15 >> x.shift
	for {
		p := &x.places[h]
		if (p.name == name && p.n == n) || p.value == nil {
			return p
		}
		h = (h + 1) % uint64(len(x.places))
	}
}

// find returns the value of a name in upper or lower case; nil: none.
func (x *nameIndex) find(name []byte) *Spec {
	n := len(name)
	if uint(n-1) >= maxName {
		return findSpec(x.long, name)
	}
	return x.place(packName(name), n).value
}
