// Package statemachine is the replicated state of a partition, without its table: it applies the entries of the
// partition's log. Replicas that have applied the same entries have the same state, with the same encoding.
//
// It owns no goroutine and no lock, does no I/O, and reads no clock. The caller holds one lock for each Group.
//
// # Standalone and replicated groups
//
// On a single node without a cluster, Group also assigns the indexes. Such a group has one voter, so it needs no
// election and no messages. An entry is committed when the log has stored it as durably as the write requires:
//
//	group.Prepare(&rec, now, entry)    // sets the timestamp and the index
//	pos, err := log.Append(&rec)       // after an error, nothing has changed
//	group.Accept(entry)                // the index is used
//	… when the record is durable enough …
//	group.Apply(table, index, term, entry, sink)
//
// In a cluster, package raftgroup orders and commits the entries. It knows nothing of their content, and asks
// this package through LockGate (gate.go), EntryPacker (packer.go, shared.go) and Classify. Both kinds of
// groups write the same log records. So a single node's group becomes a Raft group without copying data: the
// first hard state in the log marks the change.
//
// # Exactly-once writes
//
// A write may contain a session and a sequence number (an idempotency key). It is then applied only once,
// even if the client sends it several times. Sessions stores the results of such writes, and is replicated
// with the group. A write whose reply it has no room for is refused unexecuted (replies.go). So is a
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
// # Invariants
//
//   - last ≥ applied. Entries are applied one by one, without gaps.
//   - The log time (the newest stamp, unix ms) never goes back within a group, except by an entry
//     with command.StepBack (docs/decisions/0023).
//   - While a batch is pending, its keys do not change, and the time of the table stands still.
//   - A record refused by the log leaves no trace.
package statemachine
