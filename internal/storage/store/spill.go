package store

import "unsafe"

// A TableView is a point-in-time image of a table. While one is open, a write first copies the old
// entries of the key's whole bucket into the view's queue of buffers, so 1,000 deletions of 4 kB
// values can queue 50 MB within a few milliseconds. The view's reader cannot keep up with that, and
// backpressure does not help, because deletions and committed log entries never wait for memory.
// When the memory budget runs low, writers therefore spill the view's full buffers to a file, and
// the reader loads them back when it reaches them.

// A Spill stores a view's buffers outside of memory. Its methods must be safe for concurrent use.
type Spill interface {
	// Put stores a copy of buf and returns its position. It is called with a stripe locked, so it
	// must not block for long.
	Put(buf []byte) (at int64, err error)
	// Get fills buf with exactly the bytes that Put stored at the given position, or returns an
	// error.
	Get(buf []byte, at int64) error
	Close()
}

// SpillTo allows the view to spill to s when memory is low. The view closes s when it is closed
// itself. If s.Get fails, the view is canceled, so the reader must check Cancelled after every call
// to Next.
func (i *TableView) SpillTo(s Spill) { i.spill.Store(&s) }

// Spills reports whether the view has written to its Spill. If it has, the reader should speed up
// to limit the use of disk space.
func (i *TableView) Spills() bool { return i.spills.Load() }

func (b entryBuffer) bytes() []byte { return unsafe.Slice((*byte)(b.p), b.len) }

// spillLast writes the last buffer in the queue to the view's Spill, if there is one and memory is
// low. A view has one queue per lock stripe, held by a stripeView. spillLast is called just before
// a new buffer is added to the queue, and it leaves the old buffer's memory in v.spare to be reused
// for the new one. The spilled buffer keeps its place in the queue, with a nil pointer and its
// position in the file. The stripe must be locked.
func (v *stripeView) spillLast() {
	spill := v.view.spill.Load()
	if spill == nil || len(v.queue) == 0 || !v.shard.mem.viewsShouldSpill() {
		return
	}
	b := &v.queue[len(v.queue)-1]
	at, err := (*spill).Put(b.bytes())
	if err != nil {
		return // keep it in memory; writes will wait or cancel the view
	}
	v.view.spills.Store(true)
	v.free(v.spare)
	v.spare = entryBuffer{p: b.p, size: b.size}
	b.p = nil
	b.spilledAt = at
}

// load returns a queued buffer, first reading it back into memory if it was spilled. If the read
// fails, load cancels the view and returns an empty buffer. Any large collections that the lost
// entries refer to then remain allocated until the table is cleared.
func (v *stripeView) load(b entryBuffer) entryBuffer {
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
