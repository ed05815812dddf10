package resp

import (
	"math"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/base/budget"
)

// A Writer appends RESP replies to Buf using protocol version Proto, which is 2 or 3. For types
// that do not exist in RESP2, it writes the same substitute as Redis. To undo a partial reply, save
// len(w.Buf) beforehand and pass it to Truncate.
//
// BeginLimit can bound the size of a reply. Once the bound is exceeded, strings and headers are
// counted instead of stored; see Limit. A Writer from NewWriter charges its buffer to a Lease.
type Writer struct {
	Buf   []byte
	Proto int
	limit *Limit // set by BeginLimit; nil if there is no limit

	lease   *budget.Lease // pays for Buf; nil if nobody does
	charged int           // bytes that lease has paid
	attempt attempt
}

// OK writes +OK, the reply for a command that has no result.
func (w *Writer) OK() { w.short("+OK\r\n") }

// Simple writes a simple string. s must not contain CR or LF.
func (w *Writer) Simple(s string) {
	if w.mayNotFit(len(s)) && w.growOrSkip(1+len(s)+2) {
		return
	}
	w.put("+")
	w.put(s)
	w.crlf()
}

// Int writes an integer.
func (w *Writer) Int(v int64) { w.header(':', v) }

// Count writes a length or count as an integer.
func (w *Writer) Count(n int) { w.header(':', int64(n)) }

// Bulk writes a binary-safe string.
func (w *Writer) Bulk(b []byte) {
	if w.mayNotFit(len(b)) && w.growOrSkip(headerSize(int64(len(b)))+len(b)+2) {
		return
	}
	buf := w.Buf
	switch n := uint(len(b)); {
	case n < 10:
		buf = append(buf, '$', '0'+byte(n), '\r', '\n')
	case n < 100:
		buf = append(buf, '$', '0'+byte(n/10), '0'+byte(n%10), '\r', '\n')
	default:
		w.header('$', int64(n))
		buf = w.Buf
	}
	w.Buf = append(append(buf, b...), '\r', '\n')
}

// BulkFunc is like Bulk for a string of n bytes that is not available in one piece. appendTo must
// append exactly those bytes to its argument. It is not called if they exceed the limit.
func (w *Writer) BulkFunc(n int, appendTo func(dst []byte) []byte) {
	if w.mayNotFit(n) && w.growOrSkip(headerSize(int64(n))+n+2) {
		return
	}
	w.header('$', int64(n))
	w.Buf = appendTo(slices.Grow(w.Buf, n+2))
	w.crlf()
}

// BulkString is like Bulk, but takes a string.
func (w *Writer) BulkString(s string) {
	if w.mayNotFit(len(s)) && w.growOrSkip(headerSize(int64(len(s)))+len(s)+2) {
		return
	}
	w.header('$', int64(len(s)))
	w.put(s)
	w.crlf()
}

// BulkInt writes an integer as a bulk string.
func (w *Writer) BulkInt(v int64) {
	var digits [20]byte
	w.Bulk(strconv.AppendInt(digits[:0], v, 10))
}

// Null writes a null string, which indicates a missing value.
func (w *Writer) Null() {
	if w.Proto >= 3 {
		w.short("_\r\n")
		return
	}
	w.short("$-1\r\n")
}

// NullArray writes a null array.
func (w *Writer) NullArray() {
	if w.Proto >= 3 {
		w.short("_\r\n")
		return
	}
	w.short("*-1\r\n")
}

// Array writes an array header. The caller must then write n values.
func (w *Writer) Array(n int) { w.header('*', int64(n)) }

// Map writes a map header. The caller must then write n pairs of values. In RESP2, a map is an
// array of 2n values.
func (w *Writer) Map(n int) {
	if w.Proto >= 3 {
		w.header('%', int64(n))
		return
	}
	w.header('*', 2*int64(n))
}

// Set writes a set header. The caller must then write n values. In RESP2, a set is an array.
func (w *Writer) Set(n int) { w.aggregate('~', n) }

