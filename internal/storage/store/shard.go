package store

import (
	"bytes"
	"hash/maphash"
	"math/bits"
	"unsafe"
)

// shard is the content of one stripe: a directory, its segments, and the heap that holds segments and
// entries. Clear gives the stripe a new shard; the old shard lives as long as views read it. Guarded by
// the stripe's lock.
//
// Invariants: the directory has 2^depth entries. A segment of depth d fills 2^(depth-d) of them, adjacent
// and aligned. An entry of 0 means that no key was ever stored there.
type shard struct {
	// read by every lookup
	dir   []uintptr // address of a segment | its depth: the address is a multiple of pageSize
	depth uint
	bits  uint // upper bits of the hash that choose the stripe
	shape
	seed       maphash.Seed
	hash       func(key []byte) uint64 // see Options.Hash
	layout     *layout                 // after SWAPDB; nil: keys lie under their own names
	translated []byte                  // see own
	flushes    *flushNumbers           // nil unless there are flushed entries; see flush.go
	heap
	nodes *nodeHeap // of large collections; the stripes of a table share it
	far   []farHeap // of other tables
	// coder is that of the stripe. A table without compression borrows one when PutCopy gives it a compressed value.
	coder *coder

	removed uint64 // see Stripe.HighestRemoved
	undo    *Undo  // records changes of trees; nil: none

	sharers  map[uint32][]*overlay // by ref: the overlays whose original is a block of this shard
	overlays map[string]*overlay   // by key: the values of PutShared. Their blocks have empty values

	nodesStay bool // Clear has replaced the shard, but not the node heap
	loading   bool // Stripe.Load is running

	atDepth    [cellBits + 1]uint32 // segments by depth
	count      int                  // entries; like expiring and kinds, it includes flushed ones
	expiring   int
	fieldsDue  int64             // the earliest segmentHeader.fieldsDue, except while ExpiredFields is in this shard
	kinds      [kindMask + 1]int // entries by kind
	bytes      int64             // in use
	unreported int64             // part of bytes that is not yet added to mem
	// Memory.Data counts bytes + extra: it adds trees, and leaves out the blocks that only views keep.
	extra           int64
	unreportedExtra int64
	cleared         bool   // the shard is no data: it was replaced, or a Mirror fills it
	uses            int64  // not yet added to mem; see countUses
	holds           int    // number of users: the stripe, and each view that reads the shard
	shrunk          bool   // entries were deleted: segments may be worth merging
	moves           uint32 // changes when entries may have moved, while the stripe is locked; see Collection.touch
	found           block  // of the last collection that Find has returned; see Collection.inPlace

	edited editedStrings

	tallies   [prefixes]tally
	flushed   tally  // the entries that wait to be purged. Memory.Data does not include them
	lastFlush uint64 // the number of the latest flush
}

// shape is the size of segments. It is fixed in production, and tiny in tests that need many splits.
type shape struct {
	ranges int
	stash  int
	walk   int // ranges that a view walks under one lock
	early  int // a segment splits with between this many entries and a third more, see due; 0: only when it is full
}

// fullShape returns the shape that fills a page: 1 header + 59 + 4 lines.
func fullShape() shape { return shape{ranges: 59, stash: 4, walk: 256, early: 530} }

func (p shape) slots() int { return (p.ranges + p.stash) * bucketSlots }

// next returns the bucket that takes the overflow of a range's own bucket.
func (p shape) next(rangeIndex int) int {
	rangeIndex++
	if rangeIndex < p.ranges {
		return rangeIndex
	}
	return 0
}

// book records that n more bytes are in use.
func (s *shard) book(n int64) {
	s.bytes += n
	s.unreported += n
	if s.mem.isLot(s.unreported) {
		s.mem.add(s.unreported)
		s.addData(s.unreported)
		s.unreported = 0
	}
}

