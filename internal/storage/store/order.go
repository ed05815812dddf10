package store

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
)

// order says what the elements of a tree or packed value are, and how a tree sorts them. All
// replicas must have the same order, so it is part of the format of data on disk and of the log.
type order uint8

const (
	byField  order = iota // hash: field and value, by the field's hash
	byName                // second tree of a sorted set: member and score, or a stub; by the member's hash
	byMember              // set: member, by its hash
	byScore               // sorted set: score as 8 sortable bytes, member; by these bytes
	byPlace               // list: element
	byKey                 // stream, document: key and value, by the key's bytes
)

// hashed reports whether the order is that of hashes, which are spread evenly. Equal hashes are in
// the order of their bytes.
func (o order) hashed() bool { return o <= byMember }

// An element with a key and a value begins with the key's length: one byte, or 255 and four bytes.
// See also expiring.

func appendKey(dst, key []byte) []byte {
	if len(key) < expiring {
		dst = append(dst, uint8(len(key)))
	} else {
		dst = le.AppendUint32(append(dst, 255), uint32(len(key)))
	}
	return append(dst, key...)
}

// cutKey divides an element into key and value.
func cutKey(e []byte) (key, value []byte) {
	if e[0] == expiring {
		e = e[expiringHead:]
	}
	l := int(e[0])
	at := 1
	if l == 255 {
		l = int(le.Uint32(e[1:]))
		at = 5
	}
	return e[at : at+l : at+l], e[at+l:]
}

// keyOf returns the part of an element by which it is found.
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

// target is what a search looks for: a number that decides nearly always, and the bytes that decide
// between equal numbers. Inner nodes contain only the numbers.
type target struct {
	key  uint64
	rest []byte
}

// targetOf returns the target of an element with a key, and for byScore with the score's sortable bits.
func (o order) targetOf(key []byte, score uint64) target {
	switch o {
	case byField, byName, byMember:
		return target{elementHash(key), key}
	case byScore:
		return target{score, key}
	}
	return target{streamNumber(key), key}
}

// numberOf returns the number of an element's target.
func (o order) numberOf(e []byte) uint64 {
	switch o {
	case byScore:
		return binary.BigEndian.Uint64(e)
	case byPlace:
		return 0
	case byKey:
		return streamNumber(o.keyOf(e))
	case byName:
		if e[0] == keyless {
			return load8(e[1:])
		}
	}
	return elementHash(o.keyOf(e))
}

// streamNumber maps the keys of a stream (see stream.go) or a document to numbers of the same order.
func streamNumber(key []byte) uint64 { return uint64(key[0])<<63 | firstEight(key[1:])>>1 }

// firstEight returns the first eight bytes as a big-endian number. Missing bytes count as zeros.
func firstEight(b []byte) (n uint64) {
	if len(b) >= 8 {
		return binary.BigEndian.Uint64(b)
	}
	for _, next := range b {
		n = n<<8 | uint64(next)
	}
	return n << (8 * (8 - len(b)))
}

// compare returns -1 if an element comes before the target, 0 if it is the target, and 1 if it comes after.
func (o order) compare(e []byte, t *target) int {
	switch n := o.numberOf(e); {
	case n < t.key:
		return -1
	case n > t.key:
		return 1
	}
	return bytes.Compare(o.keyOf(e), t.rest)
}

// scoreBits maps a score to a number of the same order. -0 becomes 0. The score must not be NaN.
func scoreBits(f float64) uint64 {
	b := math.Float64bits(f + 0)
	if b>>63 != 0 {
		return ^b
	}
	return b | 1<<63
}

func scoreOf(b uint64) float64 {
	if b>>63 != 0 {
		return math.Float64frombits(b &^ (1 << 63))
	}
	return math.Float64frombits(^b)
}

// elementHash orders the elements of hashes and sets. Replicas must always agree on the order, so
// it has no seed and must never change: see TestElementHash_IsPartOfTheFormat. It need not resist
// attackers, because many elements with the same hash cost little: they are in the order of their bytes.
//
// It multiplies 16 bytes at a time and folds the 128 bits of the product, as wyhash does.
func elementHash(b []byte) uint64 {
	const k0, k1, k2 = 0x9e3779b97f4a7c15, 0xd6e8feb86659fd93, 0xa0761d6478bd642f
	n := len(b)
	h := uint64(n)*k0 ^ k2
	for len(b) > 16 {
		h = fold(load8(b)^h, load8(b[8:])^k1)
		b = b[16:]
	}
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

func fold(a, b uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	return hi ^ lo
}

var le = binary.LittleEndian

func load8(b []byte) uint64 { return le.Uint64(b) }
func load4(b []byte) uint64 { return uint64(le.Uint32(b)) }
