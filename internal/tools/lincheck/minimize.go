package lincheck

import (
	"cmp"
	"slices"
	"sort"
	"time"
)

// minimize shrinks the illegal (not linearizable) history of one key as far as it can within
// o.MinimizeTime, so that a person can see what went wrong. It returns the initial state of the
// shrunken history and the history itself. Every shrinking step turns a legal history into a legal
// one, so an illegal result proves that the original history is illegal too.
//
// For example, these operations run one after another, and the last read is stale. Each write
// receives a version, which increases with every write to the key.
//
//	original           put a, get a, put b, get b, get a, put c
//	truncate           put a, get a, put b, get b, get a
//	dropReads          put a, put b, get a
//	foldOldestWrites   put b, get a (the key initially holds a)
func minimize(h History, o Options) (State, History) {
	m := &minimizer{limits: o, deadline: time.Now().Add(o.MinimizeTime)}
	m.h = h.ByCall()
	m.try(m.h.without(irrelevant), m.start)
	m.truncate()
	for before := -1; before != len(m.h) && !m.timedOut(); {
		before = len(m.h)
		m.dropReads()
		m.foldOldestWrites()
		m.dropWrites()
	}
	return m.start, m.h
}

// A minimizer holds the smallest illegal history found so far.
type minimizer struct {
	limits   Options
	deadline time.Time
	start    State
	h        History // sorted by call time; illegal when run from start
}

func (m *minimizer) timedOut() bool { return time.Now().After(m.deadline) }

// try adopts h and start as the current history and initial state if they are still illegal, and
// reports whether it did.
func (m *minimizer) try(h History, start State) bool {
	if m.timedOut() || search(h, start, m.limits) != Illegal {
		return false
	}
	m.h = h
	m.start = start
	return true
}

// truncate cuts the history off at the earliest time at which it was already illegal. It can use
// binary search because every prefix of a legal history is legal, provided that operations that had
// not yet returned are treated as in flight.
func (m *minimizer) truncate() {
	var ends []int64
	for _, op := range m.h {
		if op.Return != Open {
			ends = append(ends, op.Return)
		}
	}
	slices.Sort(ends)
	whole := m.h
	n := sort.Search(len(ends), func(i int) bool {
		return m.timedOut() || search(prefix(whole, ends[i]), m.start, m.limits) == Illegal
	})
	if n < len(ends) {
		m.try(prefix(whole, ends[n]), m.start)
	}
}

// prefix returns the history as it would have looked at the given time. Writes that were still in
// flight get an unknown outcome, and reads that were still in flight are omitted.
func prefix(h History, at int64) History {
	var out History
	for _, op := range h {
		switch {
		case op.Call > at:
		case op.Return <= at:
			out = append(out, op)
		case op.Kind.Writes():
			op.Return = Open
			op.Reply = Reply{Outcome: Unknown, Error: "in flight"}
			out = append(out, op)
		}
	}
	return out
}

// dropReads removes read-only operations, starting with large ranges and halving the range size
// after each pass. Removing a read never makes a legal history illegal.
func (m *minimizer) dropReads() {
	for size := len(m.h) / 2; size > 0; size /= 2 {
		for from := 0; from < len(m.h) && !m.timedOut(); {
			if !m.dropRange(from, size) {
				from += size
			}
		}
	}
}

// dropRange tries to remove the reads in h[from:from+size], and reports whether it removed any.
func (m *minimizer) dropRange(from, size int) bool {
	to := min(from+size, len(m.h))
	kept := m.h[from:to].without(isReadOnly)
	if len(kept) == to-from {
		return false
	}
	return m.try(slices.Concat(m.h[:from], kept, m.h[to:]), m.start)
}

// isReadOnly reports whether op succeeded without changing anything: it is a read, a delete of a
// missing key, or a compare-and-put that did not match.
func isReadOnly(op Op) bool {
	missed := (op.Kind == Delete || op.Kind == CompareAndPut) && !op.Found
	return op.Outcome == OK && (op.Kind == Get || missed)
}

