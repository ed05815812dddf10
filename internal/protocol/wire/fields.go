package wire

import (
	"cmp"
	"encoding/binary"
)

// This file contains helpers for messages that are not on the hot path. Such a message simply lists
// its fields, and encoding/binary does the encoding. Each field must be either a *string or a value
// that binary.Decode accepts.

// appendString appends s to dst, prefixed with its length as a u16. It truncates s to
// maxHelloString bytes.
func appendString(dst []byte, s string) []byte {
	s = s[:min(len(s), maxHelloString)]
	return append(le.AppendUint16(dst, uint16(len(s))), s...)
}

// appendFields appends the encoded fields to dst, in order.
func appendFields(dst []byte, fields ...any) []byte {
	for _, field := range fields {
		if s, ok := field.(*string); ok {
			dst = appendString(dst, *s)
		} else {
			dst, _ = binary.Append(dst, le, field) // fails only for unsupported types
		}
	}
	return dst
}

// fieldReader decodes fields that were written by appendFields. Errors are sticky: once a read has
// failed, all later reads fail too.
type fieldReader struct {
	rest []byte
	err  error
}

// readFields decodes fields from the start of b, and returns a reader for the remaining bytes.
func readFields(b []byte, fields ...any) *fieldReader {
	r := &fieldReader{rest: b}
	r.read(fields...)
	return r
}

func (r *fieldReader) read(fields ...any) {
	for _, field := range fields {
		if s, ok := field.(*string); ok {
			// A string is a u16 count of one-byte items.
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

// count reads a u16 item count. It fails and returns 0 if the remaining input is too short for that
// many items of at least itemBytes bytes each.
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

// end returns the error from an earlier read, if any, or ErrTrailing if unread bytes remain.
func (r *fieldReader) end() error { return cmp.Or(r.err, CheckEmpty(r.rest)) }
