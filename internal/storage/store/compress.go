package store

import (
	"bytes"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/base/compression"
)

// This file implements transparent compression of values, which happens at two levels. A string or
// a packed (small) collection is compressed as a whole, and a flag in its block header records
// this. In a large collection, each element's value is compressed separately and is prefixed with
// compressedMark, while its key stays uncompressed so that the tree can be searched.

// Compressing enables value compression with the given codec for all tables that use m, and returns
// m. A nil codec leaves compression disabled. Compressing must be called before any table uses m.
func (m *Memory) Compressing(codec *compression.Codec) *Memory {
	m.codec = codec
	m.heapCoder = coder{mem: m}
	return m
}

// Compresses reports whether the tables that use m compress their values.
func (m *Memory) Compresses() bool { return m.codec != nil }

// Decompressions returns the total number of values and elements that have been decompressed.
func (m *Memory) Decompressions() int64 { return m.decompressions.Load() }

// coder compresses and decompresses values with a Memory's codec, and manages the buffers for the
// results.
//
// Each stripe and each TableView has a pooled coder, which allocates results from an arena. Those
// results are valid until release is called. Once the arena is full, the coder falls back to the Go
// heap, where a result lives only as long as the caller refers to it. Iterating over a collection
// of any size therefore retains at most one arena and one element.
type coder struct {
	mem    *Memory
	pooled bool // if false, the coder uses only the Go heap and is safe for concurrent use
	arena  *[arenaBytes]byte
	used   int // bytes allocated from arena
}

const arenaBytes = 64 << 10

var arenas = sync.Pool{New: func() any { return new([arenaBytes]byte) }}

func (c *coder) fits(n int) bool { return c.pooled && c.used+n <= arenaBytes }

// allocate returns an n-byte buffer that is valid until release is called.
func (c *coder) allocate(n int) []byte {
	if !c.fits(n) {
		return make([]byte, n)
	}
	if c.arena == nil {
		c.arena = arenas.Get().(*[arenaBytes]byte)
	}
	c.used += n
	return c.arena[c.used-n : c.used : c.used]
}

// release returns the arena to the pool, which invalidates all results that were allocated from it.
func (c *coder) release() {
	if c.arena != nil {
		arenas.Put(c.arena)
		c.arena = nil
		c.used = 0
	}
}

// compress returns the concatenation of head, mark and the compressed value. The result is valid
// only until the next use of c.
func (c *coder) compress(head []byte, mark string, value []byte) []byte {
	at := len(head) + len(mark)
	encode := func(buffer []byte) []byte {
		copy(buffer[copy(buffer, head):], mark)
		return buffer[:at+len(c.mem.codec.Encode(buffer[at:], value))]
	}
	size := at + compression.EncodeBufferLen(len(value))
	if c.fits(size) {
		buffer := c.allocate(size)
		// The result is temporary, so let the next allocation reuse its space.
		c.used -= size
		return encode(buffer)
	}
	buffer := buffers.Get(size)[:size]
	defer buffers.Put(buffer)
	return bytes.Clone(encode(buffer))
}

// decompress returns head followed by the decompressed value.
func (c *coder) decompress(head, compressed []byte) []byte {
	c.mem.decompressions.Add(1)
	result := c.allocate(len(head) + compression.DecodedLen(compressed))
	c.mem.codec.Decode(result[copy(result, head):], compressed)
	return result
}

// storedForm returns the bytes to store in a block for a string or a packed collection. It
// compresses the value if that saves enough space, in which case it also sets m.compressed.
func (s *Stripe) storedForm(value []byte, m *Meta) []byte {
	if m.verbatim || !compression.Eligible(len(value)) {
		return value
	}
	// Do not compress Bloom filters or HyperLogLogs, because nearly every write edits them in
	// place.
	if m.Kind == KindBloom || bytes.HasPrefix(value, []byte("HYLL")) {
		return value
	}
	compressed := s.coder.compress(nil, "", value)
	if !compression.SavesEnough(len(compressed), len(value)) {
		return value
	}
	m.compressed = true
	return compressed
}

func (b block) compressed() bool { return b.u8(0)&flagValue == flagCompressed }

// saved returns the number of bytes that compression saves for the block's value, including any
// trees.
func (b block) saved() int64 {
	if b.compressed() {
		value := b.value()
		return int64(compression.DecodedLen(value) - len(value))
	}
	return b.roots().saved
}

// countSaved adds a block's compression savings to the totals for its database if sign is 1, or
// subtracts them if sign is -1.
func (s *shard) countSaved(b block, sign int64) {
	if s.mem.codec != nil {
		s.tallyOf(b.key()).saved += sign * b.saved()
	}
}

