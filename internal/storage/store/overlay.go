package store

import (
	"slices"
	"sync"
)

// An overlay is a copy-on-write copy of a long blob. Creating one takes constant time, whether the
// blob is 40 KiB or 500 MiB. Reads go to the original's block, except for the pages that the
// overlay has copied:
//
//	original   │ a │ B │ c │ d │        a writer changed b to B in place
//	pages      │   │ b │   │ D │ E │    the overlay's owner changed d to D and appended E
//	overlay    │ a │ b │ c │ D │ E │
//
// A page is copied into the overlay before either side first modifies it. If the original is
// deleted, replaced or moved, its block is retained until the overlay is closed. The overlay
// therefore always shows the blob as it was when the overlay was created, plus the owner's own
// writes.
//
// Overlays are used for the values that scripts copy (PutShared), for long reads (Pin), for views
// and by the Undo log.
type overlay struct {
	original []byte
	// These fields locate the original's block. stripe is nil if the stripe stays locked for the
	// overlay's entire lifetime.
	stripe *Stripe
	shard  *shard
	ref    uint32

	// These fields are used only by the owner's goroutine.
	length int
	admit  func(bytes int) bool // approves a large allocation; may be nil; see Options.Admit

	counters []*Memory // charged for the copied pages

	// mu is acquired after the original's stripe lock. A reader must also hold it while reading the
	// original.
	mu    sync.Mutex
	pages map[int]*[PageBytes]byte // by page number; guarded by mu
}

const (
	// longBlob is the length above which a blob (a string or a Bloom filter) is shared instead of
	// copied. Larger blocks have their own reference count, so they can be pinned.
	longBlob = maxSpan
	// PageBytes is the granularity at which an overlay copies a blob. It is small because a single
	// BF.ADD changes one bit in each of many pages.
	PageBytes = 256
	// pageMemory is the memory used by one page, including its map entry.
	pageMemory = PageBytes + 32
)

// newOverlay returns an overlay of e, which must be a Long entry in the locked stripe s. Copied
// pages are charged to the Memory of s's table and to each of counters. s may be nil if the entry
// cannot change before the overlay is closed.
func newOverlay(s *Stripe, e *Entry, admit func(int) bool, counters ...*Memory) *overlay {
	o := &overlay{original: e.Value, length: len(e.Value), admit: admit, counters: counters}
	if s != nil {
		f, _ := s.shard.find(s.table.Hash(e.Key), e.Key)
		o.share(s, s.shard, f.ref)
	}
	return o
}

// share makes writers preserve the pages of the original, which is in the block ref of the shard d.
// The shard belongs to the locked stripe s, or did so until the table was cleared.
func (o *overlay) share(s *Stripe, d *shard, ref uint32) {
	o.stripe = s
	o.shard = d
	o.ref = ref
	o.counters = append(o.counters, d.mem)
	// Keep both the block and its shard alive, even if the key is deleted or the table is cleared.
	d.pin(ref)
	d.refCount++
	if d.sharers == nil {
		d.sharers = map[uint32][]*overlay{}
	}
	d.sharers[ref] = append(d.sharers[ref], o)
}

// stopSharing stops writers from modifying the original's block in place. The next writer copies
// the whole block instead. The stripe must be locked.
func (o *overlay) stopSharing() {
	sharers := o.shard.sharers
	sharers[o.ref] = slices.DeleteFunc(sharers[o.ref], func(other *overlay) bool { return other == o })
	if len(sharers[o.ref]) == 0 {
		delete(sharers, o.ref)
	}
}

// limitSharing must be called before a writer modifies the given number of bytes in a block. Every
// overlay that shares the block would have to copy those bytes. If the overlays would then use more
// memory in total than one copy of the whole blob, they all stop sharing, which forces the writer
// to make that copy instead.
func (s *shard) limitSharing(ref uint32, changes int) {
	// A single overlay never holds much more than one copy, so small writes can keep sharing.
	if len(s.sharers[ref]) <= 1 && changes <= longBlob {
		return
	}
	copied := 0
	for _, o := range s.sharers[ref] {
		o.mu.Lock()
		copied += len(o.pages)*pageMemory + changes
		o.mu.Unlock()
		if copied > len(o.original) {
			delete(s.sharers, ref)
			return
		}
	}
}

// close releases the overlay. The caller must not hold the original's stripe lock, unless the
// overlay was created with a nil stripe.
func (o *overlay) close() {
	if s := o.stripe; s != nil {
		s.Lock()
		o.release()
		s.Unlock()
		s.table.unmapIfClosed()
	}
}

// release is like close for a caller that holds the stripe lock. The copied pages remain readable
// afterward.
func (o *overlay) release() {
	o.stopSharing()
	o.count(-len(o.pages))
	o.shard.unpin(o.ref)
	o.stripe.table.drop(o.shard)
}

