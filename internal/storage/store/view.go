package store

import (
	"math/bits"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/invariants"
)

// TableView is an iterator over a point-in-time view of a table, which is how snapshots are taken.
// It can be read while the table continues to be written, but must be used by only one goroutine.
//
// A view is copy-on-write at the granularity of a bucket range, which is the set of entries that
// hash to one bucket. The reader walks the ranges of each lock stripe in order. Before a writer
// modifies a range, it checks whether any open view still needs the old contents. If so, it copies
// the range's entries to that view's queue and marks the range with the number of the newest view.
// The walk skips ranges that are marked with its own number or a higher one. As a result, Next
// returns each range exactly once and in its original state, either from the queue or from the
// walk.
//
// Large values are not copied. For a long blob, the view creates an overlay, into which writers
// copy the pages that they modify. For a large collection, it takes a reference to the roots, which
// forces writers to copy the nodes that they modify.
//
// Next drains the queues before it continues the walk, so a view holds on to only those entries
// that writers have saved and Next has not yet returned.
type TableView struct {
	table  *Table
	len    int
	views  []stripeView
	keys   *KeyView      // nil unless the view belongs to a KeyView
	queued atomic.Uint64 // mask of the stripes with a non-empty queue

	cancellable, cancelled atomic.Bool           // see AllowCancel
	spill                  atomic.Pointer[Spill] // see SpillTo
	spills                 atomic.Bool

	stripeIndex int // index of the stripe being walked
	from        *stripeView
	ready       []entryBuffer // buffers taken from the queue of from, not yet returned by Next
	current     entryBuffer   // the buffer that Next returned most recently
	returned    int
	large       flattener
	coder       coder // decompresses the entries in current
}

// stripeView is the state of a view for one stripe. Its mutable fields are guarded by the stripe
// lock.
type stripeView struct {
	view    *TableView
	stripe  *Stripe
	shard   *shard
	bit     uint64
	number  uint32        // increases with each view of the stripe
	layout  *layout       // as of the start of the view
	flushes *flushNumbers // as of the start of the view
	pos     uint64        // first cell that the walk has not yet visited
	end     uint64
	queue   []entryBuffer
	spare   entryBuffer
	blobs   map[uint32]*Entry // by ref: the long blobs in the view's buffers, each with an overlay
}

// entryBuffer is a buffer of saved entries, allocated outside the Go heap. Each entry consists of a
// length, a ref and a copy of that many bytes from the start of the entry's block. A length of 0
// means that the entry is in stripeView.blobs instead.
type entryBuffer struct {
	p         unsafe.Pointer // nil if the entries were moved to the Spill
	size      int
	len       int
	spilledAt int64
}

const (
	savedSize      = 64 << 10
	keyBufferSize  = 512      // replaces savedSize in a KeyView, whose stripes often have very few keys
	walkBytes      = 16 << 10 // the walk unlocks after about this many bytes, or after shape.walk ranges
	savedHeaderLen = 8        // size of an entry's length and ref
)

// NewView opens a view of the table's current contents. It briefly locks all stripes. The caller
// must ensure that no write is partially applied at that moment, and must close the view when done.
func (t *Table) NewView() *TableView {
	t.LockAll()
	defer t.UnlockAll()
	return t.newViewLocked()
}

func (t *Table) newViewLocked() *TableView {
	if t.lastView == maxView {
		t.renumber()
	}
	t.lastView++
	i := &TableView{table: t, views: make([]stripeView, len(t.stripes))}
	i.coder.pooled = true
	for n := range i.views {
		s := &t.stripes[n]
		v := &i.views[n]
		*v = stripeView{
			view:    i,
			stripe:  s,
			shard:   s.shard,
			bit:     1 << n,
			number:  t.lastView,
			layout:  s.shard.layout,
			flushes: s.shard.flushes,
		}
		v.pos, v.end = s.shard.stripeRange(n)
		s.shard.refCount++
		i.len += s.shard.liveEntries()
		s.views = append(s.views, v)
		s.newest = t.lastView
	}
	return i
}

// Len returns the number of entries in the view. Next returns exactly that many in total, counting
// all parts of a large collection as one entry.
func (i *TableView) Len() int { return i.len }

// AllowCancel permits writers to cancel the view, and stop saving entries for it, when the memory
// budget is exhausted. This is needed because a reader that is blocked on disk I/O may be unable to
// close the view in time. After calling AllowCancel, the reader must check Cancelled after every
// call to Next.
func (i *TableView) AllowCancel() {
	if i.views != nil && !i.cancellable.Swap(true) {
		i.table.mem.cancellableViews.Add(1)
	}
}

