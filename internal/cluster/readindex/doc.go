// Package readindex decides whether a replica may answer a read. It implements the checks for each
// consistency level: ReadIndex rounds, leader leases, and the age of a replica's data.
//
//	answer, g := replica.Begin(level, arg)
//	switch answer {
//	case readindex.Now:                       // read the table; then, if g.Recheck:
//	        answer = replica.End(g)           //   Now: return the value. Otherwise: discard it
//	case readindex.Wait:                      // call Read or ReadAt(g.Mark) of the host; then Begin with level Local
//	case readindex.NotLeader, readindex.NotHere:  // another node may be able to answer
//	}
//
// The package has no goroutine and no clock. In package node, the sessions' goroutines call Begin and End,
// while the worker reports changes of the replica.
//
// # What the levels need
//
//	linearizable   the leader, and a ReadIndex round that confirms it
//	lease          the leader, while it has a lease; then End. Otherwise the same as linearizable
//	session        any replica that has applied a given index
//	bounded        any replica that was up to date recently enough; otherwise after a round
//	local          any replica with data
//
// # Invariants
//
//   - The lease is checked after the value was read, because the reader may have been paused until after
//     the end of the lease.
//   - A lease is valid only in the term in which the read began. If a node loses the leadership and gets it
//     back, it needs a new lease.
//   - With the last three levels, a value is discarded if a snapshot has begun to replace the replica's
//     data since Begin, or if the replica was dropped.
//   - While a replica is being replaced or dropped, or has no data yet, it is not Readable.
package readindex