// bookData records a change of Memory.Data without an allocation in this shard.
func (s *shard) bookData(n int64) {
	s.extra += n
	s.unreportedExtra += n
	if s.mem.isLot(s.unreportedExtra) {
		s.addData(s.unreportedExtra)
		s.unreportedExtra = 0
	}
}

func (s *shard) addData(n int64) {
	if !s.cleared {
		s.mem.data.Add(n)
	}
}

// data returns the shard's part of Memory.Data.
func (s *shard) data() int64 { return s.bytes + s.extra }

// clearData removes the whole shard from Memory.Data.
func (s *shard) clearData() {
	s.addData(s.unreported - s.bytes + s.unreportedExtra - s.extra)
	s.cleared = true
}

// countData undoes clearData.
func (s *shard) countData() {
	s.cleared = false
	s.addData(s.bytes - s.unreported + s.extra - s.unreportedExtra)
}

// index returns the directory entry of a cell.
func (s *shard) index(cell uint64) uint64 {
	return cell << (hashRest + s.bits) >> (64 - s.depth)
}

// segmentAt returns the segment of a cell and its place. If there is no segment, ok is false and the place
// is that of the directory entry.
func (s *shard) segmentAt(cell uint64) (g segment, at segmentPosition, ok bool) {
	d := s.dir[s.index(cell)]
	depth := s.depth
	if d != 0 {
		depth = uint(d & (pageSize - 1))
	}
	at.shift = s.bits + depth
	at.start = at.startOf(cell)
	return segmentOf(d), at, d != 0
}

// segmentOf converts a directory entry to a pointer. The memory does not belong to the garbage collector,
// or (heapSource) the chunk table keeps it alive.
func segmentOf(d uintptr) segment {
	d &^= pageSize - 1
	return segment{*(*unsafe.Pointer)(unsafe.Pointer(&d))}
}

// found is the position of an entry.
type found struct {
	g          segment
	at         segmentPosition
	rangeIndex int
	bucket     int
	slot       int
	ref        uint32
}

// find looks up a key. If the key is absent or flushed but has a segment, g, at.shift and range are set. touch sets
// at.start.
func (s *shard) find(h uint64, key []byte) (f found, ok bool) {
	ok = s.locate(h, key, &f)
	return f, ok
}

// locate is find for the paths of all commands. It fills f, which is zero: a copy of a struct whose fields
// were just written stalls the processor.
func (s *shard) locate(h uint64, key []byte, f *found) bool {
	h, key = s.own(h, key)
	d := s.dir[h<<s.bits>>(64-s.depth)]
	if d == 0 {
		return false
	}
	f.at.shift = s.bits + uint(d&(pageSize-1))
	f.g = segmentOf(d)
	f.rangeIndex = rangeOf(cellOf(h), f.at.shift, s.ranges)
	tag := tagOf(h)
	b := f.g.bucket(f.rangeIndex)
	if s.findIn(b, tag, key, f) {
		f.bucket = f.rangeIndex
	} else if b.meta&(nextMask|stashMask) == 0 || !s.findInOverflow(b, tag, key, f) {
		return false
	}
	return s.flushes == nil || !s.flushes.hides(f.g, key)
}

// findInOverflow searches outside the range's own bucket.
func (s *shard) findInOverflow(own *bucket, tag uint8, key []byte, f *found) bool {
	if own.inNext() > 0 {
		f.bucket = s.next(f.rangeIndex)
		if s.findIn(f.g.bucket(f.bucket), tag, key, f) {
			return true
		}
	}
	if own.inStash() > 0 {
		for f.bucket = s.ranges; f.bucket < s.ranges+s.stash; f.bucket++ {
			if s.findIn(f.g.bucket(f.bucket), tag, key, f) {
				return true
			}
		}
	}
	return false
}

