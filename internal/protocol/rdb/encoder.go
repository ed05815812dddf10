package rdb

import (
	"iter"
	"slices"
)

// Series is a sequence of items that need not be in memory.
type Series[T any] struct {
	Len int
	All iter.Seq[T]
}

// or returns s, or the series of the items if s is the zero value.
func (s Series[T]) or(items []T) Series[T] {
	if s.All == nil {
		return Series[T]{len(items), slices.Values(items)}
	}
	return s
}

// encoder encodes one value. It either collects the whole encoding in buf, or passes it to a file in pieces.
type encoder struct {
	buf  []byte
	file *Writer // nil: buf collects everything
	key  []byte  // in a file, the key follows the type
}

// pieceBytes is the size at which an encoder passes its buffer to the file.
const pieceBytes = 64 << 10

// begin encodes the type of the value.
func (e *encoder) begin(code uint8) {
	e.buf = append(e.buf, code)
	if e.file != nil {
		e.file.version = max(e.file.version, versionOf(code))
		e.text(e.key)
	}
}

// text encodes a string. A long string goes to the file without being copied.
func (e *encoder) text(b []byte) {
	e.buf = appendLength(e.buf, uint64(len(b)))
	if e.file != nil && len(b) >= pieceBytes {
		e.flush()
		e.file.write(b)
		return
	}
	e.buf = append(e.buf, b...)
	e.flushIfFull()
}

func (e *encoder) flushIfFull() {
	if e.file != nil && len(e.buf) >= pieceBytes {
		e.flush()
	}
}

func (e *encoder) flush() {
	e.file.write(e.buf)
	e.buf = e.buf[:0]
}

// expiry returns the expiry time to encode for a field. Files are for Redis, which rejects very late times.
func (e *encoder) expiry(at int64) int64 {
	if e.file != nil {
		return min(at, latestFieldExpiry)
	}
	return at
}
