package history

import (
	"cmp"
	"slices"
	"sort"
	"time"
)

// minimise returns the smallest illegal history of one key that it can find in the given time, and the
// state at its start. Every step turns a legal history into a legal one, so the result proves that the
// original history is illegal.
func minimise(h History, o Options) (State, History) {
	m := &minimiser{limits: o, until: time.Now().Add(o.MinimiseTime)}
	m.h = h.ByCall()
	m.try(m.h.without(irrelevant), m.start)
	m.truncate()
	for before := -1; before != len(m.h) && !m.late(); {
		before = len(m.h)
		m.dropObservers()
		m.absorb()
		m.dropWrites()
	}
	return m.start, m.h
}

type minimiser struct {
	limits Options
	until  time.Time
	start  State
	h      History // illegal when started from start; in order of calls
}

func (m *minimiser) late() bool { return time.Now().After(m.until) }

// try replaces the current history by h and start if they are illegal too.
func (m *minimiser) try(h History, start State) bool {
	if m.late() || search(h, start, m.limits) != Illegal {
		return false
	}
	m.h = h
	m.start = start
	return true
}

// truncate finds the earliest moment at which the history was already illegal. A prefix of a legal history
// is legal: operations that had not ended count as in progress.
func (m *minimiser) truncate() {
	var ends []int64
	for _, op := range m.h {
		if op.Return != Open {
			ends = append(ends, op.Return)
		}
	}
	slices.Sort(ends)
	whole := m.h
	n := sort.Search(len(ends), func(i int) bool {
		return m.late() || search(prefix(whole, ends[i]), m.start, m.limits) == Illegal
	})
	if n < len(ends) {
		m.try(prefix(whole, ends[n]), m.start)
	}
}

// prefix returns the history as it was at a given time.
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

// dropObservers removes operations that only read, as many at a time as possible. A legal history without a
// read is still legal.
func (m *minimiser) dropObservers() {
	for size := len(m.h) / 2; size > 0; size /= 2 {
		for from := 0; from < len(m.h) && !m.late(); {
			if !m.dropRange(from, size) {
				from += size
			}
		}
	}
}

// dropRange tries to remove the reads in h[from:from+size], and reports whether it removed any.
func (m *minimiser) dropRange(from, size int) bool {
	to := min(from+size, len(m.h))
	kept := m.h[from:to].without(observes)
	if len(kept) == to-from {
		return false
	}
	return m.try(slices.Concat(m.h[:from], kept, m.h[to:]), m.start)
}

// observes reports whether an operation with a known outcome has changed nothing.
func observes(op Op) bool {
	missed := (op.Kind == Delete || op.Kind == CompareAndPut) && !op.Found
	return op.Outcome == OK && (op.Kind == Get || missed)
}

// absorb turns the oldest writes into the initial state. It leaves one write, so that the reader can see
// where the value came from.
func (m *minimiser) absorb() {
	for !m.late() && acknowledged(m.h) > 1 {
		i := oldest(m.h)
		if i < 0 || !isFirst(m.h, i) {
			return
		}
		start, ok := after(m.h[i])
		if !ok || !m.try(slices.Delete(slices.Clone(m.h), i, i+1), start) {
			return
		}
	}
}

// acknowledged counts the writes with the outcome ok that changed something.
func acknowledged(h History) int {
	n := 0
	for _, op := range h {
		if op.Outcome == OK && !observes(op) {
			n++
		}
	}
	return n
}

// oldest returns the index of the acknowledged write with the lowest version. If versions are unknown, it
// is the write that ended first. The result is -1 if there is none.
func oldest(h History) int {
	at := -1
	for i, op := range h {
		if op.Outcome != OK || observes(op) {
			continue
		}
		if at < 0 || cmp.Or(cmp.Compare(op.Version, h[at].Version), cmp.Compare(op.Return, h[at].Return)) < 0 {
			at = i
		}
	}
	return at
}

// isFirst reports whether the oldest write comes before every other operation with a known effect, in any
// order that explains the replies. Uncertain writes may always come later.
func isFirst(h History, oldest int) bool {
	w := h[oldest]
	for i, op := range h {
		if i == oldest || op.Outcome != OK || op.Call > w.Return {
			continue
		}
		if v := shown(op); w.Version == 0 || v < w.Version {
			return false // it may have seen an older state, or no entry
		}
	}
	return true
}

// after returns the state after an acknowledged write.
func after(w Op) (State, bool) {
	switch w.Kind {
	case Increment:
		return State{}.write(formatInt(w.Sum), w.Version)
	case Delete:
		return State{}.remove(w.Version)
	}
	return State{}.write(w.Value, w.Version)
}

// dropWrites removes writes that no remaining operation has seen, except the last one.
func (m *minimiser) dropWrites() {
	for i := 0; i < len(m.h) && !m.late(); {
		isLast := acknowledged(m.h) == 1 && m.h[i].Outcome == OK
		if isLast || !unobserved(m.h, i) || !m.try(slices.Delete(slices.Clone(m.h), i, i+1), m.start) {
			i++
		}
	}
}

// unobserved reports whether the replies to all other operations would be the same without the write h[i].
// It may return false in a case where true would be correct.
func unobserved(h History, i int) bool {
	w := h[i]
	if w.Kind == Increment || observes(w) {
		return false
	}
	for j, op := range h {
		depends := observesPut(h, w, op)
		if w.Kind == Delete {
			depends = observesAbsence(op)
		}
		if j != i && (depends || op.Kind == Increment) {
			return false
		}
	}
	return true
}

func observesAbsence(op Op) bool {
	switch op.Kind {
	case Get, Delete:
		return op.Outcome == OK && !op.Found
	case CompareAndPut:
		return op.Expect == 0 || (op.Outcome == OK && op.Version == 0)
	}
	return false
}

func observesPut(h History, w, op Op) bool {
	v := written(w)
	switch op.Kind {
	case Get:
		return op.Found && op.Got == w.Value
	case CompareAndPut:
		sawVersion := op.Outcome == OK && !op.Found && op.Version == v
		return v == 0 || op.Expect == v || sawVersion
	case Delete:
		unknownOrder := v == 0 || written(op) == 0
		return op.Outcome == OK && op.Found && (unknownOrder || !putBetween(h, v, op.Version))
	}
	return false
}

// putBetween reports whether another put is known to have a version between low and high.
func putBetween(h History, low, high uint64) bool {
	return high < low || slices.ContainsFunc(h, func(op Op) bool {
		v := written(op)
		return op.Kind != Delete && v > low && v < high
	})
}
