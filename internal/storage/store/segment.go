package store

import (
	"fmt"
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/base/prefetch"
)

// This file inserts and removes entries within a segment, and splits and merges segments as the
// table grows and shrinks (extendible hashing). A segment is one page of buckets that covers an
// interval of the hash space. A position in that space is called a cell, and a shard's directory
// maps cells to segments. See bucket.go for the layout of a segment, and position.go for the
// arithmetic on cells.

// newSegment allocates an empty segment without adding it to the directory.
func (s *shard) newSegment() segment {
	ref, p := s.newPage()
	g := segment{p}
	g.header().ref = ref
	g.header().purgedAt = s.lastFlush
	s.addBytes(pageSize)
	return g
}

func (s *shard) freeSegment(g segment) {
	ref := g.header().ref
	s.freeRun(s.chunkOf(ref), s.pageOf(ref), 1)
	s.addBytes(-pageSize)
}

// install points all directory entries that cover position at to segment g.
func (s *shard) install(g segment, at segmentPosition) {
	depth := at.shift - s.bits
	first := s.index(at.start)
	for i := range uint64(1) << (s.depth - depth) {
		s.dir[first+i] = uintptr(g.p) | uintptr(depth)
	}
	s.atDepth[depth]++
}

// insert adds an entry whose key is not yet in the shard, splitting its segment if necessary.
// database is the result of databaseBit for the key, and newest is the number of the stripe's
// newest view.
func (s *shard) insert(h uint64, ref uint32, expireAt int64, database uint32, newest uint32) {
	for {
		g, at, ok := s.segmentAt(cellOf(h))
		if !ok {
			g = s.newSegment()
			s.install(g, at)
			// The range was empty when the open views began, so mark it as saved to hide the new
			// entry from them.
			g.bucket(rangeOf(cellOf(h), at.shift, s.ranges)).setSavedForView(newest)
		}
		if !s.shouldSplit(g, at) && s.placeEntry(g, at, h, ref, expireAt) {
			g.header().databases |= database
			return
		}
		s.split(g, at)
	}
}

// shouldSplit reports whether a segment should be split even though it may still have free slots.
//
// Hashes are uniformly distributed, so all segments on a node fill up at about the same time. If
// segments split only when full, the splits would come in a burst each time the number of keys
// doubles, and requests would queue up behind them. To spread the splits out, each segment derives
// its own threshold from its position, for example 530 entries for one segment and 700 for another.
//
// The thresholds are slightly higher during Load. A loaded table has a different hash seed from the
// original, so more of its segments could exceed their thresholds by chance, which would make it
// larger than the original.
func (s *shard) shouldSplit(g segment, at segmentPosition) bool {
	// Fibonacci hashing (Knuth, TAOCP 6.4) spreads the thresholds evenly.
	const goldenRatio = 0x9E3779B97F4A7C15
	number := at.start >> (cellBits - at.shift)
	// fraction is a 16-bit value that scales the threshold's increase from zero up to a third.
	fraction := number * goldenRatio >> 48
	limit := s.minSplitThreshold + int(fraction*uint64(s.minSplitThreshold/3)>>16)
	if s.loading {
		limit += s.minSplitThreshold / 16
	}
	return s.minSplitThreshold > 0 && int(g.header().count) >= limit
}

// placeEntry stores ref in a free slot. It tries the bucket of the entry's own range, then the next
// bucket, and finally the stash. It returns false if no slot is available, which means that the
// segment is full.
func (s *shard) placeEntry(g segment, at segmentPosition, h uint64, ref uint32, expireAt int64) bool {
	rangeIndex := rangeOf(cellOf(h), at.shift, s.ranges)
	b := g.bucket(rangeIndex)
	tag := tagOf(h)
	if slot := b.vacant(); slot >= 0 {
		b.set(slot, tag, ref)
	} else if !s.placeInOverflow(g, rangeIndex, tag, ref) {
		return false
	}
	g.header().trees |= uint32(s.block(ref).u8(0) & flagTree)
	g.header().add(expireAt)
	return true
}

