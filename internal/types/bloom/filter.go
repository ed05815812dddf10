package bloom

import (
	"encoding/binary"
	"iter"

	"github.com/prakashpandey/vegadb/internal/base/murmur"
)

var le = binary.LittleEndian

// Sizes in bytes, and the places of the fields in the header and in a descriptor. See doc.go.
const (
	headerBytes  = 20
	atTotalItems = 0
	atLayers     = 8
	atOptions    = 12
	atExpansion  = 16

	descriptorBytes = 53
	atBytes         = 0
	atBits          = 8
	atItems         = 16
	atErrorRate     = 24
	atBitsPerItem   = 32
	atHashes        = 40
	atCapacity      = 44
	atLog2          = 52
)

// Options in the header, with the numbers of Redis.
const (
	optionExactSize  = 1 // the bits of a layer are not rounded up to a power of two
	optionHash64     = 4
	optionNonScaling = 8
	allOptions       = 15
)

func u32(b []byte, at int) uint32 { return le.Uint32(b[at:]) }
func u64(b []byte, at int) uint64 { return le.Uint64(b[at:]) }

func increment(b []byte, at int) { le.PutUint64(b[at:], u64(b, at)+1) }

// header is the decoded header of a filter.
type header struct {
	items                      uint64
	layers, options, expansion uint32
}

func decodeHeader(b []byte) header {
	return header{
		items: u64(b, atTotalItems), layers: u32(b, atLayers),
		options: u32(b, atOptions), expansion: u32(b, atExpansion),
	}
}

func (h header) append(dst []byte) []byte {
	dst = le.AppendUint64(dst, h.items)
	dst = le.AppendUint32(dst, h.layers)
	dst = le.AppendUint32(dst, h.options)
	return le.AppendUint32(dst, h.expansion)
}

func (h header) scales() bool { return h.options&optionNonScaling == 0 }

// filter is the blob of a Bloom filter.
type filter []byte

// layer is a descriptor with its bits: a part of a filter.
type layer []byte

// layers returns the layers, the oldest one first.
func (f filter) layers() iter.Seq[layer] {
	return func(yield func(layer) bool) {
		for rest := f[headerBytes:]; len(rest) > 0; {
			end := descriptorBytes + u64(rest, atBytes)
			if !yield(layer(rest[:end])) {
				return
			}
			rest = rest[end:]
		}
	}
}

func (f filter) last() (last layer) {
	for l := range f.layers() {
		last = l
	}
	return last
}

// size returns the bytes of the filter as BF.INFO shows them.
func (f filter) size() int64 {
	size := int64(filterOverhead)
	for l := range f.layers() {
		size += layerOverhead + int64(len(l.bits()))
	}
	return size
}

// hashes returns how many positions a query visits at most.
func (f filter) hashes() (n int) {
	for l := range f.layers() {
		n += int(u32(l, atHashes))
	}
	return n
}

func (f filter) has(h hash) bool {
	for l := range f.layers() {
		if l.has(h) {
			return true
		}
	}
	return false
}

// add adds an item that the filter does not have to the last layer.
func (f filter) add(h hash) {
	l := f.last()
	bits, modulus := l.bits(), l.modulus()
	for i := range uint64(u32(l, atHashes)) {
		at := h.position(i, modulus)
		bits[at/8] |= 1 << (at % 8)
	}
	increment(l, atItems)
	increment(f, atTotalItems)
}

func (l layer) bits() []byte { return l[descriptorBytes:] }

// room returns how many more items the layer takes.
func (l layer) room() uint64 {
	capacity := u64(l, atCapacity)
	return capacity - min(u64(l, atItems), capacity)
}

// modulus returns the number of positions.
func (l layer) modulus() uint64 {
	if log2 := l[atLog2]; log2 > 0 {
		return 1 << log2
	}
	return u64(l, atBits)
}

func (l layer) has(h hash) bool {
	bits, modulus := l.bits(), l.modulus()
	for i := range uint64(u32(l, atHashes)) {
		at := h.position(i, modulus)
		if bits[at/8]&(1<<(at%8)) == 0 {
			return false
		}
	}
	return true
}

// hash is the two hashes of an item. All its positions follow from them (Kirsch and Mitzenmacher,
// Less Hashing, Same Performance, 2006).
type hash struct{ first, step uint64 }

func hashOf(item []byte) hash {
	const seed = 0xc6a4a7935bd1e995
	first := murmur.Hash64A(item, seed)
	return hash{first: first, step: murmur.Hash64A(item, first)}
}

func (h hash) position(i, modulus uint64) uint64 { return (h.first + i*h.step) % modulus }
