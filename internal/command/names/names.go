package names

import (
	"encoding/binary"
	"math/bits"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// maxName is the length of the longest name that fits into two overlapping 8-byte words.
const maxName = 16

// packedName is a lower-case name of letters in two words. Together with the length they determine the
// name.
type packedName struct{ head, tail uint64 }

const lowerCase = 0x2020202020202020

// pack packs a name of 1 to maxName bytes. Setting bit 5 of each byte makes letters lower case; it
// also changes other bytes, but no other byte becomes a letter. So DEL stands for an underscore,
// and byte 14 for a dot. No client sends them.
func pack(name []byte) packedName {
	switch n := len(name); {
	case n >= 8:
		return packedName{
			binary.LittleEndian.Uint64(name) | lowerCase, binary.LittleEndian.Uint64(name[n-8:]) | lowerCase,
		}
	case n >= 4:
		return packedName{
			uint64(binary.LittleEndian.Uint32(name)) | lowerCase,
			uint64(binary.LittleEndian.Uint32(name[n-4:])) | lowerCase,
		}
	default:
		// The first, middle and last byte are all bytes of such a short name.
		return packedName{uint64(name[0])<<16 | uint64(name[n>>1])<<8 | uint64(name[n-1]) | lowerCase, 0}
	}
}

// Index is a hash table of names. At most an eighth of it is used, so nearly
// every name is at its place, or is not there at all. A perfect hash would need no comparison with
// the next place, but finding one takes seconds for some hundred names.
type Index[T any] struct {
	shift  uint
	places []namePlace[T]
	long   []longName[T] // the few with names of more than maxName letters
}

type longName[T any] struct {
	name  string
	value *T
}

type namePlace[T any] struct {
	name  packedName
	n     int
	value *T
}

// New returns an empty Index with room for a number of names.
func New[T any](names int) *Index[T] {
	size := 1
	for size < 8*names {
		size *= 2
	}
	return &Index[T]{shift: uint(64 - bits.TrailingZeros(uint(size))), places: make([]namePlace[T], size)}
}

// Add adds a new name in lower case.
func (x *Index[T]) Add(name string, value *T) {
	if len(name) > maxName {
		x.long = append(x.long, longName[T]{name, value})
		return
	}
	packed := pack([]byte(name))
	*x.place(packed, len(name)) = namePlace[T]{packed, len(name), value}
}

// place returns the place of a name, or the free place where it belongs.
func (x *Index[T]) place(name packedName, n int) *namePlace[T] {
	h := ((name.head ^ bits.RotateLeft64(name.tail, 23)) + uint64(n)) * 0x9e3779b97f4a7c15 >> x.shift
	for {
		p := &x.places[h]
		if p.name == name && p.n == n || p.value == nil {
			return p
		}
		h = (h + 1) % uint64(len(x.places))
	}
}

// Find returns the value of a name in upper or lower case; nil: none.
func (x *Index[T]) Find(name []byte) *T {
	n := len(name)
	if uint(n-1) >= maxName {
		return x.findLong(name)
	}
	return x.place(pack(name), n).value
}

func (x *Index[T]) findLong(name []byte) *T {
	for _, s := range x.long {
		if resp.EqualFold(name, s.name) {
			return s.value
		}
	}
	return nil
}
