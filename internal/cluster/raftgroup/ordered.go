package raftgroup

// A client may propose an entry that depends on an earlier one which is not committed yet, for example the next
// batch of a pipeline of scripts. The second entry must then not be committed without the first. Raft
// guarantees that for two entries that one leader appends in one term.

// OrderedWaiter is a Waiter whose entry depends on the index of an earlier entry, or the other way round.
type OrderedWaiter interface {
	Waiter
	// Appended is called when the entry has its place in this leader's log. It can still be lost.
	Appended(index, term uint64)
	// OnlyInTerm returns the term in which this replica must still lead; 0: any. Otherwise the proposal
	// is refused. So if the entry is committed, so are all that were appended before it in that term.
	OnlyInTerm() uint64
}

// onlyTerm returns the only term in which the entry of w may be appended; 0: any.
func onlyTerm(w Waiter) uint64 {
	if ordered, ok := w.(OrderedWaiter); ok {
		return ordered.OnlyInTerm()
	}
	return 0
}
