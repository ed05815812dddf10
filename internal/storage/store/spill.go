package store

import "unsafe"

// A write saves a whole range of entries for a view: 1,000 deletions of 4 kB values can save 50 MB in a few
// milliseconds. Deletions and committed entries never wait for memory, so no reader can keep up with that. When the
// budget has no room, the writers therefore move the view's full buffers to a file.

// Spill stores the buffers of a view outside memory. Its methods are safe for concurrent use.
type Spill interface {
	// Put stores a copy of buf, and returns its position. A stripe is locked, so Put must not block for long.
	Put(buf []byte) (at int64, err error)
	// Get fills buf with exactly the bytes that Put has stored, or fails.
	Get(buf []byte, at int64) error
	Close()
}

// SpillTo lets the view use s when memory is short, and close it at the end. A failure of Get cancels the view, so the
// reader must call Cancelled after each call of Next.
func (i *TableView) SpillTo(s Spill) { i.spill.Store(&s) }

// Spills reports whether the view has used its Spill. The reader should then hurry, which saves disk space.
func (i *TableView) Spills() bool { return i.spills.Load() }

func (b saved) bytes() []byte { return unsafe.Slice((*byte)(b.p), b.len) }

// spillLast moves the last buffer of the queue out of memory, if that is necessary and possible. Its memory becomes
// the spare buffer. The stripe is locked.
func (v *stripeView) spillLast() {
	spill := v.view.spill.Load()
	if spill == nil || len(v.queue) == 0 || !v.shard.mem.viewsShouldSpill() {
		return
	}
	b := &v.queue[len(v.queue)-1]
	at, err := (*spill).Put(b.bytes())
	if err != nil {
		return // writes will wait for the reader, or cancel the view
	}
	v.view.spills.Store(true)
	v.free(v.spare)
	v.spare = saved{p: b.p, size: b.size}
	b.p = nil
	b.spilledAt = at
}

// load returns a buffer of the queue in memory. If the disk fails, it cancels the view and returns an empty buffer. The
// large values that the lost entries refer to then stay allocated until the table is cleared.
func (v *stripeView) load(b saved) saved {
	if b.p != nil {
		return b
	}
	b.p = v.allocate(b.size)
	if err := (*v.view.spill.Load()).Get(b.bytes(), b.spilledAt); err != nil {
		v.view.cancelled.Store(true)
		b.len = 0
	}
	return b
}
