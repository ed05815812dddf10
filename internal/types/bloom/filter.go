package bloom

import (
	"encoding/binary"
	"iter"

	"github.com/prakashpandey/vegadb/internal/base/murmur"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

var le = binary.LittleEndian

// The sizes of the header and of a descriptor, and the byte offsets of their fields. The package
// comment describes the layout.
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

// Option flags in the header. The values match those used by Redis.
const (
	optionExactSize  = 1 // layer sizes are not rounded up to a power of two
	optionHash64     = 4
	optionNonScaling = 8
	allOptions       = 15
)

func u32(b []byte, at int) uint32 { return le.Uint32(b[at:]) }
func u64(b []byte, at int) uint64 { return le.Uint64(b[at:]) }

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

// scales reports whether the filter gains a new layer when it is full.
func (h header) scales() bool { return h.options&optionNonScaling == 0 }

// filter provides access to the blob that stores a Bloom filter. The blob holds a header followed
// by one or more layers, each of which is a fixed-capacity Bloom filter. Methods work directly on
// the blob, without decoding the whole filter. The blob is empty if the key does not exist.
type filter struct{ store.Blob }

// layer is a descriptor together with the blob offset at which the layer's bit array starts. The
// encoded descriptor immediately precedes that offset.
type layer struct {
	descriptor
	start int
}

func (f filter) header() header { return decodeHeader(f.Read(0, headerBytes)) }

// layers iterates over the layers from oldest to newest.
func (f filter) layers() iter.Seq[layer] {
	return func(yield func(layer) bool) {
		for at := headerBytes; at < f.Len(); {
			l := layer{decodeDescriptor(f.Read(at, at+descriptorBytes)), at + descriptorBytes}
			if !yield(l) {
				return
			}
			at = l.end()
		}
	}
}

// summary holds totals over all of a filter's layers.
type summary struct {
	last   layer
	size   int64 // in bytes, as reported by BF.INFO
	hashes int   // maximum number of positions that a query visits
}

func (f filter) summary() summary {
	s := summary{size: filterOverhead}
	for l := range f.layers() {
		s.last = l
		s.size += l.size()
		s.hashes += int(l.hashes)
	}
	return s
}

// mayContain reports whether the item with hash h was probably added. False positives are possible,
// but false negatives are not.
func (f filter) mayContain(h hash) bool {
	for l := range f.layers() {
		if f.layerMayContain(&l, h) {
			return true
		}
	}
	return false
}

func (f filter) layerMayContain(l *layer, h hash) bool {
	for i := range uint64(l.hashes) {
		if at, bit := l.position(h, i); f.Read(at, at+1)[0]&bit == 0 {
			return false
		}
	}
	return true
}

// add inserts an item into the last layer. The filter must not already contain the item.
func (f filter) add(last *layer, h hash) {
	for i := range uint64(last.hashes) {
		f.SetBits(last.position(h, i))
	}
	last.items++
	f.increment(last.start - descriptorBytes + atItems)
	f.increment(atTotalItems)
}

// increment adds 1 to the 64-bit counter at the given blob offset.
func (f filter) increment(at int) {
	var n [8]byte
	le.PutUint64(n[:], le.Uint64(f.Read(at, at+len(n)))+1)
	f.Write(at, n[:])
}

// end returns the blob offset just past the layer's bit array.
func (l *layer) end() int { return l.start + int(l.bytes) }

// remainingItems returns the number of items that can be added before the layer is full.
func (l *layer) remainingItems() uint64 { return l.capacity - min(l.items, l.capacity) }

// position returns the blob offset and the mask of the i'th bit for an item.
func (l *layer) position(h hash, i uint64) (at int, bit byte) {
	positions := l.bits
	if l.log2 > 0 {
		positions = 1 << l.log2
	}
	n := (h.first + i*h.step) % positions
	return l.start + int(n/8), 1 << (n % 8)
}

// hash holds an item's two hash values, from which all of its bit positions are derived by double
// hashing (Kirsch and Mitzenmacher, Less Hashing, Same Performance, 2006).
type hash struct{ first, step uint64 }

func hashOf(item []byte) hash {
	// This is the seed that Redis uses. It must match, so that dumped filters work in both systems.
	const seed = 0xc6a4a7935bd1e995
	first := murmur.Hash64A(item, seed)
	return hash{first: first, step: murmur.Hash64A(item, first)}
}