// stored returns the value exactly as it is stored in its block. In a compressed entry, Value
// points at the compressed bytes but has length 0, so that a caller who forgets to call Load cannot
// mistake them for the real value.
func (e *Entry) stored() []byte {
	if e.coder != nil {
		return e.Value[:e.compressedLen]
	}
	return e.Value
}

// plain returns the uncompressed value, decompressing it if necessary.
func (e *Entry) plain() []byte {
	if e.coder != nil {
		return e.coder.decompress(nil, e.stored())
	}
	return e.Value
}

// compressedMark is the prefix that identifies a compressed value in a tree element. To avoid
// ambiguity, a value that happens to begin with the mark is always compressed, regardless of its
// size. The mark never occurs in valid UTF-8.
const compressedMark = "\xf7\xc1"

// cutValue splits an element into its head, which the tree uses for ordering, and its value, which
// may be compressed.
func (c *Collection) cutValue(e []byte) (head, value []byte) {
	switch c.kind {
	case KindList:
		value = e
	case KindHash, KindStream, KindDocument:
		_, value = cutKey(e)
	}
	return e[:len(e)-len(value)], value
}

// compresses reports whether the trees may contain compressed elements. This depends on the node
// heap rather than on the table, because a copy in another table shares the original's nodes.
func (c *Collection) compresses() bool { return c.main.nodes.mem.codec != nil }

// coder returns the coder for the collection's elements. It prefers the stripe's pooled coder,
// which can be used only if the stripe and the nodes belong to the same Memory.
func (c *Collection) coder() *coder {
	mem := c.main.nodes.mem
	if c.stripe != nil && c.stripe.coder.mem == mem {
		return &c.stripe.coder
	}
	return &mem.heapCoder
}

// stored returns an element in the form in which the main tree stores it, with its value compressed
// if worthwhile. It counts the savings immediately, so the caller must insert the result into the
// tree.
func (c *Collection) stored(e []byte) []byte {
	if c.compresses() {
		e = c.compress(e)
	}
	return e
}

func (c *Collection) compress(e []byte) []byte {
	stored := c.storedForm(e)
	c.saved += int64(len(e) - len(stored))
	return stored
}

// storedForm is like stored, but does not count the savings. The collection must use compression.
func (c *Collection) storedForm(e []byte) []byte {
	head, value := c.cutValue(e)
	marked := bytes.HasPrefix(value, []byte(compressedMark))
	if !marked && !compression.Eligible(len(value)) {
		return e
	}
	stored := c.coder().compress(head, compressedMark, value)
	if !marked && !compression.SavesEnough(len(stored)-len(head), len(value)) {
		return e
	}
	return stored
}

// plain is the inverse of stored. It returns an element of the main tree with its value
// decompressed.
func (c *Collection) plain(e []byte) []byte {
	if c.compresses() {
		return c.decompress(e)
	}
	return e
}

func (c *Collection) decompress(e []byte) []byte {
	head, value := c.cutValue(e)
	compressed, ok := bytes.CutPrefix(value, []byte(compressedMark))
	if !ok {
		return e
	}
	// The cache is keyed by the element's address. It is nil unless DecompressOnce was called.
	plain := c.decompressed[&e[0]]
	if plain == nil {
		plain = c.coder().decompress(head, compressed)
	}
	if c.decompressed != nil {
		c.decompressed[&e[0]] = plain
	}
	return plain
}

// DecompressOnce makes c cache the elements that it decompresses, until it is modified or
// discarded. It is intended for callers that retain references to elements and may read the same
// element many times.
func (c *Collection) DecompressOnce() {
	if c.saved != 0 && c.decompressed == nil {
		c.decompressed = map[*byte][]byte{}
	}
}

// ForgetDecompressed discards the cache that DecompressOnce enabled. Elements that were already
// returned remain valid for as long as the caller refers to them.
func (c *Collection) ForgetDecompressed() { c.decompressed = nil }

// savedBy returns the number of bytes that compression saves for an element of the main tree.
func (c *Collection) savedBy(e []byte) int {
	if !c.compresses() {
		return 0
	}
	_, value := c.cutValue(e)
	if compressed, ok := bytes.CutPrefix(value, []byte(compressedMark)); ok {
		return compression.DecodedLen(compressed) - len(value)
	}
	return 0
}

// subtractSavings subtracts the compression savings of the element at p, which is about to be
// removed or replaced.
func (c *Collection) subtractSavings(p *path) {
	if c.compresses() {
		c.saved -= int64(c.savedBy(c.main.elem(p)))
	}
}
