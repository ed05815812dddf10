package varint

import "encoding/binary"

// Reader decodes the fields of a message in order. After a read fails, Failed is true, Unread is
// empty, and all further reads return zero values. Returned byte slices point into the message and
// are not copied.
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

// AtMost reads an unsigned varint, and fails if it is greater than limit.
func (r *Reader) AtMost(limit uint64) uint64 {
	n := r.Number()
	if n > limit {
		r.Fail()
		return 0
	}
	return n
}

// Count reads the length of a list whose items each occupy at least itemBytes bytes. It fails if
// the rest of the message is too short for that many items, so a corrupt length cannot make the
// caller loop or allocate out of proportion to the message's size.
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

// Bytes reads a length-prefixed byte string.
func (r *Reader) Bytes() []byte { return r.Fixed(r.Number()) }

// Strings reads a count followed by that many length-prefixed strings. The strings are copied out
// of the message.
func (r *Reader) Strings() (list []string) {
	for range r.Count(1) {
		list = append(list, string(r.Bytes()))
	}
	return list
}

// Append appends numbers to dst as unsigned varints, for Reader.Number to read.
func Append(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

// AppendBytes appends s to dst with a length prefix, for Reader.Bytes to read.
func AppendBytes[S string | []byte](dst []byte, s S) []byte {
	return append(Append(dst, uint64(len(s))), s...)
}

// AppendStrings appends a count and the strings in list to dst, for Reader.Strings to read.
func AppendStrings(dst []byte, list []string) []byte {
	dst = Append(dst, uint64(len(list)))
	for _, s := range list {
		dst = AppendBytes(dst, s)
	}
	return dst
}
