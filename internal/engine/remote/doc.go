// Package remote lets a job (see package optimistic) access keys in partitions that are led by
// other nodes. It implements both sides of the protocol: a View sends requests on behalf of one
// attempt to run a batch of jobs, and the Service on each partition's leader handles them.
//
//	view.Begin()
//	rejected := view.Reserve(request)    // only after conflicts
//	local, err := view.Open(partition)   // if true, read the local replica; otherwise call view.Copy
//	err = view.Commit(parts)             // or view.Confirm(…) if nothing was written
//	view.End()
//
// The data that a View returns may be stale, because followers lag and a reservation can expire at
// any time. This affects only progress, not correctness, because Commit and Confirm validate every
// key.
//
// # Two-step reads
//
// A cross-partition read does not need the transaction coordinator or a log entry. In the first
// step, it collects its keys from any replicas. In the second step (Confirm), it passes a read
// barrier for each partition and checks that the keys still have the versions that it read. If they
// do, all the keys had these versions at the end of the first step, which is the point at which the
// read takes effect. For a key that was absent, the check is that the key has not existed at any
// time since the log index at which it was read.
//
// The checks run on this node's replicas where possible, and their barriers share a single read
// round. If a partition has no usable local replica, its leader runs the check. In
// either step, a node that leads several of the partitions receives their requests in one message
// (see exchange.Exchange.StartAll), and its barriers also share a round.
//
// A leader that has applied all committed entries compares the versions first, and waits for its
// barrier afterward. If the barrier succeeds in the same term, the data was current when it was
// compared. A node that leads all the partitions therefore needs one round trip, however busy the
// keys are.
//
// # Busy keys
//
// A key that changes during every round trip would fail every check. However, the keys in one
// partition are allowed to fail the check in a second attempt. Consider this example, in which the
// numbers are versions:
//
//	           first attempt           second attempt
//	           read      barrier 1     read      barrier 2
//	key a      1         changed       2         changed
//	key b      7         unchanged     7         unchanged
//
// The second attempt read key a after barrier 1, so a was at version 2 at some point between the
// start of that barrier and the read. Key b was at version 7 throughout that interval. Versions 2
// and 7 therefore existed at the same time, and the job may return their values without another
// attempt. See Confirmation.IsConsistent.
//
// This argument does not hold if there are busy keys in two partitions, because the two values may
// have been current at different times. Such a job is sent to the coordinator, which can reserve
// its keys.
//
// # Unresponsive partitions
//
// A View waits only briefly for a response, because a batch contains the jobs of many clients. If
// the wait times out, the partition is considered stalled. The jobs that need it leave their batch
// and wait on a Delay, while a background probe waits for the partition to respond again
// (stalls.go).
//
// # Requests
//
// The fields below are encoded with exchange.Writer. A field or group marked with … repeats until
// the end of the message.
//
//	request          fields                                         reply
//	AwaitReservable  –                                              – (once the whole partition can be reserved)
//	Reserve          owner, lease ms, whole, slow, key…             index, clock, all rejected, rejected key…
//	Renew            owner, index, ms                               index (omitted if the reservation has ended)
//	Release          owner                                          –
//	Fetch            max bytes, key…                                index, (state, version, expiry, kind, parts)…
//	Confirm          idle, unchanged, index, slot, (key, version)…  index, all changed, position of a changed key…
//	ConfirmRead      may use a lease, the fields of Confirm         clock, the reply to Confirm
//	ConfirmWithin    an exchange.Window, the fields of ConfirmRead  the reply to ConfirmRead
//	ResolveTokens    (key, version)…                                version…
//	Sessions         (id, sequence, acked, after, reply bytes)…     (new, reply fits, status, reply)…
//	List             database, cursor, limit                        cursor, (key, kind, expiry)…
//	Count            database                                       keys
//	Seal             time (sent by package dataset)                 sealed time
//	IdleTimes        barrier, (key, touch)…                         seconds…
//	Execute          see View.send                                  see Outcome.read
//
// A Reserve request for a whole partition has no keys. It may end with a
// flag that makes the leader renew the reservation immediately.
package remote
