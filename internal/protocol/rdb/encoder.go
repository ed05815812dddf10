package rdb

import (
	"iter"
	"slices"
)

// A Series is a sequence of known length whose items do not all have to be in memory at the same
// time. Redis's RDB snapshot format stores a count before the items, so an iterator alone would not
// suffice.
type Series[T any] struct {
	Len int
	All iter.Seq[T]
}

// orSlice returns s, or a Series over items if s is the zero value.
func (s Series[T]) orSlice(items []T) Series[T] {
	if s.All == nil {
		return Series[T]{len(items), slices.Values(items)}
	}
	return s
}

// encoder encodes one value in the RDB format. For a DUMP payload, it accumulates the type code and
// the value in buf. For a snapshot file, it writes the type code, the key and the value, and
// flushes buf in pieces so that a large value is never buffered whole. The caller starts with begin
// and, for a file, ends with flush.
type encoder struct {
	buf  []byte
	file *Writer // if nil, buf accumulates the whole encoding
	key  []byte  // written after the type code when encoding to a file
	form Form    // the zero value acts as ShortForm
}

// flushBytes is the buffer size at which an encoder flushes to the file.
const flushBytes = 64 << 10

// begin encodes the type code, the byte that identifies the value's type and encoding, followed by
// the key if the output is a file. It also records the highest format version that the file's
// values need, which determines the oldest Redis release that can load it.
func (e *encoder) begin(code uint8) {
	e.buf = append(e.buf, code)
	if e.file != nil {
		e.file.version = max(e.file.version, versionOf(code))
		e.file.modules = e.file.modules || code == codeModule
		e.text(e.key)
	}
}

// text encodes a string. A long string is written directly to the file, without being copied to the
// buffer.
func (e *encoder) text(b []byte) {
	e.buf = appendLength(e.buf, uint64(len(b)))
	if e.file != nil && len(b) >= flushBytes {
		e.flush()
		e.file.write(b)
		return
	}
	e.buf = append(e.buf, b...)
	e.flushIfFull()
}

func (e *encoder) flushIfFull() {
	if e.file != nil && len(e.buf) >= flushBytes {
		e.flush()
	}
}

func (e *encoder) flush() {
	e.file.write(e.buf)
	e.buf = e.buf[:0]
}

// expiry returns the expiry time to encode for a hash field. In a file the time is capped, because
// files are meant for Redis, which rejects times that are too far in the future.
func (e *encoder) expiry(at int64) int64 {
	if e.file != nil {
		return min(at, latestFieldExpiry)
	}
	return at
}
