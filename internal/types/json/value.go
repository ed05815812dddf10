package json

import "encoding/binary"

// value is an encoded JSON value. It consists of a head followed by a body. The head's first byte
// holds the tag in its top three bits and the body's length in the other five, so a reader can skip
// a value without scanning it. For example, [1,true] is encoded as:
//
//	array, 7 | literal, 1 | "1" | literal, 4 | "true"
//
// A document is stored as a set of records. A string, array or object that is too large to be
// stored inside its parent is called long. Its contents move into records of their own, and its
// body only refers to them.
type value []byte

// tag identifies how a value's body is encoded.
type tag uint8

// The tags, each with the contents of its body. They are part of the on-disk format and must not be
// renumbered.
const (
	tagLiteral    tag = iota // the text of a number, true, false or null
	tagString                // the text between the quotes
	tagArray                 // the elements
	tagObject                // alternating member names and values
	tagLongString            // the ID of the record that holds the text
	tagLongArray             // a list of pages
	tagLongObject            // an encoded longObject
	tagPage                  // part of a long array, never a standalone value; see pages.go
)

const (
	// inlineBytes is the maximum size of a body that is stored inline. A larger value is moved into
	// records of its own.
	inlineBytes = 2048

	lengthBits = 5
	lengthMask = 1<<lengthBits - 1
	// These values of a head's length field mean that the actual length follows in 1, 2 or 4 bytes.
	length8, length16, length32 = 29, 30, 31
	maxHeadBytes                = 5
)

// Pre-encoded values that commands need to create. tagLiteral is 0, so a literal's head is just its
// length: "\x010" is the length 1 followed by the digit 0.
const (
	nullValue   = "\x04null"
	trueValue   = "\x04true"
	falseValue  = "\x05false"
	zeroValue   = "\x010"
	emptyArray  = string(rune(tagArray << lengthBits))
	emptyObject = string(rune(tagObject << lengthBits))
)

// appendHead appends the head of a value with tag t and a body of n bytes.
func appendHead(dst []byte, t tag, n int) []byte {
	first := byte(t << lengthBits)
	switch {
	case n < length8:
		return append(dst, first|byte(n))
	case n < 1<<8:
		return append(dst, first|length8, byte(n))
	case n < 1<<16:
		return append(dst, first|length16, byte(n), byte(n>>8))
	}
	return binary.LittleEndian.AppendUint32(append(dst, first|length32), uint32(n))
}

func appendValue(dst []byte, t tag, body []byte) []byte {
	return append(appendHead(dst, t, len(body)), body...)
}

// span returns the start and end offsets of the body of the value at b[at:].
func span(b []byte, at int) (start, end int) {
	start = at + 1
	n := int(b[at] & lengthMask)
	if n < length8 {
		return start, start + n
	}
	// The length follows in 1, 2 or 4 little-endian bytes. Decoding it in a loop keeps span small
	// enough to be inlined.
	start += 1 << (n - length8)
	n = 0
	for i := start - 1; i > at; i-- {
		n = n<<8 | int(b[i])
	}
	return start, start + n
}

// cut splits a sequence of encoded values into the first value and the rest.
func cut(values []byte) (first value, rest []byte) {
	_, end := span(values, 0)
	return values[:end], values[end:]
}

// skip skips n values starting at b[at:] and returns the resulting offset.
func skip(b []byte, at, n int) int {
	for range n {
		_, at = span(b, at)
	}
	return at
}

// count returns the number of values in b.
func count(b []byte) (n int) {
	for at := 0; at < len(b); n++ {
		_, at = span(b, at)
	}
	return n
}

func (v value) tag() tag { return tag(v[0] >> lengthBits) }

func (v value) body() []byte {
	start, end := span(v, 0)
	return v[start:end]
}

// ValueType is the JSON type of a value, regardless of how the value is stored.
type ValueType uint8

// The JSON types.
const (
	Null ValueType = iota
	Boolean
	Number
	String
	Array
	Object
)

func (v value) is(t ValueType) bool { return v.valueType() == t }

func (v value) valueType() ValueType {
	switch v.tag() {
	case tagString, tagLongString:
		return String
	case tagArray, tagLongArray:
		return Array
	case tagObject, tagLongObject:
		return Object
	}
	switch v[1] { // a literal always has a one-byte head
	case 'n':
		return Null
	case 't', 'f':
		return Boolean
	}
	return Number
}

func (v value) isContainer() bool { return v.valueType() >= Array }

func (t ValueType) String() string {
	return [...]string{"null", "boolean", "number", "string", "array", "object"}[t]
}

// typeName returns the name that JSON.TYPE reports for v.
func (v value) typeName() string {
	if v.is(Number) && !isFloat(v.body()) {
		return "integer"
	}
	return v.valueType().String()
}

// cutUvarint decodes the uvarint at the start of b and returns it along with the remaining bytes.
func cutUvarint(b []byte) (n uint64, rest []byte) {
	for i, next := range b {
		n |= uint64(next&0x7f) << (7 * i & 63)
		if next < 0x80 {
			return n, b[i+1:]
		}
	}
	return n, nil
}
