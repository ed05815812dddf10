package raftgroup

import (
	"slices"
	"sort"
)

// Terms stores the terms of a range of consecutive log entries, using run-length encoding. The term
// changes only with an election, so a few runs can describe gigabytes of log. The zero value is an
// empty range.
//
// For example, a log whose entries 10 to 14 have the terms 2, 2, 2, 5, 5 is stored as
//
//	runs: {index 10, term 2}, {index 13, term 5}
//	last: 14
//
// A leader keeps a Terms for the entries that are only on disk, so that it can find where a lagging
// follower's log matches its own without reading them.
type Terms struct {
	runs []termRun // in ascending order
	last uint64    // index of the last entry
	// open is set if the range starts at the beginning of a truncated log, so that the term of the
	// preceding entry is unknown.
	open bool
}

// termRun is a sequence of entries with the same term. It ends where the next run begins.
type termRun struct{ index, term uint64 }

// maxTermRuns bounds the memory used by Terms. A follower that has missed more terms than this
// needs a snapshot.
const maxTermRuns = 1024

// first returns the index of the first entry. The range must not be empty.
func (t *Terms) first() uint64 { return t.runs[0].index }

// runsUpTo returns the number of runs that begin at or before index.
func (t *Terms) runsUpTo(index uint64) int {
	return sort.Search(len(t.runs), func(i int) bool { return t.runs[i].index > index })
}

// at returns the term of an entry, or zero if it is outside the range.
func (t *Terms) at(index uint64) uint64 {
	if n := t.runsUpTo(index); n > 0 && index <= t.last {
		return t.runs[n-1].term
	}
	return 0
}

// add appends an entry to the range. As in a Raft log, it replaces any entries with the same or a
// higher index. If the entry would leave a gap, it replaces the entire range.
func (t *Terms) add(index, term uint64) {
	if index > t.last+1 {
		t.runs = nil
	} else if index <= t.last {
		t.runs = t.runs[:t.runsUpTo(index-1)]
	}
	t.open = t.open || len(t.runs) == 0
	if n := len(t.runs); n == 0 || t.runs[n-1].term != term {
		t.runs = append(t.runs, termRun{index, term})
	}
	t.last = index
	if len(t.runs) > maxTermRuns {
		t.dropBefore(t.runs[1].index)
	}
}

// reset replaces the range with a single entry.
func (t *Terms) reset(index, term uint64) { *t = Terms{runs: []termRun{{index, term}}, last: index} }

// dropBefore removes the entries before index, but never the last entry.
func (t *Terms) dropBefore(index uint64) {
	index = min(index, t.last)
	if n := t.runsUpTo(index); n > 0 {
		t.runs = slices.Clone(t.runs[n-1:])
		t.runs[0].index = index
		t.open = false
	}
}

// extend prepends an entry to an open range. It does nothing unless the entry immediately precedes
// the range.
//
// Every Raft append names the term of the preceding entry, so the first entry of a truncated log
// cannot be sent until that term is known. The leader learns it from a follower that has applied
// the preceding entry.
func (t *Terms) extend(index, term uint64) {
	if t.open && index > 0 && index+1 == t.first() && term <= t.runs[0].term {
		t.runs = slices.Insert(t.runs, 0, termRun{index, term})
		t.open = false
	}
}

// lastMatch returns the highest index at which this log could match another log whose entry at
// index has the given term. Terms never decrease along a log, so no local entry with a later term
// can match. The result may be lower than the start of the range.
//
// With the runs in the example for Terms, lastMatch(14, 2) is 12, because entries 13 and 14 are
// from term 5.
func (t *Terms) lastMatch(index, term uint64) uint64 {
	for _, run := range t.runs {
		if run.term > term {
			return min(index, run.index-1)
		}
	}
	return index
}
