package store

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
)

// order identifies the format of the elements in a tree or packed value, and how a tree sorts them.
// Each order maps an element to a 64-bit sort number (see numberOf) and breaks ties by comparing
// keys bytewise. Lists are the exception: their elements stay where they were inserted.
//
// All replicas must order elements identically, so the orders are part of the on-disk and log
// formats.
type order uint8

const (
	byField    order = iota // hash: field and value, sorted by the field's hash
	byName                  // sorted set's second tree: member and score, or a stub, sorted by member hash
	byMember                // set: member, sorted by its hash
	byScore                 // sorted set: 8-byte sortable score and member, sorted bytewise
	byPosition              // list: value, in list order
	byKey                   // stream or document: key and value, sorted bytewise by key
)

// hashed reports whether the order sorts by hash, in which case the sort numbers are uniformly
// distributed. Elements with equal hashes are sorted bytewise.
func (o order) hashed() bool { return o <= byMember }

// appendKey appends a length-prefixed key, which is how an element with both a key and a value
// begins. The length is encoded either as one byte or as the byte 255 followed by a uint32. The
// byte 254 is reserved for expiryMarker, which introduces an expiry time.
func appendKey(dst, key []byte) []byte {
	if len(key) < expiryMarker {
		dst = append(dst, uint8(len(key)))
	} else {
		dst = le.AppendUint32(append(dst, 255), uint32(len(key)))
	}
	return append(dst, key...)
}

// cutKey splits an element into its key and value.
func cutKey(e []byte) (key, value []byte) {
	if e[0] == expiryMarker {
		e = e[expiryHeaderLen:]
	}
	l := int(e[0])
	at := 1
	if l == 255 {
		l = int(le.Uint32(e[1:]))
		at = 5
	}
	return e[at : at+l : at+l], e[at+l:]
}

// keyOf returns the part of an element that is used to look it up.
func (o order) keyOf(e []byte) []byte {
	switch o {
	case byField, byName, byKey:
		key, _ := cutKey(e)
		return key
	case byScore:
		return e[8:]
	}
	return e
}

// target identifies the element that a search is looking for. key is the sort number, which nearly
// always decides a comparison, and rest holds the bytes that break ties. Inner nodes store only
// sort numbers.
type target struct {
	key  uint64
	rest []byte
}

// targetOf returns the target for the element with the given key. score is used only by byScore,
// and must be a result of scoreBits.
func (o order) targetOf(key []byte, score uint64) target {
	switch o {
	case byField, byName, byMember:
		return target{elementHash(key), key}
	case byScore:
		return target{score, key}
	}
	return target{streamNumber(key), key}
}

// numberOf returns the sort number of an element.
func (o order) numberOf(e []byte) uint64 {
	switch o {
	case byScore:
		return binary.BigEndian.Uint64(e)
	case byPosition:
		return 0
	case byKey:
		return streamNumber(o.keyOf(e))
	case byName:
		// A stub stores its sort number instead of a key (see stub.go).
		if e[0] == keyless {
			return load8(e[1:])
		}
	}
	return elementHash(o.keyOf(e))
}

// streamNumber maps the key of a stream element (see stream.go) or document record to a sort
// number, preserving order. The first byte of such a key is 0 or 1, so it needs only the top bit.
func streamNumber(key []byte) uint64 { return uint64(key[0])<<63 | firstEight(key[1:])>>1 }

// firstEight returns the first eight bytes of b as a big-endian number, padding b with zeros if it
// is shorter.
func firstEight(b []byte) (n uint64) {
	if len(b) >= 8 {
		return binary.BigEndian.Uint64(b)
	}
	for _, next := range b {
		n = n<<8 | uint64(next)
	}
	return n << (8 * (8 - len(b)))
}

// compare returns -1, 0 or 1 depending on whether e sorts before, equal to or after the target.
func (o order) compare(e []byte, t *target) int {
	if o == byKey { // the sort number is derived from the key, and preserves its order
		key, _ := cutKey(e)
		return bytes.Compare(key, t.rest)
	}
	switch n := o.numberOf(e); {
	case n < t.key:
		return -1
	case n > t.key:
		return 1
	}
	return bytes.Compare(o.keyOf(e), t.rest)
}

// scoreBits maps a score to an unsigned integer, preserving order. It treats -0 as 0. The score
// must not be NaN.
func scoreBits(f float64) uint64 {
	// Adding 0 turns -0 into 0. Negative numbers have all their bits inverted, because a larger
	// magnitude must sort first. Other numbers get the top bit set, so that they sort after the
	// negative ones.
	b := math.Float64bits(f + 0)
	if b>>63 != 0 {
		return ^b
	}
	return b | 1<<63
}

// scoreOf is the inverse of scoreBits.
func scoreOf(b uint64) float64 {
	if b>>63 != 0 {
		return math.Float64frombits(b &^ (1 << 63))
	}
	return math.Float64frombits(^b)
}

// elementHash is the hash function that orders the elements of hashes and sets. Replicas must
// always agree on that order, so the function is unseeded and must never change (see
// TestElementHash_IsPartOfTheFormat). It does not have to resist collision attacks, because
// elements with equal hashes are sorted bytewise and remain cheap to search.
//
// Like wyhash, it consumes 16 bytes per multiplication and folds the 128-bit product into 64 bits.
func elementHash(b []byte) uint64 {
	const k0, k1, k2 = 0x9e3779b97f4a7c15, 0xd6e8feb86659fd93, 0xa0761d6478bd642f
	n := len(b)
	h := uint64(n)*k0 ^ k2
	for len(b) > 16 {
		h = fold(load8(b)^h, load8(b[8:])^k1)
		b = b[16:]
	}
	// Hash the last 16 bytes or fewer, using loads that may overlap.
	var x, y uint64
	switch {
	case len(b) >= 8:
		x, y = load8(b), load8(b[len(b)-8:])
	case len(b) >= 4:
		x, y = load4(b), load4(b[len(b)-4:])
	case len(b) > 0:
		x = uint64(b[0]) | uint64(b[len(b)/2])<<8 | uint64(b[len(b)-1])<<16
	}
	h = fold(x^h, y^k1)
	return fold(h^k0, h^k2)
}

// fold multiplies a and b, and XORs the two halves of the 128-bit product.
func fold(a, b uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	return hi ^ lo
}

var le = binary.LittleEndian

func load8(b []byte) uint64 { return le.Uint64(b) }
func load4(b []byte) uint64 { return uint64(le.Uint32(b)) }
