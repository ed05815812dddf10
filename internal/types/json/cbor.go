package json

import (
	"math"
	"slices"
	"strconv"
	"unicode/utf8"
)

// cborReader converts CBOR (RFC 8949) to JSON text. One version of Redis's dump format stores JSON
// documents as CBOR, so RESTORE needs this conversion. The reader supports the subset that Redis
// writes, which consists of definite-length items and typed arrays of little-endian numbers (RFC
// 8746).
//
// Its methods consume data and append to text. On malformed input they set bad, which the caller
// checks once at the end.
type cborReader struct {
	data []byte
	text []byte
	bad  bool
}

// The CBOR major types.
const (
	cborUnsigned = iota
	cborNegative
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
	cborSimple
)

// cborToJSON converts data, which must hold exactly one CBOR item, to JSON text.
func cborToJSON(data []byte) ([]byte, error) {
	r := cborReader{data: data}
	r.item(0)
	if r.bad || len(r.data) > 0 {
		return nil, errBadValue
	}
	return r.text, nil
}

// take consumes and returns the next n bytes.
func (r *cborReader) take(n uint64) []byte {
	r.bad = r.bad || n > uint64(len(r.data))
	if r.bad {
		return nil
	}
	taken := r.data[:n]
	r.data = r.data[n:]
	return taken
}

// head reads an item's major type and argument. size is the number of bytes that the argument
// occupies after the initial byte.
func (r *cborReader) head() (major byte, argument uint64, size int) {
	// The initial byte has the major type in its top three bits. Its low five bits are the argument
	// itself if they are below 24, and 24 to 27 mean that the argument follows in 1, 2, 4 or 8
	// bytes.
	const firstSized, lastSized = 24, 27
	first := r.take(1)
	if r.bad {
		return 0, 0, 0
	}
	major = first[0] >> 5
	info := first[0] & 31
	if info < firstSized {
		return major, uint64(info), 0
	}
	r.bad = info > lastSized
	size = 1 << (info - firstSized)
	for _, b := range r.take(uint64(size)) {
		argument = argument<<8 | uint64(b)
	}
	return major, argument, size
}

// item converts one item. It does not check for errors that remain visible in the JSON text, such
// as a map key that is not a string, because the parser will reject those.
func (r *cborReader) item(depth int) {
	major, n, size := r.head()
	switch {
	case r.bad:
	case major == cborUnsigned:
		r.text = strconv.AppendUint(r.text, n, 10)
	case major == cborNegative && n <= math.MaxInt64:
		r.text = strconv.AppendInt(r.text, -1-int64(n), 10)
	case major == cborText:
		r.string(r.take(n))
	case (major == cborArray || major == cborMap) && depth < maxDepth:
		r.container(major == cborMap, n, depth+1)
	case major == cborTag:
		r.numbers(n)
	case major == cborSimple && size > 1:
		r.float(floatFromBits(n, size))
	// CBOR encodes false, true and null as the simple values 20, 21 and 22.
	case major == cborSimple && size == 0 && n >= 20 && n <= 22:
		r.text = append(r.text, [...]string{"false", "true", "null"}[n-20]...)
	default:
		r.bad = true
	}
}

func (r *cborReader) string(s []byte) {
	r.bad = r.bad || !utf8.Valid(s)
	r.text = append(appendAllEscaped(append(r.text, '"'), s), '"')
}

// container converts an array of n items or a map of n pairs.
func (r *cborReader) container(isMap bool, n uint64, depth int) {
	brackets := "[]"
	if isMap {
		brackets = "{}"
	}
	r.text = append(r.text, brackets[0])
	for i := uint64(0); i < n && !r.bad; i++ {
		if i > 0 {
			r.text = append(r.text, ',')
		}
		if isMap {
			r.item(depth)
			r.text = append(r.text, ':')
		}
		r.item(depth)
	}
	r.text = append(r.text, brackets[1])
}

func (r *cborReader) float(f float64) {
	r.bad = r.bad || math.IsNaN(f) || math.IsInf(f, 0)
	if !r.bad {
		var scratch [maxNumberBytes]byte
		r.text = append(r.text, value(appendFloat(scratch[:0], f)).body()...)
	}
}

// floatFromBits converts an IEEE 754 number of 2, 4 or 8 bytes.
func floatFromBits(bits uint64, size int) float64 {
	switch size {
	case 8:
		return math.Float64frombits(bits)
	case 4:
		return float64(math.Float32frombits(uint32(bits)))
	}
	// Half precision has 1 sign bit, 5 exponent bits and 10 fraction bits. An exponent of 0 marks a
	// subnormal number, and 31 an infinity or NaN, which JSON cannot represent. Otherwise the value
	// is (1 + fraction/1024) * 2^(exponent-15).
	sign := 1 - 2*float64(bits>>15)
	exponent := int(bits >> 10 & 31)
	fraction := float64(bits & 1023)
	switch exponent {
	case 0:
		return sign * math.Ldexp(fraction, -24)
	case 31:
		return math.NaN()
	}
	return sign * math.Ldexp(1024+fraction, exponent-25)
}

// numberType is the element type of a typed array.
type numberType struct {
	size   int // in bytes
	signed bool
	format *floatFormat // nil for integers
}

// numberTypeOf returns the element type of a typed array with the given tag. In RFC 8746, tags 64
// to 79 denote integers and tags 84 to 86 little-endian floats. The low two bits give the size, and
// for integers, bit 3 marks a signed type. Redis adds a tag of its own for bfloat16.
func numberTypeOf(tag uint64) (t numberType, ok bool) {
	const redisBF16 = 0x10000
	switch tag {
	case 64, 69, 70, 71, 72, 77, 78, 79:
		return numberType{size: 1 << (tag & 3), signed: tag&8 != 0}, true
	case 84, 85, 86:
		format := [...]*floatFormat{&fp16, &fp32, &fp64}[tag&3]
		return numberType{size: 2 << (tag & 3), format: format}, true
	case redisBF16:
		return numberType{size: 2, format: &bf16}, true
	}
	return t, false
}

// numbers converts the typed array that follows the given tag.
func (r *cborReader) numbers(tag uint64) {
	t, ok := numberTypeOf(tag)
	major, n, _ := r.head()
	data := r.take(n)
	if r.bad || !ok || major != cborBytes || len(data)%t.size != 0 {
		r.bad = true
		return
	}
	r.text = append(r.text, '[')
	for at := 0; at < len(data); at += t.size {
		if at > 0 {
			r.text = append(r.text, ',')
		}
		var bits uint64
		for _, b := range slices.Backward(data[at : at+t.size]) {
			bits = bits<<8 | uint64(b)
		}
		r.number(bits, t)
	}
	r.text = append(r.text, ']')
}

func (r *cborReader) number(bits uint64, t numberType) {
	switch unused := 64 - 8*t.size; {
	case t.signed:
		// Shifting left and then right extends the sign to 64 bits.
		r.text = strconv.AppendInt(r.text, int64(bits<<unused)>>unused, 10)
	case t.format == nil:
		r.text = strconv.AppendUint(r.text, bits, 10)
	case t.format == &bf16: // BF16 is the upper half of an FP32
		r.float(t.format.shorten(floatFromBits(bits<<16, 4)))
	default:
		r.float(t.format.shorten(floatFromBits(bits, t.size)))
	}
}