// Cancelled reports whether the view has lost entries. A canceled view is incomplete and must be
// closed.
func (i *TableView) Cancelled() bool { return i.cancelled.Load() }

// staysComplete reports whether writers must still save entries for the view. It first cancels the
// view if that is allowed and the memory budget is exhausted.
func (i *TableView) staysComplete() bool {
	if i.cancellable.Load() && i.table.mem.ViewLevel() == footprint.Exhausted {
		i.cancelled.Store(true)
	}
	return !i.Cancelled()
}

// Next appends the next few entries to dst[:0] and returns the result, which is empty at the end of
// the view. The entries are valid until the next call to Next or Close. A large collection is
// returned in parts (see Entry.Part). A blob of more than 32 KiB is Overlaid, so its bytes must be
// read with Entry.Blob or Entry.Load.
func (i *TableView) Next(dst []Entry) []Entry {
	dst = dst[:0]
	for len(dst) == 0 {
		if len(i.large.queue) > 0 {
			dst = append(dst, i.large.read())
			// A collection counts toward returned only once, for its first part.
			if dst[0].Part == NextPart {
				return dst
			}
			break
		}
		i.freeLastBuffer()
		for len(i.ready) == 0 {
			if i.fetch() {
				continue
			}
			if invariants.Enabled && !i.Cancelled() {
				invariants.Check(i.views == nil || i.returned == i.len, "view has %d entries, but Next returned %d",
					i.len, i.returned)
			}
			return dst
		}
		i.current = i.from.load(i.ready[0])
		i.ready = i.ready[1:]
		dst = i.from.decode(i.current, dst, &i.large)
	}
	i.returned += len(dst)
	return dst
}

// Close closes the view and frees its memory. It may be called before the end of the view, and more
// than once.
func (i *TableView) Close() {
	if i.views == nil {
		return
	}
	i.freeLastBuffer()
	for n := range i.views {
		v := &i.views[n]
		v.stripe.Lock()
		v.detach()
		v.stripe.Unlock()
	}
	for n := range i.views {
		v := &i.views[n]
		if v == i.from {
			v.queue = append(v.queue, i.ready...)
		}
		v.release()
	}
	if i.cancellable.Load() {
		i.table.mem.cancellableViews.Add(-1)
	}
	if spill := i.spill.Load(); spill != nil {
		(*spill).Close()
	}
	i.views = nil
	i.ready = nil
	i.stripeIndex = 0
	i.large = flattener{}
	i.queued.Store(0)
	i.table.unmapIfClosed()
}

// release frees the queue of a detached view.
func (v *stripeView) release() {
	for _, b := range v.queue {
		b = v.load(b)
		v.stripe.Lock()
		v.unpin(b)
		v.stripe.Unlock()
		v.free(b)
	}
	v.stripe.Lock()
	defer v.stripe.Unlock()
	for _, e := range v.blobs { // these were in spilled buffers that could not be read back
		e.overlay.release()
	}
	v.free(v.spare)
	v.view.table.drop(v.shard)
}

// freeLastBuffer releases the buffer that Next returned most recently, keeping it as the spare if
// possible.
func (i *TableView) freeLastBuffer() {
	b := i.current
	if b.p == nil {
		return
	}
	i.current = entryBuffer{}
	i.coder.release()
	v := i.from
	v.stripe.Lock()
	v.unpin(b)
	if v.spare.p == nil && b.size == i.bufferSize() {
		b.len = 0
		v.spare = b
		b = entryBuffer{}
	}
	v.stripe.Unlock()
	v.free(b)
}

// fetch refills ready. It prefers buffers that writers have queued, and otherwise takes one step of
// the walk, which may find nothing. It returns false at the end of the view.
func (i *TableView) fetch() bool {
	n := i.stripeIndex
	mask := i.queued.Load()
	if mask != 0 {
		n = bits.TrailingZeros64(mask)
	} else if n == len(i.views) {
		return false
	}
	v := &i.views[n]
	v.stripe.Lock()
	defer v.stripe.Unlock()
	if mask == 0 {
		if i.keys == nil || !v.walkSparse() {
			v.walk()
		}
		if v.pos == v.end {
			v.detach()
			i.stripeIndex++
		}
	}
	i.queued.And(^v.bit)
	i.from = v
	i.ready = v.queue
	v.queue = nil
	return true
}

