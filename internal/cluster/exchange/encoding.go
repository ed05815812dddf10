package exchange

import (
	"encoding/binary"
	"math"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A Writer builds the body of a request or reply. The zero value is an empty body.
type Writer []byte

// Number appends an unsigned varint.
func (w *Writer) Number(n uint64) { *w = binary.AppendUvarint(*w, n) }

// Int appends a non-negative integer.
func (w *Writer) Int(n int) { w.Number(uint64(n)) }

// Bool appends 1 for true and 0 for false.
func (w *Writer) Bool(b bool) {
	if b {
		w.Number(1)
	} else {
		w.Number(0)
	}
}

// Bytes appends b, prefixed with its length.
func (w *Writer) Bytes(b []byte) {
	w.Int(len(b))
	*w = append(*w, b...)
}

// String appends s, prefixed with its length.
func (w *Writer) String(s string) {
	w.Int(len(s))
	*w = append(*w, s...)
}

// A Reader decodes a body that was built with a Writer. After the first error, all methods return
// zero values, so callers need to check Err only once at the end.
type Reader struct{ varint.Reader }

// ErrCorrupt is returned by Reader.Err for a malformed body. It is shared and must not be modified.
var ErrCorrupt = wire.NewError(wire.Internal, "a message between nodes is corrupt")

// NewReader returns a Reader for body. Slices returned by the Reader alias body.
func NewReader(body []byte) *Reader { return &Reader{varint.Reader{Unread: body}} }

// Int reads a non-negative integer less than 2^31.
func (r *Reader) Int() int { return int(r.AtMost(math.MaxInt32)) }

// Count reads the length of a list whose items each occupy at least one byte.
func (r *Reader) Count() int { return r.Reader.Count(1) }

// Bool reads a value written by Writer.Bool.
func (r *Reader) Bool() bool { return r.Number() != 0 }

// Rest reads all remaining bytes.
func (r *Reader) Rest() []byte {
	rest := r.Unread
	r.Unread = nil
	return rest
}

// More reports whether any unread bytes remain. This allows a list at the end of a body to omit its
// length.
func (r *Reader) More() bool { return len(r.Unread) > 0 }

// Err returns ErrCorrupt if any read ran past the end of the body or found an invalid number.
func (r *Reader) Err() error {
	if r.Failed {
		return ErrCorrupt
	}
	return nil
}
