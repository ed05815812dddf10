// Package statemachine applies the entries of a partition's log. Its central type, [Group], holds
// all of the partition's replicated state except for the key-value table, which the caller passes
// in. Applying is deterministic, so replicas that have applied the same entries have the same state
// and encode it to the same bytes.
//
// The package starts no goroutines, owns no mutex, performs no I/O and never reads a clock. The
// caller protects each Group with its own lock.
//
// # Standalone and replicated groups
//
// On a standalone node, Group also assigns the log indexes. Such a group has a single voter, so
// there are no elections or messages, and an entry is committed as soon as the log has stored it as
// durably as the write requires:
//
//	group.Prepare(&rec, now, entry)              // assigns the timestamp and the index
//	pos, err := log.Append(&rec)                 // if this fails, nothing has changed
//	group.Accept(entry)                          // consumes the index
//	group.Apply(table, index, term, entry, sink) // only the reply waits for the log
//
// In a cluster, package raftgroup orders and commits the entries. It treats them as opaque bytes,
// and consults this package through [LockGate], [EntryPacker] and [Classify] wherever their content
// matters.
//
// Both kinds of group write the same log records, so recovery can turn a standalone group into a
// Raft group without copying any data. The first Raft hard state in the log marks the transition.
//
// # Applying an entry
//
// [Group.Apply] runs each write through four steps, all of which are in apply.go:
//
//  1. checkConflicts rejects the write if a split has moved one of its keys to another group
//     (ErrMoved), or if a prepared cross-partition transaction has locked one of them (ErrLocked).
//  2. advanceClock advances the log time to the entry's timestamp. The log time is the group's
//     replicated clock. Keys, sessions and stored replies expire according to it, so all replicas
//     agree on what has expired.
//  3. deduplicate checks whether the write is a retry of one that has already been executed.
//  4. execute modifies the table and stores the results in case the write is retried.
//
// # Deduplicating retries
//
// A client that receives no reply cannot know whether its write was executed, so it sends the write
// again. Raft alone does not make that safe, because both attempts may be committed as separate
// entries. A write therefore carries an idempotency key, which consists of the client's session ID
// and a sequence number (see Ongaro's thesis, section 6.3). Step 4 stores the results under that
// key, and step 3 looks them up:
//
//	index 7   INCR likes, session s, seq 1   executed, likes = 1; the reply is lost
//	index 9   INCR likes, session s, seq 1   not executed; the client receives the stored 1
//
// The stored results ([Sessions]) are part of the replicated state and are included in snapshots,
// so they survive leader changes and restarts. A result is discarded when a later write in the
// session acknowledges it, when the session expires, or when a limit is reached. A retry whose
// result has been discarded fails with SessionExpired or UnknownOutcome, and is never executed a
// second time. A write can also name a predecessor (command.Session.After), in which case it is
// executed only if the predecessor was.
//
// Stored results consume memory, so each group has a budget for them (see replies.go). The group
// cannot simply execute a write and discard its result, because the reply to a command such as LPOP
// may hold the only copy of an element. Step 3 therefore computes the size of the reply in advance.
// If the budget is exhausted, the write is not executed and the client receives Busy. The leader
// records its node's limit in the entry (command.ReplyBudget), so that all replicas make the same
// decision.
//
// A write without an idempotency key skips step 3. If the leader fails during such a write, the
// client is told that the outcome is unknown.
//
// # Writes during a split
//
// A split is a single log entry (command.AppendSplit) that transfers the group's upper slots to a
// new group (see [Group.Fork]). Log order therefore determines, identically on every replica, what
// happens to each write to a moving key:
//
//	index 7   SET a 1   executed here; the new group starts with a = 1 and the stored result
//	index 8   split     the slot of a moves to the new group, whose log continues at index 9
//	index 9   SET a 2   rejected with ErrMoved; it is resent, and the new group executes it
//
// The new group inherits all sessions, so a retry of the first write finds its result there and is
// not executed twice. A split that is applied while a transaction is prepared is itself rejected
// with ErrLocked. Package node/split describes how the keys are moved to the new table.
//
// # Timelines
//
// A reader of the change log tracks its position by log index, but an index can be reused. Suppose
// that a reader has reached index 100 when the cluster is restarted from a copy of its files that
// ends at index 80. New writes are assigned the indexes 81 to 100, and the reader would silently
// skip them.
//
// To prevent this, a position also names a timeline, which is the random ID of the process that
// wrote the entry. A new leader's first proposal contains that ID, and the group records the index
// at which each timeline began (see timeline.go). In the example, the reader's timeline now ends at
// index 80, so its position is rejected. See docs/design/recovery.md.
//
// # Cross-partition transactions
//
// Transactions that span partitions use two-phase commit, with each group acting as a participant
// (see participant.go, and the traces in testdata/participant). The coordinator commits a batch of
// client transactions as one unit. A participant never sees the individual transactions, so this
// package refers to the whole batch as a transaction. The coordinator's messages (package txn) are
// log entries, which means that a new leader knows every vote that its predecessor cast:
//
//	index 7   Prepare   checks the key versions, stores the writes, locks the keys, and votes
//	index 8   SET b 1   executed, provided that b is not locked
//	index 9   Finish    applies or discards the stored writes, and releases the locks
//
// Between its Prepare and its Finish, a transaction is said to be prepared. A group has at most one
// prepared transaction at a time. Besides keys, the transaction locks the idempotency keys of its
// writes (see locks.go), because a retry cannot be handled until the outcome is known. The leader
// delays any write that conflicts with a lock until after the Finish (see gate.go). If such a write
// reaches the log anyway, step 1 rejects it.
//
// # Invariants
//
//   - last ≥ applied, and entries are applied in order, without gaps.
//   - A group's log time (its latest timestamp, in Unix milliseconds) never decreases, except
//     through an entry marked with command.StepBack. See docs/design/replication.md.
//   - While a transaction is prepared, its keys do not change and the table's clock does not
//     advance.
//   - A record that the log rejects has no effect on the group.
package statemachine
