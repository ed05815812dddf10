package store

import (
	"fmt"
	"unsafe"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/base/prefetch"
)

// newSegment makes an empty segment that is in no directory entry yet.
func (s *shard) newSegment() segment {
	ref, p := s.newPage()
	g := segment{p}
	g.header().ref = ref
	g.header().purgedAt = s.lastFlush
	s.book(pageSize)
	return g
}

func (s *shard) freeSegment(g segment) {
	ref := g.header().ref
	s.freeRun(s.chunkOf(ref), s.pageOf(ref), 1)
	s.book(-pageSize)
}

// enter writes a segment into all its directory entries.
func (s *shard) enter(g segment, at segmentPosition) {
	depth := at.shift - s.bits
	first := s.index(at.start)
	for i := range uint64(1) << (s.depth - depth) {
		s.dir[first+i] = uintptr(g.p) | uintptr(depth)
	}
	s.atDepth[depth]++
}

// insert adds an entry whose key does not exist yet. database is the result of databaseBit.
func (s *shard) insert(h uint64, ref uint32, expireAt int64, database uint32, newest uint32) {
	for {
		g, at, ok := s.segmentAt(cellOf(h))
		if !ok {
			g = s.newSegment()
			s.enter(g, at)
			g.bucket(rangeOf(cellOf(h), at.shift, s.ranges)).setSavedForView(newest)
		}
		if !s.due(g, at) && s.placeEntry(g, at, h, ref, expireAt) {
			g.header().databases |= database
			return
		}
		s.split(g, at)
	}
}

// due reports whether a segment should split although it may still have room.
//
// Hashes are even, so all segments of a node fill up at the same time. If each split only when
// full, their splits would come in a wave whenever the number of keys has doubled, and requests
// would queue up behind them. So each segment has its own limit, which follows from its place:
// for example 530 entries for one, and 700 for another.
//
// A loaded table has another hash seed than the original, so by chance more of its segments could
// exceed their limits. Slightly higher limits keep it from becoming larger than the original.
func (s *shard) due(g segment, at segmentPosition) bool {
	const goldenRatio = 0x9E3779B97F4A7C15 // Fibonacci hashing (Knuth, TAOCP 6.4) spreads the places evenly
	number := at.start >> (cellBits - at.shift)
	share := number * goldenRatio >> 48
	limit := s.early + int(share*uint64(s.early/3)>>16)
	if s.loading {
		limit += s.early / 16
	}
	return s.early > 0 && int(g.header().count) >= limit
}

// placeEntry finds a slot for an entry: in the bucket of its range, in the next bucket, or in the stash. It
// returns false if the segment is full.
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

// remove empties the slot of an entry.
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

// expire updates the header when the expiry time of an entry changes.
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

// eachRef calls fn for the entries of a segment. It stops and returns false if fn returns false.
func (s *shard) eachRef(g segment, fn func(ref uint32) bool) bool {
	return s.eachInBuckets(g, 0, s.ranges+s.stash, fn)
}

// eachInBuckets is eachRef for the buckets from … to-1.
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

// fetch loads the entries of a bucket into the processor's cache.
func (s *shard) fetch(g segment, bucket int) {
	if bucket < s.ranges+s.stash {
		for _, ref := range g.bucket(bucket).refs {
			if ref != 0 {
				prefetch.Line(s.addr(ref))
			}
		}
	}
}

// fetchAhead is how many buckets in advance their entries are loaded into the cache.
const fetchAhead = 2

// split replaces a segment by two halves. It saves nothing for views: each range of a half lies within one
// range of the whole, and inherits its view number.
func (s *shard) split(g segment, at segmentPosition) {
	s.atDepth[at.shift-s.bits]--
	s.rebuildHalves(&whole{g, at}, at)
	s.freeSegment(g)
}

// whole is a segment that is being split, with its place.
type whole struct {
	g  segment
	at segmentPosition
}

// rebuild makes the segment for one part of a segment that is being split. If all entries crowd into a few
// ranges, the part can also be too full; then it is split in turn.
func (s *shard) rebuild(old *whole, at segmentPosition) {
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
		s.enter(g, at)
		return
	}
	s.freeSegment(g)
	s.rebuildHalves(old, at)
}

func (s *shard) rebuildHalves(old *whole, at segmentPosition) {
	if at.shift-s.bits == s.depth {
		s.double()
	}
	s.rebuild(old, segmentPosition{at.start, at.shift + 1})
	s.rebuild(old, segmentPosition{at.start + 1<<(cellBits-at.shift-1), at.shift + 1})
}

// maxShift ensures that a segment always has far more cells than ranges.
const maxShift = cellBits - 8

// double makes the directory twice as long.
func (s *shard) double() {
	dir := make([]uintptr, 2*len(s.dir))
	for i, d := range s.dir {
		dir[2*i] = d
		dir[2*i+1] = d
	}
	s.bookDir(len(dir) - len(s.dir))
	s.dir = dir
	s.depth++
}

func (s *shard) bookDir(entries int) {
	s.book(int64(entries) * int64(unsafe.Sizeof(uintptr(0))))
}

// merge joins an almost empty segment with its other half, and repeats this while possible. It must not be
// called while views read the shard: two ranges with different view numbers would become one.
func (s *shard) merge(cell uint64) {
	for {
		g, at, ok := s.segmentAt(cell)
		if !ok || at.shift == s.bits || int(g.header().count) > s.slots()/8 {
			return
		}
		up := segmentPosition{at.start &^ (1 << (cellBits - at.shift)), at.shift - 1}
		start := up.start // start of the other half
		if start == at.start {
			start += 1 << (cellBits - at.shift)
		}
		other, otherAt, ok := s.segmentAt(start)
		if otherAt.shift != at.shift || (ok && int(g.header().count+other.header().count) > s.slots()/3) {
			return
		}
		if !s.join(g, other, up) {
			return
		}
	}
}

// join makes one segment of two halves. The second half may be missing. It returns false if the entries do not fit,
// or if some of them may be flushed: the new segment would make those visible again.
func (s *shard) join(g, other segment, up segmentPosition) bool {
	if s.flushes.in(g) != 0 || (other.p != nil && s.flushes.in(other) != 0) {
		return false
	}
	joined := s.newSegment()
	move := func(ref uint32) bool {
		joined.header().databases |= databaseBit(s.block(ref).key())
		return s.placeEntry(joined, up, s.hashOf(ref), ref, s.block(ref).expireAt())
	}
	if !s.eachRef(g, move) || (other.p != nil && !s.eachRef(other, move)) {
		s.freeSegment(joined)
		return false
	}
	depth := up.shift + 1 - s.bits
	joined.header().fieldsDue = g.header().fieldsDue
	// The result moves into the page of g, so that every join can reuse one scratch page. Otherwise a series
	// of joins could touch a new page each, long before the old pages are returned to the system.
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
	s.enter(g, up)
	for s.depth > 0 && s.atDepth[s.depth] == 0 {
		s.halve()
	}
	return true
}

// halve makes the directory half as long. The caller has checked that no segment needs the last bit.
func (s *shard) halve() {
	dir := make([]uintptr, len(s.dir)/2)
	for i := range dir {
		dir[i] = s.dir[2*i]
		if invariants.Enabled {
			invariants.Check(dir[i] == s.dir[2*i+1], "directory entries %d and %d differ", 2*i, 2*i+1)
		}
	}
	s.bookDir(len(dir) - len(s.dir))
	s.dir = dir
	s.depth--
}