func (s *shard) findIn(b *bucket, tag uint8, key []byte, f *found) bool {
	lo, hi := b.match(tag)
	for lo != 0 {
		i := bits.TrailingZeros64(lo) >> 3
		lo &= lo - 1
		if s.isKey(b.refs[i], key) {
			f.slot = i
			f.ref = b.refs[i]
			return true
		}
	}
	for hi != 0 {
		i := 8 + bits.TrailingZeros64(hi)>>3
		hi &= hi - 1
		if s.isKey(b.refs[i], key) {
			f.slot = i
			f.ref = b.refs[i]
			return true
		}
	}
	return false
}

func (s *shard) isKey(ref uint32, key []byte) bool {
	return ref != 0 && bytes.Equal(s.block(ref).key(), key)
}

// blockOf returns the block of a key. Its address is nil if the key is absent.
func (s *shard) blockOf(h uint64, key []byte) (b block) {
	if f, ok := s.find(h, key); ok {
		b = s.block(f.ref)
	}
	return b
}

// peek fills e with the entry of a key as it is stored, even if it has expired. Unlike Stripe.Find, it does not
// count as a use.
func (s *shard) peek(h uint64, key []byte, e *Entry) (found bool) {
	b := s.blockOf(h, key)
	if b.p != nil {
		s.entry(b, e)
	}
	return b.p != nil
}

func (s *shard) block(ref uint32) block {
	c, offset := splitRef(ref, entryUnitShift)
	return block{unsafe.Add(s.chunks[c].base, offset)}
}

// version returns the version of an entry.
func (s *shard) version(ref uint32) uint64 {
	h := s.block(ref).header()
	return h.Version
}

// hashOf returns the hash of the entry in a block.
func (s *shard) hashOf(ref uint32) uint64 {
	return hashKey(s.seed, s.hash, s.block(ref).key())
}

// refsOfRange collects the entries of one range from wherever they are in the segment. dst has room for the
// maximum.
func (s *shard) refsOfRange(g segment, at segmentPosition, rangeIndex int, dst *[maxRangeEntries]uint32) (n int) {
	b := g.bucket(rangeIndex)
	prev := rangeIndex - 1
	if prev < 0 {
		prev = s.ranges - 1
	}
	hasOtherRanges := s.ranges > 1 && g.bucket(prev).inNext() > 0
	n = s.collectBucket(b, at, rangeIndex, hasOtherRanges, dst, 0)
	if b.inNext() > 0 {
		n = s.collectBucket(g.bucket(s.next(rangeIndex)), at, rangeIndex, true, dst, n)
	}
	if b.inStash() > 0 {
		for i := s.ranges; i < s.ranges+s.stash; i++ {
			n = s.collectBucket(g.bucket(i), at, rangeIndex, true, dst, n)
		}
	}
	return n
}

// eachFound calls remove with the position of each entry of a segment for which match returns true.
func (s *shard) eachFound(g segment, at segmentPosition, match func(ref uint32) bool, remove func(f *found)) {
	f := found{g: g, at: at}
	for f.bucket = range s.ranges + s.stash {
		s.fetch(g, f.bucket+fetchAhead)
		for f.slot, f.ref = range g.bucket(f.bucket).refs {
			if f.ref != 0 && match(f.ref) {
				f.rangeIndex = rangeOf(cellOf(s.hashOf(f.ref)), at.shift, s.ranges)
				remove(&f)
			}
		}
	}
}

// maxRangeEntries is the maximum number of entries of a range: its bucket, plus two counters of 4 bits.
const maxRangeEntries = bucketSlots + 15 + 15

func (s *shard) collectBucket(
	b *bucket, at segmentPosition, rangeIndex int, check bool, dst *[maxRangeEntries]uint32, n int,
) int {
	for _, ref := range b.refs {
		if ref == 0 || (check && rangeOf(cellOf(s.hashOf(ref)), at.shift, s.ranges) != rangeIndex) {
			continue
		}
		dst[n] = ref
		n++
	}
	return n
}
