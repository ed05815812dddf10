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
//	group.Apply(table, index, term, entry, sink)  // immediately; only the reply waits for the log
//
// In a cluster, package raftgroup orders and commits the entries. It knows nothing of their content, and asks
// this package through LockGate (gate.go), EntryPacker (packer.go, shared.go) and Classify. Both kinds of
// groups write the same log records. So recovery can make a standalone group a Raft group without copying data:
// the first hard state in the log marks the change.
//
// # Applying an entry
//
// Group.Apply takes each write through four steps, which stand in apply.go:
//
//  1. refuse: may this group execute the write at all? Not if a split has moved one of its keys away (ErrMoved),
//     or if a pending cross-partition transaction has locked one (ErrLocked).
//  2. advanceClock: the entry's timestamp becomes the log time. Keys, sessions and stored replies expire by it,
//     so all replicas agree on what has expired.
//  3. deduplicate: is this a retry of a write that was executed before?
//  4. execute: change the table, and store the results for a retry.
//
// # What keeps a retry from counting twice
//
// A client that gets no reply cannot know whether its write was executed, so it sends the write again. Raft does
// not help: both attempts may be committed, as two entries. Therefore a write has an idempotency key, which is the
// id of the client's session and a sequence number (Ongaro's thesis, section 6.3). Step 4 stores the results under
// that key, and step 3 finds them:
//
//	index 7   INCR likes, session s, number 1   executed, likes = 1; the reply is lost
//	index 9   INCR likes, session s, number 1   not executed; the client gets the stored 1
//
// The stored results (Sessions) are part of the replicated state, and of its snapshots. So a new leader has them,
// and so does a node after a restart. A result is dropped when a later write of the session acknowledges it, when
// the session expires, or at a limit. A retry that the group can no longer judge gets SessionExpired or
// UnknownOutcome, and is never executed again. A write whose predecessor was not executed is not executed either
// (command.Session.After).
//
// Stored results need memory, so a group has a budget for them (replies.go). It cannot simply execute a write and
// forget the result: the reply of LPOP may be the only copy of the element. So step 3 measures the reply in advance.
// If the budget is used up, the write is not executed, and the client gets Busy. The leader puts its node's limit
// into the entry (command.ReplyBudget), so that all replicas decide alike.
//
// A write without an idempotency key skips step 3. If its leader fails, the client learns that the outcome is
// unknown.
//
// # What happens to a write during a split
//
// A split is one entry of the log (command.AppendSplit). It gives the upper slots of this group to a new one: see
// Group.Fork. So the order of the log decides about each write of a moving key, alike on all replicas:
//
//	index 7   SET a 1    executed here. The new group begins with a = 1, and with the stored result
//	index 8   the split  the slot of a belongs to the new group, whose log goes on at index 9
//	index 9   SET a 2    refused in step 1 with ErrMoved. It is sent again, and the new group executes it
//
// The new group inherits all sessions. So a retry of the first write finds its result there, and does not count
// twice. A split that meets a pending transaction is itself refused with ErrLocked. Package node/split describes
// how the keys reach the new table.
//
// # Timelines
//
// A reader of the change log remembers the index that it has reached. But an index can be used twice. Suppose that
// the reader is at index 100, and the cluster starts again from a copy of its files that ends at index 80. New
// writes get the indexes 81 to 100, and the reader would skip them without an error.
//
// So a position also names a timeline: the random id of the process that wrote the entry. A new leader's first
// proposal has that id, and the group remembers at which index each timeline began (timeline.go). In the example,
// the reader's timeline now ends at index 80, so its position is refused (docs/decisions/0085).
//
// # Transactions across partitions
//
// Such transactions use two-phase commit, in which each group is a participant (participant.go;
// testdata/participant has traces). The coordinator commits several transactions together, as a batch. Its
// messages (package txn) are entries of the log, so a new leader knows every vote of the old one:
//
//	index 7   Prepare   checks the versions of the keys, stores the writes, locks the keys, and votes
//	index 8   SET b 1   executed, if b is not locked
//	index 9   Finish    applies the stored writes or drops them, and unlocks
//
// Between Prepare and Finish, the batch is pending. A group has at most one pending batch. It also locks the
// sessions of its transactions (locks.go), because their retries cannot be judged before the outcome is known. The
// leader delays a write that meets a lock until after the Finish (gate.go). Step 1 refuses one that is in the log
// all the same.
//
// # Invariants
//
//   - last ≥ applied. Entries are applied one by one, without gaps.
//   - The log time (the newest timestamp, unix ms) never goes back within a group, except by an entry
//     with command.StepBack (docs/decisions/0023).
//   - While a batch of transactions is pending, its keys do not change, and the time of the table stands still.
//   - A record refused by the log leaves no trace.
package statemachine
