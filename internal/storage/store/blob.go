package store

import "iter"

// Blob gives access to parts of a string or a Bloom filter. Its bytes are those of a block, or of an
// overlay. The time of each method depends only on the length of the part. A Blob is valid as long as
// Entry.Value would be. The zero value is empty.
type Blob struct {
	bytes   []byte
	overlay *overlay // replaces bytes; may be nil
	// sharers have the block as their original, and must get the old bytes before Write changes them.
	sharers []*overlay
}

// Blob returns the value of an entry whose kind is a blob, for reading. Each call decompresses a compressed
// value, so use Bytes if the length is enough.
func (e *Entry) Blob() Blob { return Blob{bytes: e.plain(), overlay: e.overlay} }

// Long reports whether the value is a blob that Pin, PutShared and Undo share instead of copying it.
func (e *Entry) Long() bool { return len(e.Value) > longBlob }

// Overlaid reports whether the entry is a copy of a Long value, from Pin or PutShared.
func (e *Entry) Overlaid() bool { return e.overlay != nil }

// Load makes Value valid. An entry lacks it in two cases:
//
//   - The value is compressed. Load decompresses it, and the result is valid as long as the entry.
//   - The entry is from Pin or PutShared, and the value is Long. Load may copy the value, so prefer Blob. It returns
//     false if the memory was refused. No stripe may be locked, except those of the copy.
func (e *Entry) Load() bool { return (e.overlay == nil && e.coder == nil) || e.load() }

func (e *Entry) load() bool {
	if e.coder != nil {
		e.Value = e.plain()
		e.coder = nil
		return true
	}
	e.Value = e.overlay.read(0, e.overlay.length)
	e.overlay = nil
	return e.Value != nil
}

// Len returns the length in bytes.
func (b Blob) Len() int {
	if b.overlay != nil {
		return b.overlay.length
	}
	return len(b.bytes)
}

// Read returns the bytes from the place from up to, but without, to. The caller must not change them, and
// they may or may not show later writes. Read returns nil if the memory for more than 32 KiB was refused.
func (b Blob) Read(from, to int) []byte {
	if b.overlay != nil {
		return b.overlay.read(from, to)
	}
	return b.bytes[from:to]
}

// Byte returns the byte at a place. Behind the end, all bytes are 0.
func (b Blob) Byte(at int) byte {
	if at >= b.Len() {
		return 0
	}
	return b.Read(at, at+1)[0]
}

// Parts is Read without a copy: it returns the bytes in parts, each with its place. A part is valid only during
// its iteration of the loop. The body must be short and must not use the blob, because writers may wait.
func (b Blob) Parts(from, to int) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		if b.overlay != nil {
			b.overlay.eachPart(from, to, yield)
		} else if from < to {
			yield(from, b.bytes[from:to])
		}
	}
}

// Write overwrites bytes of a Blob that Stripe.Edit has returned. They must lie within its length.
func (b Blob) Write(at int, part []byte) {
	if b.overlay != nil {
		b.overlay.write(at, part)
		return
	}
	for _, o := range b.sharers {
		o.keep(at, at+len(part))
	}
	copy(b.bytes[at:], part)
}

// SetBits is Write for the bits of a mask in one byte. The compiler inlines it, so the cache misses of
// several calls overlap.
func (b *Blob) SetBits(at int, mask byte) {
	if b.overlay == nil && b.sharers == nil {
		b.bytes[at] |= mask
	} else {
		b.setSharedBits(at, mask)
	}
}

func (b *Blob) setSharedBits(at int, mask byte) { b.Write(at, []byte{b.Byte(at) | mask}) }
