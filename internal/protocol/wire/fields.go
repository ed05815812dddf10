package wire

import (
	"cmp"
	"encoding/binary"
)

// The messages that are not on the path of each request list their fields, and package binary encodes
// them. A field is a pointer to a string, or whatever binary.Decode accepts.

// appendString appends s after its length, a u16. It cuts s at maxHelloString bytes.
func appendString(dst []byte, s string) []byte {
	s = s[:min(len(s), maxHelloString)]
	return append(le.AppendUint16(dst, uint16(len(s))), s...)
}

// appendFields appends fields in their order.
func appendFields(dst []byte, fields ...any) []byte {
	for _, field := range fields {
		if s, ok := field.(*string); ok {
			dst = appendString(dst, *s)
		} else {
			dst, _ = binary.Append(dst, le, field) // fails only for other types
		}
	}
	return dst
}

// fieldReader is the inverse of appendFields. After an error it reads nothing.
type fieldReader struct {
	rest []byte
	err  error
}

func readFields(b []byte, fields ...any) *fieldReader {
	r := &fieldReader{rest: b}
	r.read(fields...)
	return r
}

func (r *fieldReader) read(fields ...any) {
	for _, field := range fields {
		if s, ok := field.(*string); ok {
			n := r.count(1)
			*s, r.rest = string(r.rest[:n]), r.rest[n:]
			if n > maxHelloString {
				r.fail()
			}
		} else if n, err := binary.Decode(r.rest, le, field); err == nil {
			r.rest = r.rest[n:]
		} else {
			r.fail()
		}
	}
}

// count reads a u16: the number of the following items, each of at least itemBytes.
func (r *fieldReader) count(itemBytes int) int {
	var n uint16
	r.read(&n)
	if int(n)*itemBytes > len(r.rest) {
		r.fail()
		return 0
	}
	return int(n)
}

func (r *fieldReader) more() bool { return len(r.rest) > 0 }

func (r *fieldReader) fail() { r.rest, r.err = nil, ErrTruncated }

// end returns the error of a message that must end here.
func (r *fieldReader) end() error { return cmp.Or(r.err, CheckEmpty(r.rest)) }