// Push writes the header of a push message, which is not a reply to any request. The caller must
// then write n values. In RESP2, a push is an array.
func (w *Writer) Push(n int) { w.aggregate('>', n) }

func (w *Writer) aggregate(kind byte, n int) {
	if w.Proto < 3 {
		kind = '*'
	}
	w.header(kind, int64(n))
}

// Bool writes a boolean. In RESP2, it writes the integer 1 or 0.
func (w *Writer) Bool(v bool) {
	switch {
	case w.Proto >= 3 && v:
		w.short("#t\r\n")
	case w.Proto >= 3:
		w.short("#f\r\n")
	case v:
		w.Int(1)
	default:
		w.Int(0)
	}
}

// Double writes a floating-point number, formatted by AppendDouble. In RESP2, it writes the same
// text as a bulk string.
func (w *Writer) Double(v float64) {
	var scratch [32]byte
	w.DoubleText(AppendDouble(scratch[:0], v))
}

// DoubleText is like Double, for a number that is already formatted.
func (w *Writer) DoubleText(digits []byte) {
	if w.Proto < 3 {
		w.Bulk(digits)
		return
	}
	if w.mayNotFit(len(digits)) && w.growOrSkip(1+len(digits)+2) {
		return
	}
	w.put(",")
	w.Buf = append(w.Buf, digits...)
	w.crlf()
}

// AppendDouble appends v in the same format as Redis. Whole numbers below 2^62 are written in full.
// Other numbers use a short sequence of digits that identifies them, as in "1.5", "1e-7" and
// "1e+20".
func AppendDouble(dst []byte, v float64) []byte {
	switch {
	case math.IsInf(v, 1):
		return append(dst, "inf"...)
	case math.IsInf(v, -1):
		return append(dst, "-inf"...)
	case math.IsNaN(v):
		return append(dst, "nan"...)
	}
	i := int64(v)
	isInteger := math.Abs(v) < 1<<62 && float64(i) == v
	if isInteger && (i != 0 || !math.Signbit(v)) { // -0 keeps its sign
		return strconv.AppendInt(dst, i, 10)
	}
	if math.Signbit(v) {
		dst = append(dst, '-')
		v = -v
	}
	if v == 0 {
		return append(dst, '0')
	}
	const zeros = "00000000" // a number that needs more zeros is written with an exponent
	scratch, n, last := digitsOf(v)
	digits := scratch[:n]
	exp := last + n - 1
	// last and exp are the decimal exponents of the last and first digits. As in Redis, the cases
	// are: an integer with trailing zeros, scientific notation, a decimal point among the digits,
	// and a fraction with leading zeros.
	switch whole := exp + 1; {
	case last >= 0 && exp < len(digits)+7:
		dst = append(dst, digits...)
		return append(dst, zeros[:last]...)
	case last >= 0 || (last <= -7 && max(exp, -exp) >= 4):
		return appendScientific(dst, digits, exp)
	case whole > 0:
		return append(append(append(dst, digits[:whole]...), '.'), digits[whole:]...)
	default:
		dst = append(append(dst, "0."...), zeros[:-whole]...)
		return append(dst, digits...)
	}
}

func appendScientific(dst, digits []byte, exp int) []byte {
	dst = append(dst, digits[0])
	if len(digits) > 1 {
		dst = append(append(dst, '.'), digits[1:]...)
	}
	dst = append(dst, 'e')
	if exp >= 0 {
		dst = append(dst, '+')
	}
	return strconv.AppendInt(dst, int64(exp), 10)
}

// BigNumber writes an integer of any size, given as decimal digits. In RESP2, it writes a bulk
// string.
func (w *Writer) BigNumber(digits string) {
	if w.Proto < 3 {
		w.BulkString(digits)
		return
	}
	if w.mayNotFit(len(digits)) && w.growOrSkip(1+len(digits)+2) {
		return
	}
	w.put("(")
	w.put(digits)
	w.crlf()
}

