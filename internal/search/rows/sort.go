package rows

import (
	"cmp"
	"slices"
	"strings"
)

// This file sorts the result rows of a search and selects the first few for a LIMIT. A row
// represents a document or a group, and consists of a key and one value per column.
//
// An execution is the state of the running command. e.row is the row being processed, whose storage
// is reused for the next one. Retained rows count toward the command's memory budget: e.Hold adds
// to e.Used and returns false if the budget is exceeded.

const maxSortKeys = 8 // as in Redis

// order defines a total order on rows. It compares the sort columns first, and breaks ties by the
// row's key, so that the result does not depend on which node a row came from. reversesTies selects
// descending key order, which is used with DESC.
type order struct {
	keys         []sortKey
	reversesTies bool
}

type sortKey struct {
	column     int
	descending bool
}

func (o *order) compare(a, b row) int {
	if c := o.compareColumns(a.values, b.values); c != 0 {
		return c
	}
	if o.reversesTies {
		return strings.Compare(b.key, a.key)
	}
	return strings.Compare(a.key, b.key)
}

// compareColumns compares two rows by their sort columns only, without breaking ties.
func (o *order) compareColumns(a, b []value) int {
	for _, key := range o.keys {
		x, y := &a[key.column], &b[key.column]
		c := compareValues(*x, *y)
		// Null and absent values compare as the smallest, but must sort last in both directions.
		if key.descending || x.isEmpty() || y.isEmpty() {
			c = -c
		}
		if c != 0 {
			return c
		}
	}
	return 0
}

// topRows selects the first needed rows in a given order without sorting all rows. It collects up
// to twice as many rows as needed and then discards the worse half. After that, most rows can be
// rejected by a single comparison with the worst row that was kept.
//
// For example, to find the 2 smallest of 5, 9, 1, 7, 8 and 3, it collects the first four and prunes
// them to 1 and 5. It then rejects 8 by comparing it with 5, and adds 3. The final prune leaves 1
// and 3.
type topRows struct {
	order  *order
	needed int
	rows   []row
	last   *row // the worst row that prune kept, or nil
}

// add adds a copy of the current row, unless the row is already known not to be among the best.
func (t *topRows) add(e *execution) {
	if t.needed == 0 || (t.last != nil && t.order.compareColumns(e.row.values, t.last.values) > 0) {
		return
	}
	e.row.key = e.key()
	if (t.last != nil && t.order.compare(*e.row, *t.last) > 0) || !e.Hold(e.row.size()) {
		return
	}
	// Reuse the values slice of a row that prune discarded.
	n := len(t.rows)
	t.rows = slices.Grow(t.rows, 1)[:n+1]
	values := append(t.rows[n].values[:0], e.row.values...)
	t.rows[n] = *e.row
	t.rows[n].values = values
	if len(t.rows)/2 == t.needed {
		t.prune(e)
	}
}

// prune discards all but the best t.needed rows and refunds the memory charged for the others.
func (t *topRows) prune(e *execution) {
	if len(t.rows) <= t.needed {
		return
	}
	slices.SortFunc(t.rows, t.order.compare)
	for _, dropped := range t.rows[t.needed:] {
		e.Used -= dropped.size()
	}
	t.rows = t.rows[:t.needed]
	t.last = &t.rows[t.needed-1]
}

// bestScored returns the n documents with the highest scores, plus any that tie with them.
// Selecting by score first is much cheaper than building a row for every match. n must be at least 1.
// The scores slice is overwritten.
func bestScored(docs []uint32, scores []float64, n int) ([]uint32, []float64) {
	if n >= len(docs) {
		return docs, scores
	}
	// Find the nth highest score, using the same method as topRows. After each prune, it is
	// best[0].
	best := slices.Clone(scores[:n])
	prune := func() {
		slices.Sort(best)
		best = slices.Delete(best, 0, len(best)-n)
	}
	prune()
	for _, score := range scores[n:] {
		if cmp.Less(best[0], score) {
			best = append(best, score)
		}
		if len(best) == 2*n {
			prune()
		}
	}
	prune()
	kept := make([]uint32, 0, n)
	for i, score := range scores {
		if !cmp.Less(score, best[0]) {
			scores[len(kept)] = score
			kept = append(kept, docs[i])
		}
	}
	return kept, scores[:len(kept)]
}
