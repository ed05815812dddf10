package exchange

import (
	"encoding/binary"
	"math"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Writer builds the body of a request or an answer. The zero value is empty.
type Writer []byte

// Number appends an unsigned varint.
func (w *Writer) Number(n uint64) { *w = binary.AppendUvarint(*w, n) }

// Int appends a number that is not negative.
func (w *Writer) Int(n int) { w.Number(uint64(n)) }

// Bool appends 0 or 1.
func (w *Writer) Bool(b bool) {
	if b {
		w.Number(1)
	} else {
		w.Number(0)
	}
}

// Bytes appends the length of b, and b.
func (w *Writer) Bytes(b []byte) {
	w.Int(len(b))
	*w = append(*w, b...)
}

// String is Bytes for a string.
func (w *Writer) String(s string) {
	w.Int(len(s))
	*w = append(*w, s...)
}

// Reader reads what a Writer has built. After the first error, all methods return zero values.
type Reader struct{ varint.Reader }

// ErrDamaged is the error of a Reader. Never change it.
var ErrDamaged = wire.NewError(wire.Internal, "a message between nodes is damaged")

// NewReader returns a Reader. The slices that it returns are views into body.
func NewReader(body []byte) *Reader { return &Reader{varint.Reader{Unread: body}} }

// Int reads a number below 2^31.
func (r *Reader) Int() int { return int(r.AtMost(math.MaxInt32)) }

// Count reads the length of a list whose items have at least one byte each.
func (r *Reader) Count() int { return r.Reader.Count(1) }

// Bool reads 0 or 1.
func (r *Reader) Bool() bool { return r.Number() != 0 }

// Rest reads all remaining bytes.
func (r *Reader) Rest() []byte {
	rest := r.Unread
	r.Unread = nil
	return rest
}

// More reports whether bytes remain. A list at the end of a body needs no length.
func (r *Reader) More() bool { return len(r.Unread) > 0 }

// Err returns ErrDamaged if a method has met the end of the body or an invalid number.
func (r *Reader) Err() error {
	if r.Failed {
		return ErrDamaged
	}
	return nil
}
