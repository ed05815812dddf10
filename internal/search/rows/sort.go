package rows

import (
	"cmp"
	"slices"
	"strings"
)

const maxSortKeys = 8 // as in Redis

// order is a total order of rows: by columns, and then by key.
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

func (o *order) compareColumns(a, b []value) int {
	for _, key := range o.keys {
		x, y := &a[key.column], &b[key.column]
		c := compareValues(*x, *y)
		// Empty values are the smallest, but they come last in both directions.
		if key.descending || x.isEmpty() || y.isEmpty() {
			c = -c
		}
		if c != 0 {
			return c
		}
	}
	return 0
}

// topRows finds the first rows in an order. It collects up to twice as many rows as needed, and then
// drops the worse half. From then on, most rows cost one comparison with the last row that was kept.
type topRows struct {
	order  *order
	needed int
	rows   []row
	last   *row // the last row that prune has kept, or nil
}

// add copies the current row, unless it cannot be among the first.
func (t *topRows) add(e *execution) {
	if t.needed == 0 || (t.last != nil && t.order.compareColumns(e.row.values, t.last.values) > 0) {
		return
	}
	e.row.key = e.key()
	if (t.last != nil && t.order.compare(*e.row, *t.last) > 0) || !e.Hold(e.row.size()) {
		return
	}
	// Reuse the values of a row that prune has dropped.
	n := len(t.rows)
	t.rows = slices.Grow(t.rows, 1)[:n+1]
	values := append(t.rows[n].values[:0], e.row.values...)
	t.rows[n] = *e.row
	t.rows[n].values = values
	if len(t.rows)/2 == t.needed {
		t.prune(e)
	}
}

// prune drops all rows but the first ones.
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

// bestScored returns the n documents with the highest scores, and all that tie with them. That is
// much cheaper than making a row of each match. n is at least 1. It overwrites scores.
func bestScored(docs []uint32, scores []float64, n int) ([]uint32, []float64) {
	if n >= len(docs) {
		return docs, scores
	}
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
