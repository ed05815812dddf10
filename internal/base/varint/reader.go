package varint

import "encoding/binary"

// Reader reads fields. After a failure, Unread is empty and all fields are zero. The slices that it returns are
// views into the message.
type Reader struct {
	Unread []byte
	Failed bool
}

// Fail marks the message as invalid.
func (r *Reader) Fail() { r.Unread, r.Failed = nil, true }

// Number reads an unsigned varint.
func (r *Reader) Number() uint64 {
	n, size := binary.Uvarint(r.Unread)
	if size <= 0 {
		r.Fail()
		return 0
	}
	r.Unread = r.Unread[size:]
	return n
}

// Signed reads a signed varint.
func (r *Reader) Signed() int64 {
	n := r.Number()
	return int64(n>>1) ^ -int64(n&1) // the zigzag encoding of binary.AppendVarint
}

// AtMost reads a number. One above limit is a failure.
func (r *Reader) AtMost(limit uint64) uint64 {
	n := r.Number()
	if n > limit {
		r.Fail()
		return 0
	}
	return n
}

// Count reads the length of a list whose items have at least so many bytes each. So a damaged length cannot make
// the caller loop or allocate beyond the size of the message.
func (r *Reader) Count(itemBytes int) int {
	n := r.Number()
	if n > uint64(len(r.Unread)/itemBytes) {
		r.Fail()
		return 0
	}
	return int(n)
}

// Fixed reads n bytes.
func (r *Reader) Fixed(n uint64) []byte {
	if n > uint64(len(r.Unread)) {
		r.Fail()
		return nil
	}
	b := r.Unread[:n:n]
	r.Unread = r.Unread[n:]
	return b
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if b := r.Fixed(1); b != nil {
		return b[0]
	}
	return 0
}

// Bytes reads a length, and so many bytes.
func (r *Reader) Bytes() []byte { return r.Fixed(r.Number()) }

// Strings reads a length, and that many strings. They are copies.
func (r *Reader) Strings() (list []string) {
	for range r.Count(1) {
		list = append(list, string(r.Bytes()))
	}
	return list
}

// Append appends numbers as Reader.Number reads them.
func Append(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

// AppendBytes appends a string after its length, for Reader.Bytes.
func AppendBytes[S string | []byte](dst []byte, s S) []byte {
	return append(Append(dst, uint64(len(s))), s...)
}

// AppendStrings appends a list after its length, for Reader.Strings.
func AppendStrings(dst []byte, list []string) []byte {
	dst = Append(dst, uint64(len(list)))
	for _, s := range list {
		dst = AppendBytes(dst, s)
	}
	return dst
}
