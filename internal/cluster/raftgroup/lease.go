package raftgroup

// LeaseHolds reports whether a value that was read under a leader lease may be returned to the client. Call
// it after the value was read, with the state at that moment: the end of the lease, the term, and whether
// this replica leads. granted is the term in which the read began.
//
// A check before the read is not enough. The reading goroutine may pause between the check and the read.
// Meanwhile the group may elect another leader, and a snapshot may begin to replace this replica's data.
func LeaseHolds(until, now int64, granted, term uint64, leads bool) bool {
	return until > now && term == granted && leads
}