// walk copies the next few ranges into the view's queue, skipping any that a writer has already
// saved. The stripe must be locked.
func (v *stripeView) walk() {
	d := v.shard
	for ranges, bytesLeft := d.walk, walkBytes; v.pos < v.end && ranges > 0 && bytesLeft > 0; ranges-- {
		g, at, ok := d.segmentAt(v.pos)
		if !ok || g.header().count == 0 {
			v.pos = at.end()
			continue
		}
		rangeIndex := rangeOf(v.pos, at.shift, d.ranges)
		for ; rangeIndex < d.ranges && ranges > 0 && bytesLeft > 0; rangeIndex++ {
			d.fetch(g, rangeIndex+fetchAhead)
			if g.bucket(rangeIndex).savedForView() < v.number {
				bytesLeft -= v.take(g, at, rangeIndex)
			}
			ranges--
		}
		v.pos = at.rangeStart(rangeIndex, d.ranges)
	}
}

// save copies a range that is about to be modified to the queue of every view that still needs it.
func (s *Stripe) save(g segment, at segmentPosition, rangeIndex int) {
	b := g.bucket(rangeIndex)
	if b.savedForView() >= s.newest {
		return
	}
	start := at.rangeStart(rangeIndex, s.shard.ranges)
	for _, v := range s.views {
		// A view needs the range if it was neither saved for that view earlier nor passed by the
		// view's walk.
		if b.savedForView() < v.number && start >= v.pos && v.view.staysComplete() {
			v.take(g, at, rangeIndex)
			v.view.queued.Or(v.bit)
		}
	}
	b.setSavedForView(s.newest)
}

// take copies the entries of a range to the view's queue and returns the number of bytes copied.
func (v *stripeView) take(g segment, at segmentPosition, rangeIndex int) (bytes int) {
	var refs [maxRangeEntries]uint32
	for _, ref := range refs[:v.shard.refsOfRange(g, at, rangeIndex, &refs)] {
		if !v.flushes.hides(g, v.shard.block(ref).key()) {
			bytes += v.put(ref)
		}
	}
	return bytes
}

// put appends one entry to the queue, sharing its block or retaining its trees if it is large. It
// returns the number of bytes appended.
func (v *stripeView) put(ref uint32) int {
	b := v.shard.block(ref)
	if v.view.keys != nil {
		return v.putKey(b)
	}
	h := b.header()
	n := h.len()
	if r := b.roots(); r != (roots{}) {
		nodes := v.shard.nodesOf(&r)
		r.each(nodes.retain)
		// If the nodes are in another table's heap, keep that heap mapped until unpin.
		v.shard.useFar(nodes)
	} else if h.valueLen > longBlob && !h.compressed {
		// Compressed values are always copied, so that the size of a buffer bounds how much is
		// decompressed at a time.
		v.shareBlob(ref)
		n = 0
	}
	w := v.extend(savedHeaderLen + n)
	le.PutUint32(w, uint32(n))
	le.PutUint32(w[4:], ref)
	copy(w[savedHeaderLen:], b.bytes(0, n))
	return len(w)
}

// shareBlob adds the long blob in the given block to v.blobs. The key stays in the block, where it
// never moves (see flagsFor).
func (v *stripeView) shareBlob(ref uint32) {
	e := new(Entry)
	v.shard.entry(v.shard.block(ref), e)
	e.overlay = newOverlay(nil, e, nil)
	e.overlay.share(v.stripe, v.shard, ref)
	e.Value = nil
	if v.blobs == nil {
		v.blobs = map[uint32]*Entry{}
	}
	v.blobs[ref] = e
}

// extend reserves n bytes at the end of the queue, starting a new buffer if necessary, and returns
// them.
func (v *stripeView) extend(n int) []byte {
	last := len(v.queue) - 1
	if last < 0 || v.queue[last].size-v.queue[last].len < n {
		v.spillLast()
		b := v.spare
		v.spare = entryBuffer{}
		if b.p != nil && b.size < n {
			v.free(b)
			b = entryBuffer{}
		}
		if b.p == nil {
			b.size = v.view.bufferSize()
			if n > b.size {
				b.size = int(pageRound(uint64(n)))
			}
			b.p = v.allocate(b.size)
		}
		v.queue = append(v.queue, b)
		last++
	}
	b := &v.queue[last]
	w := unsafe.Slice((*byte)(unsafe.Add(b.p, b.len)), n)
	b.len += n
	return w
}

// bufferSize returns the size of a buffer, unless a single entry needs more.
func (i *TableView) bufferSize() int {
	if i.keys != nil {
		return keyBufferSize
	}
	return savedSize
}

// allocate returns the memory for a buffer. A KeyView is usually too short-lived to be worth a
// system call, so it uses the Go heap.
func (v *stripeView) allocate(size int) unsafe.Pointer {
	v.shard.mem.addSaved(int64(size))
	if v.view.keys != nil {
		return unsafe.Pointer(unsafe.SliceData(make([]byte, size)))
	}
	return v.stripe.table.src.alloc(uintptr(size))
}