// foldOldestWrites folds the oldest writes into the initial state. It leaves at least one write in
// the history, so that someone reading the report can see where the value came from.
func (m *minimizer) foldOldestWrites() {
	for !m.timedOut() && countWrites(m.h) > 1 {
		i := oldestWrite(m.h)
		if i < 0 || !isFirst(m.h, i) {
			return
		}
		start, ok := stateAfter(m.h[i])
		if !ok || !m.try(slices.Delete(slices.Clone(m.h), i, i+1), start) {
			return
		}
	}
}

// countWrites returns the number of successful writes that changed the key.
func countWrites(h History) int {
	n := 0
	for _, op := range h {
		if op.Outcome == OK && !isReadOnly(op) {
			n++
		}
	}
	return n
}

// oldestWrite returns the index of the acknowledged write with the lowest version, or -1 if there
// is no such write. If versions are unknown, it picks the write that returned first.
func oldestWrite(h History) int {
	best := -1
	for i, op := range h {
		if op.Outcome != OK || isReadOnly(op) {
			continue
		}
		if best < 0 || cmp.Or(cmp.Compare(op.Version, h[best].Version), cmp.Compare(op.Return, h[best].Return)) < 0 {
			best = i
		}
	}
	return best
}

// isFirst reports whether the write h[oldest] must precede every other successful operation in any
// order that explains the replies. Writes with an unknown outcome are ignored because they can
// always be ordered later.
func isFirst(h History, oldest int) bool {
	w := h[oldest]
	for i, op := range h {
		if i == oldest || op.Outcome != OK || op.Call > w.Return {
			continue
		}
		if v := seenVersion(op); w.Version == 0 || v < w.Version {
			return false // op may have seen an older state or no entry
		}
	}
	return true
}

// stateAfter returns the state of the key after the acknowledged write w.
func stateAfter(w Op) (State, bool) {
	switch w.Kind {
	case Increment:
		return State{}.write(formatInt(w.Sum), w.Version)
	case Delete:
		return State{}.remove(w.Version)
	}
	return State{}.write(w.Value, w.Version)
}

// dropWrites removes writes that no remaining operation observed. It always keeps one acknowledged
// write.
func (m *minimizer) dropWrites() {
	for i := 0; i < len(m.h) && !m.timedOut(); {
		isLast := countWrites(m.h) == 1 && m.h[i].Outcome == OK
		if isLast || !unobserved(m.h, i) || !m.try(slices.Delete(slices.Clone(m.h), i, i+1), m.start) {
			i++
		}
	}
}

// unobserved reports whether all other operations would have received the same replies without the
// write h[i]. It is conservative and may return false when the write was in fact unobserved.
func unobserved(h History, i int) bool {
	w := h[i]
	if w.Kind == Increment || isReadOnly(w) {
		return false
	}
	for j, op := range h {
		depends := observesPut(h, w, op)
		if w.Kind == Delete {
			depends = observesAbsence(op)
		}
		// An increment builds on whatever came before it, so it is assumed to depend on every
		// write.
		if j != i && (depends || op.Kind == Increment) {
			return false
		}
	}
	return true
}

// observesAbsence reports whether op may depend on the key having no entry.
func observesAbsence(op Op) bool {
	switch op.Kind {
	case Get, Delete:
		return op.Outcome == OK && !op.Found
	case CompareAndPut:
		return op.Expect == 0 || (op.Outcome == OK && op.Version == 0)
	}
	return false
}

// observesPut reports whether op may depend on the value or version written by w.
func observesPut(h History, w, op Op) bool {
	v := writtenVersion(w)
	switch op.Kind {
	case Get:
		return op.Found && op.Got == w.Value
	case CompareAndPut:
		sawVersion := op.Outcome == OK && !op.Found && op.Version == v
		return v == 0 || op.Expect == v || sawVersion
	case Delete:
		// A delete that found an entry may have found w's, unless another put is known to lie
		// between them.
		unknownOrder := v == 0 || writtenVersion(op) == 0
		return op.Outcome == OK && op.Found && (unknownOrder || !putBetween(h, v, op.Version))
	}
	return false
}

// putBetween reports whether another put is known to have a version between low and high. It also
// returns true if high < low, because the delete at high then preceded the put at low and cannot
// depend on it.
func putBetween(h History, low, high uint64) bool {
	return high < low || slices.ContainsFunc(h, func(op Op) bool {
		v := writtenVersion(op)
		return op.Kind != Delete && v > low && v < high
	})
}
