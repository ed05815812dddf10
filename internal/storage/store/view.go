package store

import (
	"math/bits"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/invariants"
)

// TableView is a point-in-time view of a table, read while the table is written. It belongs to one goroutine.
//
// It is copy-on-write by bucket range. The iterator walks the ranges of each stripe in order. A writer that is about
// to change a range checks whether a running view still needs it. If so, the writer first copies the
// entries of the range to that view's queue, and stores the number of the newest view in the range. The
// iterator skips ranges that are marked in this way. Each range, as it was at the start, thus reaches Next
// exactly once: from the queue or from the walk.
//
// Large blocks are not copied but pinned. A writer that changes a pinned block moves the entry to another
// block. Of a large collection, the view gets a reference to the root; writers then copy the nodes that they
// change.
//
// A view keeps in memory only the entries that writers have changed and Next has not yet returned: Next
// empties the queues before it continues the walk.
type TableView struct {
	table  *Table
	len    int
	views  []stripeView
	queued atomic.Uint64 // stripes whose view has entries in its queue

	cancellable, cancelled atomic.Bool           // see AllowCancel
	spill                  atomic.Pointer[Spill] // see SpillTo
	spills                 atomic.Bool

	at     int // stripe that the walk has reached
	from   *stripeView
	ready  []saved // taken from from's queue, not yet returned by Next
	handed saved   // buffer that Next returned last
	given  int
	large  flattener
	coder  coder // for the entries of handed
}

// stripeView is the part of a view that belongs to one stripe. Guarded by the stripe's lock, except for fields
// that never change.
type stripeView struct {
	view    *TableView
	stripe  *Stripe
	shard   *shard
	bit     uint64
	number  uint32        // number of this view among those of the stripe
	layout  *layout       // of the view's moment
	flushes *flushNumbers // of the view's moment
	pos     uint64        // first cell that the walk has not visited
	end     uint64
	queue   []saved
	spare   saved
}

// saved is a buffer of entries outside the Go heap. Each entry is a length followed by the start of a
// block, or 0 and a ref for a pinned block.
type saved struct {
	p         unsafe.Pointer // nil: the entries are in the Spill
	size      int
	len       int
	spilledAt int64
}

const (
	savedSize  = 64 << 10
	walkBytes  = 16 << 10 // a walk holds the lock for about this many bytes at most, or for shape.walk ranges
	savedFixed = 8        // length or 0, ref
)

// NewView begins a view. It locks all stripes for an instant. The caller makes sure that no write is half
// applied at that time.
func (t *Table) NewView() *TableView {
	t.viewMu.Lock()
	defer t.viewMu.Unlock()
	t.LockAll()
	defer t.UnlockAll()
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
		s.shard.holds++
		i.len += s.shard.liveEntries()
		s.views = append(s.views, v)
		s.newest = t.lastView
	}
	return i
}

// Len returns the number of entries in the view. Next returns exactly as many, where the parts of a large
// collection count as one.
func (i *TableView) Len() int { return i.len }

// AllowCancel lets writers stop saving entries for the view when the budget is exhausted. A reader that waits for
// its disk could not close the view in time. The reader must then call Cancelled after each call of Next.
func (i *TableView) AllowCancel() {
	if i.views != nil && !i.cancellable.Swap(true) {
		i.table.mem.cancellableViews.Add(1)
	}
}

// Cancelled reports whether the view has lost entries. It is useless then, and must be closed.
func (i *TableView) Cancelled() bool { return i.cancelled.Load() }

// staysComplete reports whether a writer must save entries for the view. Otherwise the view is cancelled.
func (i *TableView) staysComplete() bool {
	if i.cancellable.Load() && i.table.mem.ViewLevel() == footprint.Exhausted {
		i.cancelled.Store(true)
	}
	return !i.Cancelled()
}

// Next appends more entries to dst[:0]. An empty result means the end of the view. The entries are valid
// until the next call of Next or Close. A large collection comes in several parts (Entry.Part).
func (i *TableView) Next(dst []Entry) []Entry {
	dst = dst[:0]
	for len(dst) == 0 {
		if len(i.large.waiting) > 0 {
			dst = append(dst, i.large.read())
			if dst[0].Part == NextPart {
				return dst
			}
			break
		}
		i.freeLastBuffer()
		if len(i.ready) == 0 && !i.fetch() {
			if invariants.Enabled && !i.Cancelled() {
				invariants.Check(i.views == nil || i.given == i.len, "view of %d entries gave %d", i.len, i.given)
			}
			return dst
		}
		i.handed = i.from.load(i.ready[0])
		i.ready = i.ready[1:]
		dst = i.from.decode(i.handed, dst, &i.large)
	}
	i.given += len(dst)
	return dst
}

// Close ends the view and frees its memory. It may be called at any time, and more than once.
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
	i.at = 0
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
	v.free(v.spare)
	v.view.table.drop(v.shard)
}

// freeLastBuffer frees the buffer that Next returned last.
func (i *TableView) freeLastBuffer() {
	b := i.handed
	if b.p == nil {
		return
	}
	i.handed = saved{}
	i.coder.release()
	v := i.from
	v.stripe.Lock()
	v.unpin(b)
	if v.spare.p == nil && b.size == savedSize {
		b.len = 0
		v.spare = b
		b = saved{}
	}
	v.stripe.Unlock()
	v.free(b)
}

