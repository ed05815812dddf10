// Package remote lets a job use the keys of partitions that other nodes lead. It has both ends of the
// requests for that: a View sends them, and the Service of a partition's leader answers.
//
//	view.Begin()
//	refused := view.Reserve(request)     // only after conflicts
//	local, err := view.Open(partition)   // true: read this node's replica. Otherwise view.Copy
//	err = view.Commit(parts)             // or, if nothing was written, view.Confirm(…)
//	view.End()
//
// Nothing that a View returns needs to be current: a follower lags, and a reservation can end at any
// time. Only progress depends on that. Commit and Confirm check every key.
//
// # Reads in two steps
//
// A read across partitions needs neither the coordinator nor a log. It collects its keys from any
// replicas. Then it checks, behind a read barrier for each partition, that they still have these versions
// (Confirm). If so, all had them at the end of the first step, which is the moment of the read. A key
// that was absent must not have existed since the index of its replica. This node's replicas run the checks,
// and their barriers share one read round. The leader runs a check if there is no usable replica here.
//
// # Busy keys
//
// A key that changes during every round trip would fail every check. But the keys of one partition do not
// have to pass the second attempt's check:
//
//	           first attempt           second attempt
//	           read      barrier 1     read      barrier 2
//	key a      1         changed       2         changed
//	key b      7         unchanged     7         unchanged
//
// The second attempt read a behind barrier 1, so a was 2 at some moment between the start of that barrier and
// the read. b was 7 during all that time. So the values 2 and 7 existed together, and the job may return them
// without another attempt (Confirmation.ShowsOneMoment).
//
// The argument fails for busy keys in two partitions, because each value may have been current at another moment.
// Such a job goes to the coordinator, which can reserve its keys.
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
//	ConfirmRead      may use a lease, the fields of Confirm         clock, the answer to Confirm
//	ResolveTokens    (key, version)…                                version…
//	Sessions         (id, sequence, acked, after, reply bytes)…     (new, reply fits, status, reply)…
//	List             database, cursor, limit                        cursor, (key, kind, expiry)…
//	Count            database                                       keys
//	IdleTimes        barrier, (key, touch)…                         seconds…
//	Execute          see View.send                                  see Outcome.read
package remote
