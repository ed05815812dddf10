package store

import (
	"bytes"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/base/compression"
)

// Compressing makes the tables of m compress their values, and returns m. A nil codec leaves compression off. Call it
// before m has tables.
func (m *Memory) Compressing(codec *compression.Codec) *Memory {
	m.codec = codec
	m.heapCoder = coder{mem: m}
	return m
}

// Compresses reports whether the tables of m compress their values.
func (m *Memory) Compresses() bool { return m.codec != nil }

// Decompressions returns how many values and elements have been decompressed.
func (m *Memory) Decompressions() int64 { return m.decompressions.Load() }

// coder compresses and decompresses values with the codec of a Memory, and provides the buffers for the results.
//
// Each stripe and each TableView has a pooled coder. Its first results come from an arena, and are valid until
// release. Further results come from the Go heap, where they last only as long as the caller refers to them. So a
// walk through a collection of any size holds one arena and one element.
type coder struct {
	mem    *Memory
	pooled bool // if false, the coder uses only the Go heap, and is safe for concurrent use
	arena  *[arenaBytes]byte
	used   int // bytes of arena
}

const arenaBytes = 64 << 10

var arenas = sync.Pool{New: func() any { return new([arenaBytes]byte) }}

func (c *coder) fits(n int) bool { return c.pooled && c.used+n <= arenaBytes }

// allocate returns n bytes that are valid until release.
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

func (c *coder) release() {
	if c.arena != nil {
		arenas.Put(c.arena)
		c.arena = nil
		c.used = 0
	}
}

// compress returns head and mark, followed by the compressed value. The result is valid only until the next use of c.
func (c *coder) compress(head []byte, mark string, value []byte) []byte {
	at := len(head) + len(mark)
	encode := func(buffer []byte) []byte {
		copy(buffer[copy(buffer, head):], mark)
		return buffer[:at+len(c.mem.codec.Encode(buffer[at:], value))]
	}
	size := at + compression.EncodeBufferLen(len(value))
	if c.fits(size) {
		buffer := c.allocate(size)
		c.used -= size
		return encode(buffer)
	}
	buffer := buffers.Get(size)[:size]
	defer buffers.Put(buffer)
	return bytes.Clone(encode(buffer))
}

// decompress returns head, followed by the plain value.
func (c *coder) decompress(head, compressed []byte) []byte {
	c.mem.decompressions.Add(1)
	result := c.allocate(len(head) + compression.DecodedLen(compressed))
	c.mem.codec.Decode(result[copy(result, head):], compressed)
	return result
}

// storedForm returns a string or a packed collection as its block stores it, and sets m.compressed accordingly.
func (s *Stripe) storedForm(value []byte, m *Meta) []byte {
	if m.verbatim || !compression.Eligible(len(value)) {
		return value
	}
	// Nearly every write to a Bloom filter or a HyperLogLog is an edit in place.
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

// saved returns the number of bytes by which compression has shortened the value, including its trees.
func (b block) saved() int64 {
	if b.compressed() {
		value := b.value()
		return int64(compression.DecodedLen(value) - len(value))
	}
	return b.roots().saved
}

// countSaved adds the savings of a block to its tally (sign 1), or subtracts them (sign -1).
func (s *shard) countSaved(b block, sign int64) {
	if s.mem.codec != nil {
		s.tallyOf(b.key()).saved += sign * b.saved()
	}
}

// stored returns the value as its block stores it. Value of a compressed entry has the length 0, so that a caller
// who omits Load cannot pass compressed bytes on.
func (e *Entry) stored() []byte {
	if e.coder != nil {
		return e.Value[:e.compressedLen]
	}
	return e.Value
}

// plain returns Value, or the result of decompressing it.
func (e *Entry) plain() []byte {
	if e.coder != nil {
		return e.coder.decompress(nil, e.stored())
	}
	return e.Value
}

// compressedMark precedes a compressed value in an element of a tree. A plain value that happens to begin with the
// mark is compressed whatever its size, so the two cannot be confused. The mark never occurs in UTF-8.
const compressedMark = "\xf7\xc1"

// cutValue divides an element into the part that the tree compares, and the value, which may be compressed.
func (c *Collection) cutValue(e []byte) (head, value []byte) {
	switch c.kind {
	case KindList:
		value = e
	case KindHash, KindStream, KindDocument:
		_, value = cutKey(e)
	}
	return e[:len(e)-len(value)], value
}

// compresses reports whether the trees may have compressed elements. That depends on their node heap rather than on
// the table, because a copy in another table shares the nodes.
func (c *Collection) compresses() bool { return c.main.nodes.mem.codec != nil }

func (c *Collection) coder() *coder {
	mem := c.main.nodes.mem
	if c.stripe != nil && c.stripe.coder.mem == mem {
		return &c.stripe.coder
	}
	return &mem.heapCoder
}

// stored returns the form in which the main tree stores an element. The caller must add the result to the tree.
func (c *Collection) stored(e []byte) []byte {
	if !c.compresses() {
		return e
	}
	head, value := c.cutValue(e)
	marked := bytes.HasPrefix(value, []byte(compressedMark))
	if !marked && !compression.Eligible(len(value)) {
		return e
	}
	stored := c.coder().compress(head, compressedMark, value)
	if !marked && !compression.SavesEnough(len(stored)-len(head), len(value)) {
		return e
	}
	c.saved += int64(len(e) - len(stored))
	return stored
}

// plain reverses stored for an element of the main tree.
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
	plain := c.decompressed[&e[0]]
	if plain == nil {
		plain = c.coder().decompress(head, compressed)
	}
	if c.decompressed != nil {
		c.decompressed[&e[0]] = plain
	}
	return plain
}

// DecompressOnce makes c remember the elements that it decompresses, until it changes or is discarded. It is for a
// caller that keeps references to elements, and may read the same element any number of times.
func (c *Collection) DecompressOnce() {
	if c.saved != 0 && c.decompressed == nil {
		c.decompressed = map[*byte][]byte{}
	}
}

// ForgetDecompressed ends DecompressOnce. The elements remain valid, but only the caller keeps them in memory.
func (c *Collection) ForgetDecompressed() { c.decompressed = nil }

// savedBy returns the number of bytes by which compression has shortened an element of the main tree.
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

// uncount subtracts the savings of the element at c.p, which is about to be removed or replaced.
func (c *Collection) uncount() {
	if c.compresses() {
		c.saved -= int64(c.savedBy(c.main.elem(&c.p)))
	}
}
