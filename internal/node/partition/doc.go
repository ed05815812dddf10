// Package partition implements a node's replicas of the partitions, and the paths that writes and
// reads take to reach them.
//
//	set := partition.NewSet(config)
//	…                                                          // recovery loads the partitions
//	set.SetReady(true)
//	p := set.Partition(key)
//	pos, err := set.Writer.Submit(p, set.Now(), entry, waiter) // write
//	grant, err := set.Reader.BeginRead(p, level, 0, waiter)    // read barrier; then read p.Table
//
// A [Partition] combines a table of keys (package store) with the state machine that modifies it
// (package statemachine). A [Set] holds all partitions of a node. Config.Raft selects how writes
// are ordered: by one Raft group per partition (package raftgroup), or, on a standalone node, by a
// lock. Other packages decide which replicas a node hosts, and when they are split, saved or
// replaced.
//
// # Replicated writes
//
//  1. The client's goroutine calls raftWriter.SubmitPart (propose.go), which locks Partition.proposing
//     and calls admit to decide whether the write may enter the log. Any new limit on writes
//     belongs there (admit.go).
//  2. raftWriter.propose sets the entry's timestamp and adds the entry to the Raft loop's inbox.
//     SubmitPart then returns.
//  3. The loop appends the entry to the log and sends it to the followers. The entry is committed
//     once a majority of the replicas have stored it as durably as the fsync policy requires.
//  4. On each replica, the loop calls machine.Apply (apply.go), which locks Partition.mu and
//     modifies the table.
//  5. On the leader, the write's [Waiter] receives the results during that call. The loop then
//     calls the waiter's Done method, which acknowledges the write.
//
// Each Waiter is notified exactly once, through either Done or Failed. [ErrUnknownOutcome] means
// that the write may still take effect, and any other error means that it was not executed. A
// [LeaderWaiter] can opt to be acknowledged as soon as the leader's own log record is durable. A
// write that spans several partitions requires a transaction, which uses two-phase commit
// (participant.go).
//
// # Standalone writes
//
// Small writes arrive as a [Run]. It locks Partition.mu only to take its place in the log, and is then
// applied in parallel with other runs (run.go and order.go). Any other write waits for the runs in
// flight, and keeps Partition.mu locked while standaloneWriter.SubmitPart admits, appends and applies
// it (standalone.go). All of this takes microseconds. Persisting the log takes much longer, so only
// the reply waits for it:
//
//	pos, err := writer.Submit(p, now, entry, sink)  // applies the entry and passes the results to sink
//	log.FlushLog(pos)                               // starts persisting the log; one call covers many writes
//	log.Safe(pos)                                   // if true, replies that depend on pos may be sent
//	log.NotifyDurable(pos, f)                       // otherwise, wait for the call to f
//
// A log position is safe once it is as persistent as the fsync policy promises. With the always
// policy, the log must be durable up to that position. With everysec and never, it must have been
// written to the operating system, so that acknowledged writes survive if the process is killed. On
// an in-memory node, every position is safe.
//
// A read can observe an entry that is not safe yet. Its reply must then wait as well, because
// otherwise a client could see a write that is later lost in a power failure. [Partition.Found],
// [Partition.Missing] and [Partition.Latest] return the position that a reply depends on
// (positions.go). The same rule applies to any reply that contains a log index, such as a version
// or a session token, because after a power failure that index could be reused for a different
// write.
//
// # Reads
//
// A read accesses Partition.Table directly and locks a single lock stripe. On a standalone node,
// that is all it needs. In a cluster, the caller first calls [Reader.BeginRead], which performs a
// ReadIndex round or checks the leader's lease. If the result has Recheck set, the caller must also
// call [Reader.EndRead] between the lookup and the reply. raftstate.go lists the requirements of
// each consistency level. While a script or transaction commits, reads may also have to wait so that
// they do not see a key expire that it extends (expiry_hold.go). Other writes take no such hold, so a
// read that finds an expired key may have to wait for them instead (expiry_seal.go).
//
// # Goroutines and locks
//
// The package does not start any goroutines. Its code runs on its callers' goroutines and on the
// Raft loop. Each partition has two locks, which other packages acquire only through methods such
// as [Partition.Locked]:
//
//	mu          guards the state machine; its holder sees no entry partly applied
//	proposing   orders Raft proposals, so that a long-running entry does not block new writes
//
// A partition's leadership is not guarded by any lock. The Raft state, including the role and the
// term, is owned by the Raft loop's goroutine. After each change, that goroutine publishes it in
// the atomic fields of [RaftState], which requests read without locking. This copy can be stale,
// but that is harmless: Raft itself rejects proposals from a deposed leader, and reads are
// confirmed by a ReadIndex round or a lease. When another node is the leader, its identity is only
// a hint for redirects, and is stored in peers.Leaders under that type's own lock.
//
// The lock order is:
//
//	memory.Evictor.mu → Partition.mu
//	Partition.mu → preparedTracker.mu, the table's lock stripes, the log's locks
//	Partition.mu, Partition.proposing → the Raft loop's inbox, the lock of peers.Leaders
//
// Multiple partitions are locked in ascending order. The Raft loop may acquire Partition.mu, except
// while that partition is applying a long-running entry. A goroutine must never wait for the loop
// while it holds Partition.mu.
//
// # Invariants
//
//   - A group's records appear in the log in index order, and the entries that use one key are
//     applied in that order.
//   - With fsync always, no reply depends on an entry that a power failure could undo. On a
//     standalone node, replies wait until the log is durable. In a Raft group, an entry is applied
//     only once it is durable on a majority.
//   - An entry's log position is recorded before the entry is applied, so a reader can never
//     observe the entry and wrongly conclude that it is safe.
//   - An entry that could not be written or applied is never acknowledged. Such errors are fatal.
//   - [Set.Now] is the clock for timestamps, expiry and reads. Unless a clock was wrong (see
//     package monoclock), it never goes backward and is never earlier than a timestamp that this
//     node has applied.
package partition