// placeInOverflow stores ref in the next bucket or the stash, and counts it in the meta field of
// its own bucket so that lookups know to search there. It returns false if no slot is free or the
// 4-bit counter would overflow.
func (s *shard) placeInOverflow(g segment, rangeIndex int, tag uint8, ref uint32) bool {
	b := g.bucket(rangeIndex)
	if s.ranges > 1 && b.inNext() < nextMask {
		next := g.bucket(s.next(rangeIndex))
		if slot := next.vacant(); slot >= 0 {
			next.set(slot, tag, ref)
			b.meta += nextOne
			return true
		}
	}
	if b.inStash() == stashMask/stashOne {
		return false
	}
	for i := s.ranges; i < s.ranges+s.stash; i++ {
		stash := g.bucket(i)
		if slot := stash.vacant(); slot >= 0 {
			stash.set(slot, tag, ref)
			b.meta += stashOne
			return true
		}
	}
	return false
}

// remove clears an entry's slot and updates the segment's counters.
func (s *shard) remove(f *found, expireAt int64) {
	f.g.bucket(f.bucket).set(f.slot, 0, 0)
	if f.bucket != f.rangeIndex {
		one := uint32(nextOne)
		if f.bucket >= s.ranges {
			one = stashOne
		}
		f.g.bucket(f.rangeIndex).meta -= one
	}
	f.g.header().drop(expireAt)
}

func (g *segmentHeader) add(expireAt int64) {
	g.count++
	g.expire(0, expireAt)
}

func (g *segmentHeader) drop(expireAt int64) {
	g.count--
	g.expire(expireAt, 0)
}

// expire updates the header when the expiry time of an entry changes from one value to another.
// Zero means no expiry time.
func (g *segmentHeader) expire(from, to int64) {
	if from != 0 {
		g.expiring--
	}
	if to != 0 {
		if g.expiring == 0 || to < g.minExpire {
			g.minExpire = to
		}
		g.expiring++
	}
}

// eachRef calls fn for each entry in a segment. If fn returns false, eachRef stops and returns
// false.
func (s *shard) eachRef(g segment, fn func(ref uint32) bool) bool {
	return s.eachInBuckets(g, 0, s.ranges+s.stash, fn)
}

// eachInBuckets is like eachRef but visits only the buckets in the range [from, to).
func (s *shard) eachInBuckets(g segment, from, to int, fn func(ref uint32) bool) bool {
	for i := from; i < to; i++ {
		s.fetch(g, i+fetchAhead)
		for _, ref := range g.bucket(i).refs {
			if ref != 0 && !fn(ref) {
				return false
			}
		}
	}
	return true
}

// fetch prefetches the entries in a bucket into the CPU cache.
func (s *shard) fetch(g segment, bucket int) {
	if bucket < s.ranges+s.stash {
		for _, ref := range g.bucket(bucket).refs {
			if ref != 0 {
				prefetch.Line(s.addr(ref))
			}
		}
	}
}

// fetchAhead is the prefetch distance, in buckets, for loops over a segment's entries.
const fetchAhead = 2

// split replaces a segment with two halves. It does not have to save any entries for views, because
// each range of a half falls within one range of the original segment and inherits that range's
// view number.
func (s *shard) split(g segment, at segmentPosition) {
	s.atDepth[at.shift-s.bits]--
	s.rebuildHalves(&splitSource{g, at}, at)
	s.freeSegment(g)
}

// splitSource is a segment that is being split, together with its position.
type splitSource struct {
	g  segment
	at segmentPosition
}

// rebuild creates the segment at position at and fills it with the matching entries from the
// segment being split. If those entries are concentrated in a few ranges, they may not fit, in
// which case rebuild splits the new segment recursively.
func (s *shard) rebuild(old *splitSource, at segmentPosition) {
	if at.shift > maxShift {
		panic(fmt.Sprintf("store: more than %d keys share %d bits of their hash", bucketSlots, at.shift))
	}
	g := s.newSegment()
	g.header().fieldsDue = old.g.header().fieldsDue
	g.header().purgedAt = old.g.header().purgedAt
	end := at.end()
	if s.eachRef(old.g, func(ref uint32) bool {
		h := s.hashOf(ref)
		if c := cellOf(h); c < at.start || c >= end {
			return true
		}
		g.header().databases |= s.databaseIn(old.g, ref)
		return s.placeEntry(g, at, h, ref, s.block(ref).expireAt())
	}) {
		for i := range s.ranges {
			from := rangeOf(at.rangeStart(i, s.ranges), old.at.shift, s.ranges)
			g.bucket(i).setSavedForView(old.g.bucket(from).savedForView())
		}
		s.install(g, at)
		return
	}
	s.freeSegment(g)
	s.rebuildHalves(old, at)
}