// count charges the given number of pages, which may be negative, to the memory counters.
func (o *overlay) count(pages int) {
	for _, m := range o.counters {
		m.add(int64(pages) * pageMemory)
	}
}

// page returns the overlay's private copy of a page, creating it if necessary. The caller must hold
// mu.
func (o *overlay) page(number int) *[PageBytes]byte {
	page := o.pages[number]
	if page != nil {
		return page
	}
	page = new([PageBytes]byte)
	copy(page[:], o.original[min(number*PageBytes, len(o.original)):])
	if o.pages == nil {
		o.pages = map[int]*[PageBytes]byte{}
	}
	o.pages[number] = page
	o.count(1)
	return page
}

// preserve copies the pages that cover the byte range [from, to) of the original. A writer calls it
// before modifying that range.
func (o *overlay) preserve(from, to int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for at := from; at < min(to, len(o.original)); at += PageBytes - at%PageBytes {
		o.page(at / PageBytes)
	}
}

// write copies part into the overlay's private pages at offset at. It never modifies the original.
func (o *overlay) write(at int, part []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(part) > 0 {
		n := copy(o.page(at / PageBytes)[at%PageBytes:], part)
		part = part[n:]
		at += n
	}
}

// partAt returns the contiguous piece of the blob that starts at offset at. The caller must hold
// mu.
func (o *overlay) partAt(at int) []byte {
	rest := PageBytes - at%PageBytes
	switch page := o.pages[at/PageBytes]; {
	case page != nil:
		return page[at%PageBytes:]
	// The overlay has grown past the original, and unwritten bytes read as zero.
	case at >= len(o.original):
		return make([]byte, rest)
	case len(o.pages) == 0:
		rest = longBlob // limits how long a writer can be blocked
	}
	return o.original[at:min(at+rest, len(o.original))]
}

// eachPart implements Blob.Parts. It holds mu while it calls yield.
func (o *overlay) eachPart(from, to int, yield func(at int, part []byte) bool) {
	for more := true; more && from < to; {
		o.mu.Lock()
		part := o.partAt(from)
		more = yield(from, part[:min(len(part), to-from)])
		o.mu.Unlock()
		from += len(part)
	}
}

// read returns the bytes in the range [from, to), usually as a copy. It returns nil if o.admit
// denies the memory for a large copy.
func (o *overlay) read(from, to int) []byte {
	if to-from == o.length && o.freezeOriginal() {
		return o.original
	}
	if to-from > longBlob && o.admit != nil && !o.admit(to-from) {
		return nil
	}
	return o.appendTo(make([]byte, 0, to-from), from, to)
}

// appendTo implements Blob.AppendTo.
func (o *overlay) appendTo(dst []byte, from, to int) []byte {
	dst = slices.Grow(dst, to-from) // writers must not wait for an allocation
	o.eachPart(from, to, func(_ int, part []byte) bool {
		dst = append(dst, part...)
		return true
	})
	return dst
}

// freezeOriginal reports whether the original still equals the overlay, and if so, ensures that the
// original never changes. A reader that needs the entire value can then use the original directly,
// and the value is copied only if a write actually occurs.
func (o *overlay) freezeOriginal() bool {
	if o.stripe == nil {
		return false
	}
	o.stripe.Lock() // excludes writers that call preserve
	defer o.stripe.Unlock()
	equal := len(o.pages) == 0 && o.length == len(o.original)
	if equal {
		o.stopSharing()
	}
	return equal
}

// PutShared copies an entry from another table into t in a time that does not depend on the size of
// the value. The copy of a large collection shares the original's nodes, and the copy of a Long
// blob is an overlay. src is the entry's stripe, which must be locked. It may be nil if that stripe
// stays locked until t is closed.
//
// The key must not exist in t. The table t must be used by a single goroutine and must not have a
// TableView, Tracker or Undo. That goroutine must not hold src's lock during later uses of t.
func (t *Table) PutShared(src *Stripe, e *Entry, m Meta) {
	s, h := t.LockKey(e.Key)
	defer s.Unlock()
	if !e.Long() {
		s.PutCopy(h, e.Key, e, m)
		return
	}
	m.Kind = e.Kind
	// The entry itself has an empty value, because reads go to the overlay.
	s.Put(h, e.Key, nil, m)
	d := s.shard
	if d.overlays == nil {
		d.overlays = map[string]*overlay{}
	}
	d.overlays[string(e.Key)] = newOverlay(src, e, t.admit, t.mem)
	d.addDataBytes(int64(len(e.Value)))
}

// dropOverlay closes the overlay of a key, if it has one.
func (s *shard) dropOverlay(key []byte) {
	if o := s.overlays[string(key)]; o != nil {
		delete(s.overlays, string(key))
		s.addDataBytes(-int64(o.length))
		o.close()
	}
}
