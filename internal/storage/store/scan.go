package store

import (
	"math"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// Scan visits entries in the order of their hash, starting at cursor (0: the beginning). It returns the
// cursor for the next call, or 0 at the end. A cursor is below 2^48 and contains the whole state of the
// scan: it stays valid forever, across splits and merges. A key that exists from the first call to the
// last is visited exactly once. A key that is created or deleted meanwhile is visited at most once for each
// time it exists.
//
// A call visits about n entries. It ends earlier after about MaxScannedKeyBytes of keys, or a bounded number
// of empty ranges. fn runs under the stripe's lock: it must not call the table, and e is valid until fn
// returns. Scan skips entries that have expired by the log's time, as Find does.
func (t *Table) Scan(cursor uint64, n int, fn func(e *Entry)) (next uint64) {
	return t.ScanOnly(&Filter{Database: database.All}, cursor, n, fn)
}

// Filter restricts a scan to one database.
type Filter struct {
	Database int // or database.All
	// Skipped grows by the work that was spent on other databases and on flushed keys: 1 for each of their
	// entries and ranges, and for each segment or stripe that is not read. Callers limit their work with it.
	Skipped int
	// Precise asks a caller that rounds cursors with ScanToMultiple to use its smallest unit. A scan that
	// copies values sets it, because a few more entries could make a page too large.
	Precise bool
}

// MaxSkipped is about how much Filter.Skipped grows in one call of ScanOnly, at most.
const MaxSkipped = 8192

// MaxScannedKeyBytes is the total length of keys at which one call of Scan or ScanOnly ends. Callers
// copy and compare the keys, so a number of entries alone does not limit their work.
const MaxScannedKeyBytes = 256 << 10

// scanBudget is the work that one call of a scan may still do.
type scanBudget struct {
	entries, ranges, keyBytes int
}

func (b *scanBudget) spent() bool { return b.entries <= 0 || b.ranges <= 0 || b.keyBytes <= 0 }

// ScanOnly is Scan for the entries that pass a filter. Other entries do not count towards n, and
// segments without an entry of the database are not read.
func (t *Table) ScanOnly(f *Filter, cursor uint64, n int, fn func(e *Entry)) (next uint64) {
	cursor %= cells
	n = max(n, 1)
	left := scanBudget{entries: n, ranges: 4*n + 64, keyBytes: MaxScannedKeyBytes}
	live := t.unexpired(fn)
	var e Entry // once per call: fn makes it escape
	for most := f.Skipped + MaxSkipped; !left.spent() && f.Skipped < most; {
		s := t.Stripe(cursor << hashRest)
		s.Lock()
		cursor = s.shard.scanSegment(f, cursor, cells, &left, &e, live)
		s.Unlock()
		if cursor >= cells {
			return 0
		}
	}
	return cursor
}

// ScanToMultiple continues a scan up to the next multiple of unit, which is a power of two. So a
// caller can leave out the last bits of a cursor, and no entry is visited twice. The cursor 0 stays.
func (t *Table) ScanToMultiple(f *Filter, cursor, unit uint64, fn func(e *Entry)) (next uint64) {
	until := (cursor + unit - 1) &^ (unit - 1)
	live := t.unexpired(fn)
	left := scanBudget{entries: math.MaxInt, ranges: math.MaxInt, keyBytes: math.MaxInt}
	var e Entry
	for cursor < until {
		s := t.Stripe(cursor << hashRest)
		s.Lock()
		cursor = s.shard.scanSegment(f, cursor, until, &left, &e, live)
		s.Unlock()
	}
	return until % cells
}

// unexpired returns a function that calls fn for the entries that have not expired by the log's time.
func (t *Table) unexpired(fn func(e *Entry)) func(e *Entry) {
	now := t.time.Load()
	return func(e *Entry) {
		if e.ExpireAt == 0 || e.ExpireAt > now {
			fn(e)
		}
	}
}

// scanSegment continues the scan in one segment until the segment ends or the budget is spent. It
// visits no entry from the cell until on.
func (s *shard) scanSegment(f *Filter, cell, until uint64, left *scanBudget, e *Entry, fn func(e *Entry)) uint64 {
	// Skip the whole stripe, or the segment, if it has no entry that passes the filter.
	filtered := f.Database != database.All
	wanted := ^uint32(0) // bits as in segmentHeader.databases
	if filtered {
		wanted = 1 << s.layout.liesAt(f.Database)
		if s.countOf(f.Database).Entries == 0 {
			f.Skipped++
			_, end := s.stripeRange(int(cell >> (cellBits - s.bits)))
			return end
		}
	}
	g, at, ok := s.segmentAt(cell)
	if !ok || g.header().count == 0 {
		left.ranges--
		return at.end()
	}
	wanted &^= s.flushes.in(g)
	if g.header().databases&wanted == 0 {
		f.Skipped++
		return at.end()
	}

	hasUnwanted := g.header().databases&^wanted != 0
	// A database with a few keys comes in one page, as in Redis: the ranges of a segment that fits into
	// the page are free. The work stays bounded, because each such segment has entries, which count.
	fitsInPage := filtered && int(g.header().count) <= left.entries
	var refs [maxRangeEntries]uint32
	// rangeStart divides, which takes longer than reading an empty range. So it is called only at the limits.
	first := rangeOf(cell, at.shift, s.ranges)
	endsEarly := until < at.end()
	for rangeIndex := first; rangeIndex < s.ranges; rangeIndex++ {
		if endsEarly && at.rangeStart(rangeIndex, s.ranges) >= until {
			return until
		}
		if left.spent() {
			return max(cell, at.rangeStart(rangeIndex, s.ranges))
		}
		if hasUnwanted {
			f.Skipped++
		} else if !fitsInPage {
			left.ranges--
		}

		// The cursor points into the middle of a range if segments were merged since the last call. The
		// first entries of this range were then visited already.
		cutAtStart := rangeIndex == first && at.rangeStart(rangeIndex, s.ranges) < cell
		cutAtEnd := endsEarly && at.rangeStart(rangeIndex+1, s.ranges) > until
		for _, ref := range refs[:s.refsOfRange(g, at, rangeIndex, &refs)] {
			if cutAtStart || cutAtEnd { // otherwise the key need not be hashed
				if own := cellOf(s.hashOf(ref)); own < cell || own >= until {
					continue
				}
			}
			if hasUnwanted && databaseBit(s.block(ref).key())&wanted == 0 {
				f.Skipped++
				continue
			}
			s.entry(s.block(ref), e)
			s.layout.show(e)
			left.entries--
			left.keyBytes -= len(e.Key)
			fn(e)
		}
	}
	return at.end()
}