// rebuildHalves builds the two segments that replace position at, doubling the directory first if
// it is too small to tell them apart.
func (s *shard) rebuildHalves(old *splitSource, at segmentPosition) {
	if at.shift-s.bits == s.depth {
		s.double()
	}
	s.rebuild(old, segmentPosition{at.start, at.shift + 1})
	s.rebuild(old, segmentPosition{at.start + 1<<(cellBits-at.shift-1), at.shift + 1})
}

// maxShift ensures that a segment always has far more cells than ranges.
const maxShift = cellBits - 8

// double doubles the size of the directory.
func (s *shard) double() {
	dir := make([]uintptr, 2*len(s.dir))
	for i, d := range s.dir {
		dir[2*i] = d
		dir[2*i+1] = d
	}
	s.addDirBytes(len(dir) - len(s.dir))
	s.dir = dir
	s.depth++
}

// addDirBytes accounts for a change in the number of directory entries.
func (s *shard) addDirBytes(entries int) {
	s.addBytes(int64(entries) * int64(unsafe.Sizeof(uintptr(0))))
}

// merge joins the segment that contains cell with its sibling if the segment is nearly empty, and
// repeats this for as long as possible. It must not be called while views are reading the shard,
// because it could combine two ranges that have different view numbers.
func (s *shard) merge(cell uint64) {
	for {
		g, at, ok := s.segmentAt(cell)
		if !ok || at.shift == s.bits || int(g.header().count) > s.slots()/8 {
			return
		}
		// Siblings differ only in the last of their common bits. The parent covers both.
		parent := segmentPosition{at.start &^ (1 << (cellBits - at.shift)), at.shift - 1}
		start := parent.start // first cell of the sibling
		if start == at.start {
			start += 1 << (cellBits - at.shift)
		}
		sibling, siblingAt, ok := s.segmentAt(start)
		// Do not merge if the sibling has been split further, or if the result would be more than a
		// third full.
		if siblingAt.shift != at.shift || (ok && int(g.header().count+sibling.header().count) > s.slots()/3) {
			return
		}
		if !s.join(g, sibling, parent) {
			return
		}
	}
}

// join combines two sibling segments into one. other may be the zero segment. It returns false if
// the entries do not fit, or if some of them may be flushed, because the new segment would make
// those visible again.
func (s *shard) join(g, other segment, parent segmentPosition) bool {
	if s.flushes.in(g) != 0 || (other.p != nil && s.flushes.in(other) != 0) {
		return false
	}
	joined := s.newSegment()
	move := func(ref uint32) bool {
		joined.header().databases |= databaseBit(s.block(ref).key())
		return s.placeEntry(joined, parent, s.hashOf(ref), ref, s.block(ref).expireAt())
	}
	if !s.eachRef(g, move) || (other.p != nil && !s.eachRef(other, move)) {
		s.freeSegment(joined)
		return false
	}
	depth := parent.shift + 1 - s.bits
	joined.header().fieldsDue = g.header().fieldsDue
	// Copy the result into g's page, so that every join can reuse the same scratch page. Otherwise
	// each join in a series could touch a new page, long before the old pages are returned to the
	// operating system.
	ref := g.header().ref
	*(*[pageSize]byte)(g.p) = *(*[pageSize]byte)(joined.p)
	g.header().ref = ref
	s.freeSegment(joined)
	s.atDepth[depth]--
	if other.p != nil {
		g.header().fieldsDue = earlier(g.header().fieldsDue, other.header().fieldsDue)
		s.freeSegment(other)
		s.atDepth[depth]--
	}
	s.install(g, parent)
	for s.depth > 0 && s.atDepth[s.depth] == 0 {
		s.halve()
	}
	return true
}

// halve halves the size of the directory. The caller must have checked that no segment has the
// directory's full depth.
func (s *shard) halve() {
	dir := make([]uintptr, len(s.dir)/2)
	for i := range dir {
		dir[i] = s.dir[2*i]
		if invariants.Enabled {
			invariants.Check(dir[i] == s.dir[2*i+1], "directory entries %d and %d differ", 2*i, 2*i+1)
		}
	}
	s.addDirBytes(len(dir) - len(s.dir))
	s.dir = dir
	s.depth--
}
