// Package partition has a node's replicas of the partitions, and the way of each write and read to them.
//
//	set := partition.NewSet(config)
//	…                                                         // recovery fills the partitions
//	set.SetReady(true)
//	p := set.Partition(key)
//	pos, err := set.Writer.Submit(p, set.Now(), entry, waiter) // a write
//	grant, err := set.Reader.BeginRead(p, level, 0, waiter)    // a read barrier; then read p.Table
//
// A Partition joins a table (package store) with its state machine (package statemachine). Config.Raft selects what
// orders the writes of all partitions: a Raft group (package raftgroup), or on a standalone node a lock. Other
// packages decide which replicas a node has, and when they are split, saved or replaced.
//
// # A replicated write
//
//  1. The client's goroutine calls raftWriter.Submit (propose.go). It takes Partition.proposing, and calls admit,
//     which decides whether the write may enter the log. A new limit goes there (admit.go).
//  2. raftWriter.propose gives the entry its timestamp, and puts it into the inbox of the Raft loop. Submit returns.
//  3. The loop appends the entry to the log, and sends it to the followers. It is committed when a majority of the
//     replicas has stored it as durably as the fsync policy requires.
//  4. On each replica, the loop calls machine.Apply (apply.go), which takes Partition.mu and changes the table.
//  5. On the leader, the write's Waiter has got the results by then, and the loop calls its Done. This is where the
//     write is acknowledged.
//
// Each Waiter is notified once, by Done or by Failed. ErrUnknownOutcome means that the write may still take effect;
// after any other error it was not executed. A LeaderWaiter can choose to be acknowledged as soon as the leader's
// own record is durable. A write to several partitions needs a transaction (participant.go).
//
// # A standalone write
//
// standaloneWriter.Submit takes Partition.mu, calls admit, appends the entry to the log, and applies it immediately
// (standalone.go). That takes microseconds. Making the log safe takes longer, so only the reply waits for it:
//
//	pos, err := writer.Submit(p, now, entry, sink)  // applied; sink has the results
//	log.FlushLog(pos)                               // once for many writes: start to make the log safe
//	log.Safe(pos)                                   // true: replies that depend on pos may be sent
//	log.NotifyDurable(pos, f)                       // otherwise f is called later
//
// The fsync policy decides what safe means. With always, the log is durable up to pos. With everysec and
// never, it has been passed to the operating system, so that a killed process loses no acknowledged write.
// In memory, everything is safe.
//
// A read can find an entry that is not safe yet. Then its reply must wait, too: otherwise a client could see
// a write that a power cut undoes. Partition.Found, Missing and Latest return the position that a reply
// depends on (positions.go). The same holds for everything that contains a log index, such as versions and
// session tokens: after a power cut, the index could belong to another write.
//
// # Reads
//
// A read uses Partition.Table directly and locks one stripe. On a single node, nothing else is needed. In a
// cluster, the caller first calls Reader.BeginRead, which does a ReadIndex round or checks the leader's lease. If
// the result has Recheck set, it calls EndRead after the lookup and before the reply. raftstate.go lists what each
// consistency level needs.
//
// # Goroutines and locks
//
// The package starts no goroutine. Its code runs on those of its callers, and on the Raft loop. Each partition
// has two locks, which other packages reach only through methods such as Partition.Locked:
//
//	mu          guards the state machine, and is held while an entry is applied
//	proposing   orders the proposals of a Raft group, so that a long entry does not block new writes
//
// No lock guards a partition's leader. The Raft state, with the role and the term, belongs to the goroutine of the
// Raft loop. After each change, that goroutine publishes it in the atomic fields of RaftState, which requests read
// without a lock. The copy can be out of date, and that is harmless: Raft itself refuses the proposal of a former
// leader, and a read is confirmed by a ReadIndex round or a lease. The name of another node that leads is only a
// hint for redirects; package peers keeps it under the lock of its Leaders.
//
// The order of locks is:
//
//	memory.Evictor's lock → Partition.mu
//	Partition.mu → pendingBatch.mu, the stripes of the table, the locks of the log
//	Partition.mu, Partition.proposing → the inbox of the Raft loop, the lock of peers.Leaders
//
// Several partitions are locked in ascending order. The loop may take Partition.mu, but not while the group
// applies a long entry. No goroutine may wait for the loop while it holds Partition.mu.
//
// # Invariants
//
//   - The records of a group are in the log in the order of their indexes.
//   - No reply depends on an entry that a power cut could undo (fsync always). On a single node, replies wait
//     until the log is durable. In a Raft group, an entry is applied only when it is durable on a majority.
//   - The position of an entry is stored before the entry is applied. So no reader can find an entry and
//     treat it as safe.
//   - An entry that failed to be written or applied is never acknowledged. Such an error is fatal.
//   - Set.Now is the time for timestamps, expiry times and reads. It never goes back, and is never before a
//     timestamp that was applied here, unless a clock was wrong (package monoclock).
package partition
