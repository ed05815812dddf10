package raftgroup

// A client may propose an entry that depends on an earlier entry that is not committed yet, such as
// the next batch in a pipeline of scripts. The second entry must never be committed without the
// first. Raft guarantees this as long as both entries are appended by the same leader in the same
// term, so OrderedWaiter lets a proposal require a specific term.
//
// For example, entry A is appended in term 3, and its waiter (the callback that receives a
// proposal's outcome) learns that term through Appended. The client then proposes B with OnlyInTerm
// returning 3. If leadership has changed in between, A may have been overwritten, so B is rejected
// rather than appended without it.

// OrderedWaiter is a Waiter for an entry that depends on an earlier entry, or on which a later
// entry depends.
type OrderedWaiter interface {
	Waiter
	// Appended is called when the entry has been assigned an index in the leader's log. The entry
	// can still be lost after that.
	Appended(index, term uint64)
	// OnlyInTerm returns the term in which the entry must be appended, or 0 for any term. The
	// proposal is rejected unless this replica is still the leader in that term. Consequently, if
	// the entry commits, so do all entries appended before it in that term.
	OnlyInTerm() uint64
}

// requiredTerm returns the term in which w's entry must be appended, or 0 if any term is allowed.
func requiredTerm(w Waiter) uint64 {
	if ordered, ok := w.(OrderedWaiter); ok {
		return ordered.OnlyInTerm()
	}
	return 0
}
