// Package remote lets a job use the keys of partitions that other nodes lead. It has both ends of the
// requests for that: a View sends them, and the Service of a partition's leader answers.
//
//	view.Begin()
//	refused := view.Reserve(request)     // only after conflicts
//	local, err := view.Open(partition)   // true: read this node's replica. Otherwise view.Copy
//	err = view.Commit(parts)             // or, if nothing was written, view.Confirm(keys)
//	view.End()
//
// Nothing that a View returns needs to be current: a follower lags, and a reservation can end at any
// time. Only progress depends on that. Commit and Confirm check every key at its leader.
//
// # Reads in two steps
//
// A read across partitions needs neither the coordinator nor a log. It collects its keys from any
// replicas. Then it asks each leader, after a ReadIndex round, whether they still have these versions
// (Confirm). If so, all had them at the end of the first step, which is the moment of the read. A key
// that was absent must not have existed since the index of its replica.
//
// # Partitions that do not answer
//
// A View waits only for a short time, because a batch has the jobs of many clients. Then the partition
// counts as stalled. Its jobs wait for a Delay outside of their batch, while a probe waits for the
// partition (stalls.go).
//
// # Requests
//
// The fields are those of exchange.Writer. … repeats up to the end.
//
//	request          fields                                         answer
//	AwaitReservable  –                                              – (when the partition can be reserved whole)
//	Reserve          owner, lease ms, whole, slow, key…             index, clock, all refused, refused key…
//	Release          owner                                          –
//	Fetch            most bytes, key…                               index, (state, version, expiry, kind, parts)…
//	Confirm          idle, unchanged, index, slot, (key, version)…  index, all changed, number of a changed key…
//	ResolveTokens    (key, version)…                                version…
//	Sessions         (id, sequence, acked, after, reply bytes)…     (new, reply fits, status, reply)…
//	List             database, cursor, limit                        cursor, (key, kind, expiry)…
//	Count            database                                       keys
//	IdleTimes        barrier, (key, touch)…                         seconds…
//	Execute          see View.send                                  see Outcome.read
package remote
