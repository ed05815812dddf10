package store

import (
	"math"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// Scan calls fn for entries in hash order, starting at cursor. A cursor of 0 starts a new scan.
// Scan returns the cursor for the next call, or 0 when the scan is complete. Like Find, it skips
// entries that have expired according to log time (see SetTime).
//
// A cursor is a position in the 48-bit hash space, called a cell (see position.go). It captures the
// entire state of the scan, so it remains valid indefinitely, even as the table grows and shrinks.
// A key that exists from the first call to the last is visited exactly once. A key that is created
// or deleted during the scan is visited at most once for each period in which it exists.
//
// Each call visits about n entries. It returns early after about MaxScannedKeyBytes of keys, or
// after a bounded number of empty segments.
//
// fn runs with the stripe locked, so it must not call the table's methods. e is valid only until fn
// returns.
func (t *Table) Scan(cursor uint64, n int, fn func(e *Entry)) (next uint64) {
	return t.ScanOnly(&Filter{Database: database.All}, cursor, n, fn)
}

// Filter restricts a scan to one database.
type Filter struct {
	Database int // a database number, or database.All
	// Skipped accumulates the work spent on other databases and on flushed keys, so that callers
	// can bound their total work. It increases by 1 for each such entry or bucket range, and for
	// each segment or stripe that is skipped entirely.
	Skipped int
	// Precise asks a caller that rounds cursors with ScanToMultiple to use its smallest unit. Scans
	// that copy values set it, because even a few extra entries could make a page of results too
	// large.
	Precise bool
}

// MaxSkipped is the approximate limit on how much Filter.Skipped increases during one call to
// ScanOnly.
const MaxSkipped = 8192

// MaxScannedKeyBytes is the total key length after which a call to Scan or ScanOnly returns.
// Callers copy and compare the keys, so limiting the number of entries alone would not bound their
// work.
const MaxScannedKeyBytes = 256 << 10

// scanBudget is the amount of work that remains for one call of a scan.
type scanBudget struct {
	entries, emptySegments, keyBytes int
}

func (b *scanBudget) exhausted() bool {
	return b.entries <= 0 || b.emptySegments <= 0 || b.keyBytes <= 0
}

// ScanOnly is like Scan but visits only the entries that pass the filter. Other entries do not
// count toward n, and segments that contain no entries from the selected database are skipped.
func (t *Table) ScanOnly(f *Filter, cursor uint64, n int, fn func(e *Entry)) (next uint64) {
	cursor %= cells
	n = max(n, 1)
	budget := scanBudget{entries: n, emptySegments: 4*n + 64, keyBytes: MaxScannedKeyBytes}
	live := t.unexpired(fn)
	// Declare e outside the loop, because passing it to fn makes it escape to the heap.
	var e Entry
	for skipLimit := f.Skipped + MaxSkipped; !budget.exhausted() && f.Skipped < skipLimit; {
		s := t.Stripe(cursor << hashRest)
		s.Lock()
		cursor = s.shard.scanSegment(f, cursor, cells, &budget, &e, live)
		s.Unlock()
		if cursor >= cells {
			return 0
		}
	}
	return cursor
}

// ScanToMultiple continues a scan until the cursor is a multiple of unit, which must be a power of
// two. This allows a caller to omit the low bits of the cursor without visiting any entry twice. A
// cursor of 0 is returned unchanged.
func (t *Table) ScanToMultiple(f *Filter, cursor, unit uint64, fn func(e *Entry)) (next uint64) {
	// Round the cursor up to a multiple of unit.
	until := (cursor + unit - 1) &^ (unit - 1)
	live := t.unexpired(fn)
	budget := scanBudget{entries: math.MaxInt, emptySegments: math.MaxInt, keyBytes: math.MaxInt}
	var e Entry
	for cursor < until {
		s := t.Stripe(cursor << hashRest)
		s.Lock()
		cursor = s.shard.scanSegment(f, cursor, until, &budget, &e, live)
		s.Unlock()
	}
	return until % cells
}

// unexpired wraps fn so that it is called only for entries that have not expired according to log
// time, the clock that the replicated log carries so that all replicas agree on expiry.
func (t *Table) unexpired(fn func(e *Entry)) func(e *Entry) {
	now := t.time.Load()
	return func(e *Entry) {
		if e.ExpireAt == 0 || e.ExpireAt > now {
			fn(e)
		}
	}
}

// scanSegment scans the segment that contains cell, starting at that cell, and returns the cell at
// which to resume. It stops at the end of the segment, when the budget is exhausted, or just before
// the cell until.
//
// A segment is one page of the hash table. It covers an interval of cells, which it divides in
// order into bucket ranges, one per bucket. The entries within a range are unordered, so the budget
// is checked only between ranges. All databases share the segments, and each segment's header has a
// bit mask of the databases that may have keys in it. Keys that FLUSHDB has removed stay in the
// segment until they are freed, so the scan must skip these flushed keys.
func (s *shard) scanSegment(f *Filter, cell, until uint64, budget *scanBudget, e *Entry, fn func(e *Entry)) uint64 {
	// Skip the whole stripe, or the segment, if it has no entry that passes the filter.
	filtered := f.Database != database.All
	dbMask := ^uint32(0) // same format as segmentHeader.databases
	prefix := database.All
	if filtered {
		prefix = s.layout.prefixFor(f.Database)
		dbMask = 1 << categoryOf(prefix)
		_, end := s.stripeRange(int(cell >> (cellBits - s.bits)))
		t := s.findTally(prefix)
		if t == nil || t.Entries == 0 {
			f.Skipped++
			return end
		}
		f.Skipped += s.extendList(t, prefix, cell)
		if t.list != nil && cell < t.list.until {
			return s.scanList(t.list, prefix, cell, min(until, end, t.list.until), budget, e, fn)
		}
	}
	g, at, ok := s.segmentAt(cell)
	if !ok || g.header().count == 0 {
		budget.emptySegments--
		return at.end()
	}
	flushed := s.flushes.in(g)
	dbMask &^= flushed &^ highBit
	if g.header().databases&dbMask == 0 {
		f.Skipped++
		return at.end()
	}

	// If the segment mixes wanted and unwanted entries, each key's prefix has to be checked.
	// The high databases share one bit, so the mask alone cannot tell them apart.
	mixesHigh := dbMask&highBit != 0 && (flushed&highBit != 0 || (filtered && len(s.highTallies) > 1))
	hasExcluded := g.header().databases&^dbMask != 0 || mixesHigh
	var refs [maxRangeEntries]uint32
	// rangeStart performs a division, which is slower than reading an empty range, so the loop
	// calls it only at the boundaries of the scan.
	first := rangeOf(cell, at.shift, s.ranges)
	endsEarly := until < at.end()
	unseen := int(g.header().count)
	for rangeIndex := first; rangeIndex < s.ranges && unseen > 0; rangeIndex++ {
		// Unused ranges are free, so that a few keys are returned in a single page, as in Redis. The
		// work is still bounded, because the segment has entries, and those are charged.
		if g.bucket(rangeIndex).isUnused() {
			continue
		}
		if endsEarly && at.rangeStart(rangeIndex, s.ranges) >= until {
			return until
		}
		if budget.exhausted() {
			return max(cell, at.rangeStart(rangeIndex, s.ranges))
		}
		if hasExcluded {
			f.Skipped++
		}

		// If segments were merged since the previous call, the cursor may point into the middle of
		// a range. The entries before the cursor have already been visited and must be skipped.
		cutAtStart := rangeIndex == first && at.rangeStart(rangeIndex, s.ranges) < cell
		cutAtEnd := endsEarly && at.rangeStart(rangeIndex+1, s.ranges) > until
		for _, ref := range refs[:s.refsOfRange(g, at, rangeIndex, &refs)] {
			unseen--
			if cutAtStart || cutAtEnd { // hash the key only when necessary
				if keyCell := cellOf(s.hashOf(ref)); keyCell < cell || keyCell >= until {
					continue
				}
			}
			if hasExcluded && s.excludes(g, s.block(ref).key(), prefix) {
				f.Skipped++
				continue
			}
			s.visit(ref, budget, e, fn)
		}
	}
	return min(at.end(), until)
}

// visit passes an entry to the callback of a scan, and charges it to the budget.
func (s *shard) visit(ref uint32, budget *scanBudget, e *Entry, fn func(e *Entry)) {
	s.entry(s.block(ref), e)
	s.layout.translateEntry(e)
	budget.entries--
	budget.keyBytes -= len(e.Key)
	fn(e)
}

// excludes reports whether a scan of the given prefix, which may be database.All, must skip a key in
// segment g.
func (s *shard) excludes(g segment, key []byte, prefix int) bool {
	own, _ := prefixOf(key)
	return (prefix != database.All && own != prefix) || s.flushes.hides(g, key)
}
