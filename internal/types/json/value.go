package json

import "encoding/binary"

// value is one encoded value: a head with its tag and length, and a body. See doc.go.
type value []byte

// tag says what the body of a value is.
type tag uint8

// The tags. They are part of the formats on disk.
const (
	tagLiteral    tag = iota // the text of a number, true, false or null
	tagString                // the text between the quotes
	tagArray                 // values
	tagObject                // for each member, a string and a value
	tagLongString            // the ID of a record with the text
	tagLongArray             // pages
	tagLongObject            // a longObject
	tagPage                  // a part of a long array, never a value of its own: see pages.go
)

const (
	// inlineBytes is the size of the largest body in a record. A larger value gets its own records.
	inlineBytes = 2048

	lengthBits = 5
	lengthMask = 1<<lengthBits - 1
	// These lengths in a head say that the real length follows, in 1, 2 or 4 bytes.
	length8, length16, length32 = 29, 30, 31
	maxHeadBytes                = 5
)

// Values that commands create.
const (
	nullValue   = "\x04null"
	trueValue   = "\x04true"
	falseValue  = "\x05false"
	zeroValue   = "\x010"
	emptyArray  = string(rune(tagArray << lengthBits))
	emptyObject = string(rune(tagObject << lengthBits))
)

// appendHead appends the head for a body of n bytes.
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

// span returns where the body of the value at b[at:] begins and ends.
func span(b []byte, at int) (start, end int) {
	start = at + 1
	n := int(b[at] & lengthMask)
	if n < length8 {
		return start, start + n
	}
	// A loop is short enough for the compiler to inline span.
	start += 1 << (n - length8)
	n = 0
	for i := start - 1; i > at; i-- {
		n = n<<8 | int(b[i])
	}
	return start, start + n
}

// cut returns the first of some values, and the others.
func cut(values []byte) (first value, rest []byte) {
	_, end := span(values, 0)
	return values[:end], values[end:]
}

// skip returns the offset of the value that is n places behind the one at b[at:].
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

// ValueType is the type of a value, as clients see it.
type ValueType uint8

// The types of values.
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
	switch v[1] { // no literal needs a longer head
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

// typeName returns the reply of JSON.TYPE.
func (v value) typeName() string {
	if v.is(Number) && !isFloat(v.body()) {
		return "integer"
	}
	return v.valueType().String()
}

// cutUvarint returns the number at the start of b, and the bytes behind it.
func cutUvarint(b []byte) (n uint64, rest []byte) {
	for i, next := range b {
		n |= uint64(next&0x7f) << (7 * i & 63)
		if next < 0x80 {
			return n, b[i+1:]
		}
	}
	return n, nil
}