// free releases a buffer.
func (v *stripeView) free(b entryBuffer) {
	if b.p == nil {
		return
	}
	if v.view.keys == nil {
		v.stripe.table.src.free(b.p, uintptr(b.size))
	}
	v.shard.mem.addSaved(-int64(b.size))
}

// decode appends the entries in a buffer to dst, except for large collections, which it adds to
// large.
func (v *stripeView) decode(b entryBuffer, dst []Entry, large *flattener) []Entry {
	for ref, at := b.next(0); at > 0; ref, at = b.next(at) {
		dst = append(dst, Entry{})
		e := &dst[len(dst)-1]
		if n := int(ref.n); n > 0 {
			v.decodeCopy(block{unsafe.Add(b.p, at-n)}, e)
			v.layout.translateEntry(e)
			if e.nodes != nil {
				large.add(e)
				dst = dst[:len(dst)-1]
			}
		} else {
			v.decodeShared(ref.ref, e)
		}
	}
	return dst
}

// decodeCopy fills e from a copied block. It locks the stripe only for a large collection, in order
// to look up the node heap.
func (v *stripeView) decodeCopy(b block, e *Entry) {
	if b.u8(0)&flagTree != 0 {
		v.stripe.Lock()
		defer v.stripe.Unlock()
	}
	v.shard.entry(b, e)
	if e.coder != nil {
		v.view.coder.mem = e.coder.mem
		e.Value = v.view.coder.decompress(nil, e.stored())
		e.coder = nil
		e.compressedLen = 0
	}
}

// decodeShared fills e with an entry that shareBlob saved.
func (v *stripeView) decodeShared(ref uint32, e *Entry) {
	v.stripe.Lock()
	*e = *v.blobs[ref]
	v.stripe.Unlock()
	v.layout.translateEntry(e)
}

// savedRef is the fixed-size header of an entry in a buffer.
type savedRef struct{ n, ref uint32 }

// next returns the header of the entry at offset at, and the offset just past that entry. At the
// end of the buffer, the returned offset is 0.
func (b entryBuffer) next(at int) (savedRef, int) {
	if at == b.len {
		return savedRef{}, 0
	}
	w := unsafe.Slice((*byte)(unsafe.Add(b.p, at)), savedHeaderLen)
	r := savedRef{le.Uint32(w), le.Uint32(w[4:])}
	return r, at + savedHeaderLen + int(r.n)
}

// unpin releases the overlays and trees that a buffer refers to. The stripe must be locked.
func (v *stripeView) unpin(b entryBuffer) {
	if b.p == nil || v.view.keys != nil {
		return
	}
	for r, at := b.next(0); at > 0; r, at = b.next(at) {
		if r.n == 0 {
			v.blobs[r.ref].overlay.release()
			delete(v.blobs, r.ref)
			continue
		}
		trees := block{unsafe.Add(b.p, at-int(r.n))}.roots()
		trees.each(v.shard.nodesOf(&trees).drop)
		v.shard.releaseFar(trees.far)
	}
}

// detach removes the view from its stripe, so that writers stop saving entries for it. The stripe
// must be locked.
func (v *stripeView) detach() {
	s := v.stripe
	s.views = slices.DeleteFunc(s.views, func(other *stripeView) bool { return other == v })
	s.newest = 0
	if n := len(s.views); n > 0 {
		s.newest = s.views[n-1].number
	}
}

// renumber restarts view numbering when the 24-bit numbers are exhausted. The open views are
// renumbered 1, 2 and so on, and a range that has been saved for the first k of them is marked with
// k. All stripes must be locked.
func (t *Table) renumber() {
	t.lastView = 0
	for n := range t.stripes {
		s := &t.stripes[n]
		d := s.shard
		for cell, end := d.stripeRange(n); cell < end; {
			g, at, ok := d.segmentAt(cell)
			cell = at.end()
			for rangeIndex := 0; ok && rangeIndex < d.ranges; rangeIndex++ {
				k := uint32(0)
				for _, v := range s.views {
					if v.number <= g.bucket(rangeIndex).savedForView() {
						k++
					}
				}
				g.bucket(rangeIndex).setSavedForView(k)
			}
		}
		for k, v := range s.views {
			v.number = uint32(k + 1)
		}
		s.newest = uint32(len(s.views))
		t.lastView = max(t.lastView, s.newest)
	}
}

// stripeRange returns the range of cells [from, end) that belong to stripe n.
func (s *shard) stripeRange(n int) (from, end uint64) {
	unit := uint64(1) << (cellBits - s.bits)
	return uint64(n) * unit, uint64(n+1) * unit
}
