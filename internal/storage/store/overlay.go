package store

import (
	"slices"
	"sync"
)

// An overlay is a copy-on-write copy of a long blob: it takes the same short time for 40 KiB and for
// 500 MiB. It reads the block of the original, except for the pages of which it has its own copy:
//
//	original   │ a │ B │ c │ d │        a writer has changed b to B, in place
//	pages      │   │ b │   │ D │ E │    the overlay's owner has changed d to D, and has added E
//	overlay    │ a │ b │ c │ D │ E │
//
// A page is copied before either side first changes it. If the original is deleted, replaced or moved,
// its block stays until the overlay is closed. So the overlay always shows the moment of its creation,
// and its own writes. It serves the copies of scripts (PutShared), long reads (Pin) and the Undo log.
type overlay struct {
	original []byte
	// The block of the original. stripe is nil if its lock is held for the whole life of the overlay.
	stripe *Stripe
	shard  *shard
	ref    uint32

	// Only the goroutine of the owner uses these.
	length int
	admit  func(bytes int) bool // see Options.Admit; may be nil

	counters []*Memory // of the pages

	// mu is taken after the original's stripe. A reader holds it while it reads the original.
	mu    sync.Mutex
	pages map[int]*[PageBytes]byte // by number; guarded by mu
}

const (
	// longBlob is the length above which a blob is shared instead of copied. Its block can be pinned.
	longBlob = maxSpan
	// PageBytes is the unit in which an overlay copies. It is small, because BF.ADD changes a bit in each of many pages.
	PageBytes = 256
	// pageMemory is the memory of a page, with its place in the map.
	pageMemory = PageBytes + 32
)

// newOverlay returns an overlay of a Long entry of s, which is locked. Its pages count for the table of s,
// and for the counters. If s is nil, the entry cannot change before the overlay is closed.
func newOverlay(s *Stripe, e *Entry, admit func(int) bool, counters ...*Memory) *overlay {
	o := &overlay{original: e.Value, length: len(e.Value), admit: admit, counters: counters}
	if s == nil {
		return o
	}
	d := s.shard
	f, _ := d.find(s.table.Hash(e.Key), e.Key)
	o.stripe = s
	o.shard = d
	o.ref = f.ref
	o.counters = append(o.counters, d.mem)
	d.pin(f.ref)
	d.holds++
	if d.sharers == nil {
		d.sharers = map[uint32][]*overlay{}
	}
	d.sharers[f.ref] = append(d.sharers[f.ref], o)
	return o
}

// stopSharing makes writers leave the block of the original as it is: they move to a copy of the whole
// block, as beside a view. The stripe is locked.
func (o *overlay) stopSharing() {
	sharers := o.shard.sharers
	sharers[o.ref] = slices.DeleteFunc(sharers[o.ref], func(other *overlay) bool { return other == o })
	if len(sharers[o.ref]) == 0 {
		delete(sharers, o.ref)
	}
}

// limitSharing is called before a writer changes so many bytes of a block. Each sharer would copy them. If
// that needs more memory than one copy of the whole blob, all stop sharing, and the writer makes that copy.
func (s *shard) limitSharing(ref uint32, changes int) {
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

// close ends the overlay. The original's stripe is not locked, unless newOverlay has got none.
func (o *overlay) close() {
	if s := o.stripe; s != nil {
		s.Lock()
		o.release()
		s.Unlock()
		s.table.unmapIfClosed()
	}
}

// release is close for a caller that holds the stripe's lock. The pages stay readable.
func (o *overlay) release() {
	o.stopSharing()
	o.count(-len(o.pages))
	o.shard.unpin(o.ref)
	o.stripe.table.drop(o.shard)
}

func (o *overlay) count(pages int) {
	for _, m := range o.counters {
		m.add(int64(pages) * pageMemory)
	}
}

// page returns the overlay's own copy of a page. The caller holds mu.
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

// keep is called before a writer changes these bytes of the original.
func (o *overlay) keep(from, to int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for at := from; at < min(to, len(o.original)); at += PageBytes - at%PageBytes {
		o.page(at / PageBytes)
	}
}

func (o *overlay) write(at int, part []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(part) > 0 {
		n := copy(o.page(at / PageBytes)[at%PageBytes:], part)
		part = part[n:]
		at += n
	}
}

// partAt returns the bytes from a place on, as far as they lie together. The caller holds mu.
func (o *overlay) partAt(at int) []byte {
	rest := PageBytes - at%PageBytes
	switch page := o.pages[at/PageBytes]; {
	case page != nil:
		return page[at%PageBytes:]
	case at >= len(o.original):
		return make([]byte, rest)
	case len(o.pages) == 0:
		rest = longBlob // so that a writer does not wait long
	}
	return o.original[at:min(at+rest, len(o.original))]
}

func (o *overlay) eachPart(from, to int, yield func(at int, part []byte) bool) {
	for more := true; more && from < to; {
		o.mu.Lock()
		part := o.partAt(from)
		more = yield(from, part[:min(len(part), to-from)])
		o.mu.Unlock()
		from += len(part)
	}
}

func (o *overlay) read(from, to int) []byte {
	if to-from == o.length && o.freezeOriginal() {
		return o.original
	}
	if to-from > longBlob && o.admit != nil && !o.admit(to-from) {
		return nil
	}
	bytes := make([]byte, to-from)
	o.eachPart(from, to, func(at int, part []byte) bool {
		copy(bytes[at-from:], part)
		return true
	})
	return bytes
}

// freezeOriginal reports whether the original equals the overlay. If so, it will never change. So a
// reader of all bytes needs no copy, and the value is copied only if a writer really comes.
func (o *overlay) freezeOriginal() bool {
	if o.stripe == nil {
		return false
	}
	o.stripe.Lock() // no writer is in keep
	defer o.stripe.Unlock()
	equal := len(o.pages) == 0 && o.length == len(o.original)
	if equal {
		o.stopSharing()
	}
	return equal
}

// PutShared copies an entry of another table into t, in a short time for a value of any size: the copy
// shares the nodes of a large collection, and is an overlay of a Long blob. from is the entry's stripe,
// which is locked. It is nil if it stays locked until t is closed.
//
// t lacks the key. It belongs to one goroutine, and has no TableView, Tracker or Undo. While that goroutine
// uses t, it must not hold the lock of from.
func (t *Table) PutShared(from *Stripe, e *Entry, m Meta) {
	s, h := t.LockKey(e.Key)
	defer s.Unlock()
	if !e.Long() {
		s.PutCopy(h, e.Key, e, m)
		return
	}
	m.Kind = e.Kind
	s.Put(h, e.Key, nil, m)
	d := s.shard
	if d.overlays == nil {
		d.overlays = map[string]*overlay{}
	}
	d.overlays[string(e.Key)] = newOverlay(from, e, t.admit, t.mem)
	d.bookData(int64(len(e.Value)))
}

// dropOverlay closes the overlay of a key, if it has one.
func (s *shard) dropOverlay(key []byte) {
	if o := s.overlays[string(key)]; o != nil {
		delete(s.overlays, string(key))
		s.bookData(-int64(o.length))
		o.close()
	}
}
