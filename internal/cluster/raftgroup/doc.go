// Package raftgroup is the core of replication. It decides which entries a group has committed, in
// which order, and when they may be applied.
//
// It has no goroutine, does no I/O, and reads no clock. The caller, usually package node, passes
// events to it: a proposal, a message from another replica, "these records are durable", the
// present time. It returns the actions that the caller must execute: append records, send messages,
// send or load a snapshot. So the simulator runs exactly the same code.
//
//	host.Now(ms)
//	host.Propose(group, entry, waiter, false)   // a client's write
//	err := host.Work(&fx)                       // fx: records to append, messages to send, …
//
// The files in testdata/traces show step by step what the groups do, for example in an election.
//
// # Two kinds of groups
//
// A Group is the state of a node's replica of a partition, without the table: indexes, configuration,
// sessions. On a single node without a cluster, Group also assigns the indexes. Such a group has one voter,
// so it needs no election and no messages. An entry is committed when the log has stored it as durably as the
// write requires:
//
//	rec := group.Prepare(now, entry)   // sets the time stamp and the index
//	pos, err := log.Append(&rec)       // after an error, nothing has changed
//	group.Accept(entry)                // the index is used
//	… when the record is durable enough …
//	group.Apply(table, index, term, entry, sink)
//
// In a cluster, groups use go.etcd.io/raft. One Host runs all groups of a node, see there. Both kinds write
// the same log records with group, term and index. So a single node's group becomes a Raft group without
// copying data: the first hard state in the log marks the change.
//
// The follower that no commit waits for gets its entries in fewer, larger frames (spare.go). Writes that are
// queued together share one entry (shared.go).
//
// # Exactly-once writes
//
// A write may contain a session and a sequence number (an idempotency key). It is then applied only once,
// even if the client sends it several times. Sessions stores the results of such writes, and is replicated
// with the group. A write whose reply it has no space for is refused unexecuted (replies.go). So is a
// write that names a predecessor whose result is not stored (command.Session.After).
//
// # Splits
//
// An entry with command.AppendSplit makes a new group from the upper slots of this one: see
// Group.Fork and fork.go in package node.
//
// # Timelines
//
// A new leader's first proposal names its timeline, and a group remembers where each one began (timeline.go).
//
// # Transactions across partitions
//
// A group applies the messages of package txn (participant.go; testdata/participant has traces). A prepared batch
// locks keys and sessions (locks.go), and the leader delays the writes that meet a lock (gate.go).
//
// # Recovery
//
// Recovery restores a group from a snapshot and the records of the log. It decides which entries were
// overwritten, which are committed, and whether records are missing.
//
// # Invariants
//
//   - last ≥ applied. Entries are applied one by one, without gaps. A group goes on voting and committing
//     while its entries are applied (apply.go).
//   - The log time (the newest stamp, unix ms) never goes back within a group, except by an entry
//     with command.StepBack (docs/decisions/0023).
//   - While a batch is pending, its keys do not change, and the time of the table stands still.
//   - A record refused by the log leaves no trace.
//   - The first record of a Raft group is a hard state, or a RecordFork that stands for one.
//     It is durable before a snapshot of the group is put in place.
//     So if there is a snapshot of a Raft group but no hard state, records are lost.
//   - A replica sends its vote and its term to others only after they are durable. It asks for votes only
//     after its own vote is durable.
//   - Messages of other replicas cannot make Raft panic. Impossible messages are refused. If such a message
//     shows that a replica has lost data, the host stops.
//   - Every proposal gets one answer: the results when it is applied, a refusal if it certainly will not be
//     applied, or "unknown".
//   - A linearizable read is executed only if two conditions are met. After the read arrived, a majority has
//     confirmed that it follows this leader in this term (rounds.go, docs/decisions/0020). And everything
//     that was committed by then is applied. At a follower, that majority may be the follower and its
//     leader (follower_reads.go, docs/decisions/0091).
//   - A lease ends before a leadership transfer begins. Its time counts from before the messages that confirm
//     it were sent. After a start, a replica gives no vote for one election timeout.
//   - Replicas that have applied the same entries have the same state, with the same encoding.
package raftgroup
