package store

import "iter"

// Blob provides random access to the bytes of a string or a Bloom filter. The bytes are stored
// either directly in a block or in an overlay, which is a copy-on-write copy of another block (see
// overlay.go). The cost of each method depends only on the length of the range that it accesses,
// not on the size of the blob.
//
// A Blob is valid for as long as Entry.Value would be. The zero value is an empty blob.
type Blob struct {
	bytes   []byte
	overlay *overlay // if not nil, used instead of bytes
	// sharers lists the overlays that are based on this block. Write must preserve the old bytes in
	// each of them before it modifies the block.
	sharers []*overlay
}

// BlobOf returns read access to bytes that are not in a table.
func BlobOf(bytes []byte) Blob { return Blob{bytes: bytes} }

// Blob returns read access to the value of an entry, which must be of a blob kind. A compressed
// value is decompressed on every call, so use Bytes if only the length is needed.
func (e *Entry) Blob() Blob { return Blob{bytes: e.plain(), overlay: e.overlay} }

// Long reports whether the value is a blob larger than 32 KiB. Views, Pin, PutShared and Undo
// share the memory of such a value instead of copying it.
func (e *Entry) Long() bool { return len(e.Value) > longBlob }

// Overlaid reports whether the entry's value is stored in an overlay, which is the case for a copy
// of a Long value made by a view, Pin or PutShared.
func (e *Entry) Overlaid() bool { return e.overlay != nil }

// Load makes e.Value valid and reports whether it succeeded. It is required in two cases:
//
//   - The value is compressed. Load decompresses it, and the result is valid for as long as the
//     entry is.
//   - The value is Long and the entry comes from a view, Pin or PutShared. Either Load or the
//     next write to the original may have to copy the whole value, so prefer Blob. Load returns
//     false if the memory for the copy is not available, which never happens for a view. The caller
//     must not hold any stripe locks other than those of the table that contains the copy.
func (e *Entry) Load() bool { return (e.overlay == nil && e.coder == nil) || e.load() }

// load is the slow path of Load, kept separate so that Load can be inlined.
func (e *Entry) load() bool {
	if e.coder != nil {
		e.Value = e.plain()
		e.coder = nil
		return true
	}
	e.Value = e.overlay.read(0, e.overlay.length)
	// Value now holds the bytes, unless read returned nil because memory was short.
	e.overlay = nil
	return e.Value != nil
}

// Len returns the length of the blob in bytes.
func (b Blob) Len() int {
	if b.overlay != nil {
		return b.overlay.length
	}
	return len(b.bytes)
}

// Read returns the bytes in the range [from, to). The caller must not modify them, and later writes
// may or may not be visible in them. Read returns nil if it needs more than 32 KiB of memory and
// that memory is not available.
func (b Blob) Read(from, to int) []byte {
	if b.overlay != nil {
		return b.overlay.read(from, to)
	}
	return b.bytes[from:to]
}

// AppendTo appends the bytes in the range [from, to) to dst. Unlike Read, it never needs a
// temporary copy, and never makes a writer copy the whole blob.
func (b Blob) AppendTo(dst []byte, from, to int) []byte {
	if b.overlay != nil {
		return b.overlay.appendTo(dst, from, to)
	}
	return append(dst, b.bytes[from:to]...)
}

// Byte returns the byte at offset at, or 0 if the offset is past the end.
func (b Blob) Byte(at int) byte {
	if at >= b.Len() {
		return 0
	}
	return b.Read(at, at+1)[0]
}

// Parts is like Read, but avoids copying by iterating over the range in parts, each with its
// offset. A part is valid only during its own iteration. Writers may be blocked while the loop body
// runs, so the body must be short and must not use the blob.
func (b Blob) Parts(from, to int) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		if b.overlay != nil {
			b.overlay.eachPart(from, to, yield)
		} else if from < to {
			yield(from, b.bytes[from:to])
		}
	}
}

// Write overwrites the bytes at offset at with part. The Blob must have been returned by
// Stripe.Edit, and the range must be within its length.
func (b Blob) Write(at int, part []byte) {
	if b.overlay != nil {
		b.overlay.write(at, part)
		return
	}
	for _, o := range b.sharers {
		o.preserve(at, at+len(part))
	}
	copy(b.bytes[at:], part)
}

// SetBits sets the bits in mask in the byte at offset at. It has the same requirements as Write.
// SetBits is small enough to be inlined, which allows the cache misses of consecutive calls to
// overlap.
func (b *Blob) SetBits(at int, mask byte) {
	if b.overlay == nil && b.sharers == nil {
		b.bytes[at] |= mask
	} else {
		b.setSharedBits(at, mask)
	}
}

// setSharedBits is the slow path of SetBits, for a blob that shares its bytes with a copy.
func (b *Blob) setSharedBits(at int, mask byte) { b.Write(at, []byte{b.Byte(at) | mask}) }