// fetch fills ready: from the queues if writers have put entries there, otherwise by continuing the walk.
// It returns false at the end of the view.
func (i *TableView) fetch() bool {
	for len(i.ready) == 0 {
		n := i.at
		mask := i.queued.Load()
		if mask != 0 {
			n = bits.TrailingZeros64(mask)
		} else if n == len(i.views) {
			return false
		}
		v := &i.views[n]
		v.stripe.Lock()
		if mask == 0 {
			v.walk()
			if v.pos == v.end {
				v.detach()
				i.at++
			}
		}
		i.queued.And(^v.bit)
		i.from = v
		i.ready = v.queue
		v.queue = nil
		v.stripe.Unlock()
	}
	return true
}

// walk puts the next ranges into the view's own queue.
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

// save copies a range that is about to change to all views that need it.
func (s *Stripe) save(g segment, at segmentPosition, rangeIndex int) {
	b := g.bucket(rangeIndex)
	if b.savedForView() >= s.newest {
		return
	}
	start := at.rangeStart(rangeIndex, s.shard.ranges)
	for _, v := range s.views {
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

func (v *stripeView) put(ref uint32) int {
	b := v.shard.block(ref)
	h := b.header()
	n := h.len()
	if r := b.roots(); r != (roots{}) {
		nodes := v.shard.nodesOf(&r)
		r.each(nodes.retain)
		v.shard.useFar(nodes)
	} else if h.blockClass() >= firstRun && !h.compressed { // the size of a buffer bounds its decompressed values
		v.shard.pin(ref)
		n = 0
	}
	w := v.extend(savedFixed + n)
	le.PutUint32(w, uint32(n))
	le.PutUint32(w[4:], ref)
	copy(w[savedFixed:], b.bytes(0, n))
	return len(w)
}

// extend returns n more bytes of the queue.
func (v *stripeView) extend(n int) []byte {
	last := len(v.queue) - 1
	if last < 0 || v.queue[last].size-v.queue[last].len < n {
		v.spillLast()
		b := v.spare
		v.spare = saved{}
		if b.p != nil && b.size < n {
			v.free(b)
			b = saved{}
		}
		if b.p == nil {
			b.size = max(savedSize, int(pageRound(uint64(n))))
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

// allocate maps the memory for a buffer.
func (v *stripeView) allocate(size int) unsafe.Pointer {
	v.shard.mem.addSaved(int64(size))
	return v.stripe.table.src.alloc(uintptr(size))
}

// free unmaps a buffer.
func (v *stripeView) free(b saved) {
	if b.p != nil {
		v.stripe.table.src.free(b.p, uintptr(b.size))
		v.shard.mem.addSaved(-int64(b.size))
	}
}

// decode appends the entries of a buffer to dst, or to large.
func (v *stripeView) decode(b saved, dst []Entry, large *flattener) []Entry {
	for ref, at := b.next(0); at > 0; ref, at = b.next(at) {
		dst = append(dst, Entry{})
		e := &dst[len(dst)-1]
		if n := int(ref.n); n > 0 {
			v.decodeCopy(block{unsafe.Add(b.p, at-n)}, e)
			v.layout.show(e)
			if e.nodes != nil {
				large.add(e)
				dst = dst[:len(dst)-1]
			}
		} else {
			v.decodePinned(ref.ref, e)
		}
	}
	return dst
}

// decodeCopy fills e from the copy of a block. It needs the lock only to find the node heap of a
// large collection.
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

// decodePinned fills e from a pinned block. It needs the lock only for the chunk table: the block itself
// does not change.
func (v *stripeView) decodePinned(ref uint32, e *Entry) {
	v.stripe.Lock()
	v.shard.entry(v.shard.block(ref), e)
	v.stripe.Unlock()
	v.layout.show(e)
}

// savedRef is the fixed part of an entry in a buffer.
type savedRef struct{ n, ref uint32 }

// next reads the entry at an offset and returns the offset after it, or 0 at the end.
func (b saved) next(at int) (savedRef, int) {
	if at == b.len {
		return savedRef{}, 0
	}
	w := unsafe.Slice((*byte)(unsafe.Add(b.p, at)), savedFixed)
	r := savedRef{le.Uint32(w), le.Uint32(w[4:])}
	return r, at + savedFixed + int(r.n)
}

// unpin releases the pinned blocks and the trees of a buffer. The stripe is locked.
func (v *stripeView) unpin(b saved) {
	if b.p == nil {
		return
	}
	for r, at := b.next(0); at > 0; r, at = b.next(at) {
		if r.n == 0 {
			v.shard.unpin(r.ref)
			continue
		}
		trees := block{unsafe.Add(b.p, at-int(r.n))}.roots()
		trees.each(v.shard.nodesOf(&trees).drop)
		v.shard.leaveFar(trees.far)
	}
}

// detach removes the view from the stripe, so that writers save no more entries for it. The stripe is
// locked.
func (v *stripeView) detach() {
	s := v.stripe
	s.views = slices.DeleteFunc(s.views, func(other *stripeView) bool { return other == v })
	s.newest = 0
	if n := len(s.views); n > 0 {
		s.newest = s.views[n-1].number
	}
}

// renumber restarts the numbers of views when 24 bits are used up. Running views become 1, 2, …, and a
// range that was saved for the first k of them becomes k. All stripes are locked.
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

// stripeRange returns the cells of stripe n.
func (s *shard) stripeRange(n int) (from, end uint64) {
	unit := uint64(1) << (cellBits - s.bits)
	return uint64(n) * unit, uint64(n+1) * unit
}