// Verbatim writes a verbatim string. format is a three-letter code such as "txt" or "mkd"
// (Markdown). In RESP2, it writes only the text, as a bulk string.
func (w *Writer) Verbatim(format, text string) {
	if w.Proto < 3 {
		w.BulkString(text)
		return
	}
	// The length includes the three-letter format and the colon.
	size := len(text) + 4
	if w.mayNotFit(size) && w.growOrSkip(headerSize(int64(size))+size+2) {
		return
	}
	w.header('=', int64(size))
	w.put(format[:3])
	w.put(":")
	w.put(text)
	w.crlf()
}

// Error writes an error reply, replacing CR and LF with spaces. The message may quote client input,
// which could otherwise be used to forge another reply.
func (w *Writer) Error(e *Error) {
	// A Limit does not suppress an error, so that a command can still tell that it has failed.
	if size := len(e.Code) + len(e.Text) + len("- \r\n"); w.mayNotFit(size) && !w.grow(size, math.MaxInt) {
		return
	}
	w.put("-")
	w.errorText(e.Code)
	w.put(" ")
	w.errorText(e.Text)
	w.crlf()
}

// Errorf writes an error reply with the given code and a formatted message.
func (w *Writer) Errorf(code, format string, args ...any) {
	w.Error(Errorf(code, format, args...))
}

// Errf writes an error reply with the generic code ERR and a formatted message.
func (w *Writer) Errf(format string, args ...any) { w.Error(Errf(format, args...)) }

func (w *Writer) errorText(s string) {
	for i := range len(s) {
		c := s[i]
		if c == '\r' || c == '\n' {
			c = ' '
		}
		w.Buf = append(w.Buf, c)
	}
}

// Raw appends bytes that are already encoded, such as another node's reply.
func (w *Writer) Raw(encoded []byte) {
	if w.Reserve(len(encoded)) {
		w.Buf = append(w.Buf, encoded...)
	}
}

// Reserve makes room for n bytes that the caller will append to Buf itself. If it returns false,
// the bytes have been counted as part of a reply that is lost, and must not be appended.
func (w *Writer) Reserve(n int) bool { return !w.mayNotFit(n) || !w.growOrSkip(n) }

// short writes a complete value of a few bytes.
func (w *Writer) short(value string) {
	if w.Reserve(len(value)) {
		w.put(value)
	}
}

// Truncate discards all but the first length bytes of Buf.
func (w *Writer) Truncate(length int) { w.Buf = w.Buf[:length] }

func (w *Writer) put(s string) { w.Buf = append(w.Buf, s...) }

func (w *Writer) crlf() { w.Buf = append(w.Buf, '\r', '\n') }

// header writes the type byte, an integer and CR LF. It is optimized for small numbers, because lengths and
// counts are usually small.
func (w *Writer) header(kind byte, v int64) {
	if w.mayNotFit(0) && w.growOrSkip(headerSize(v)) {
		return
	}
	// A negative v converts to a huge number, and so takes the general path.
	if uint64(v) < 10 {
		w.Buf = append(w.Buf, kind, '0'+byte(v), '\r', '\n')
		return
	}
	if uint64(v) < 100 {
		w.Buf = append(w.Buf, kind, '0'+byte(v/10), '0'+byte(v%10), '\r', '\n')
		return
	}
	w.Buf = append(w.Buf, kind)
	w.Buf = strconv.AppendInt(w.Buf, v, 10)
	w.crlf()
}

// AppendCommand appends a command in the form that a client sends, an array of bulk strings.
func AppendCommand[T string | []byte](dst []byte, args []T) []byte {
	w := Writer{Buf: dst}
	w.Array(len(args))
	for _, arg := range args {
		w.header('$', int64(len(arg)))
		w.Buf = append(w.Buf, arg...)
		w.crlf()
	}
	return w.Buf
}
