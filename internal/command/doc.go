// Package command says what a command is (Spec, Type, Table), and gives it access to its keys (Call).
// The commands themselves are in package types. This package is also the state machine of
// replication: Applier.Apply changes the data as a log entry says.
//
// Only its Spec describes a command. Other packages ask for its Flags, Role, Traits or Tag, and never compare its
// name: see decision 0120.
//
// # How a command is executed
//
//	request ──Spec.Encode──▶ op in an entry ──log──▶ Apply ──Result──▶ Spec.Reply ──▶ reply
//	request ──Call.Read──▶ Spec.Do─────────────▶ reply                     (reads)
//
// Encode converts a write to an op: an operation on one key, in which relative times have become absolute.
// Example: SET k v EX 10 becomes "put v at k, expires at 1766080012345". One or more ops form an entry, the
// payload of one log record. Apply executes an entry on the table. The leader, the followers and recovery
// all call Apply with the same bytes. An invalid command is refused by Encode, before anything is logged.
//
// # Invariants
//
//   - Apply is deterministic. It depends only on the table, the index and the entry: on no clock, random
//     number, map order or setting. Equal tables and equal entries give equal tables and equal results.
//   - Apply decodes the whole entry before it changes anything. If the entry is invalid, or has an
//     operation or flag that this version does not know, Apply changes nothing and returns an error. The node
//     must then halt; otherwise its data would differ from its peers' data. All other outcomes are a Result.
//   - A key that has expired by the log entry's timestamp counts as absent, even if its memory is not yet
//     reclaimed. A write to such a key replaces or removes it.
//     Expired fields of a hash count as absent, too; see package types/hash.
//   - An op that changes a key's value or expiry sets the key's version to the index of the log entry.
//   - The commands of an entry stay within its Limits. All replicas refuse the same commands.
//     With AppendAtomic, they reject the whole entry instead.
//   - Without a Sink, Apply builds no reply and executes no read, except in the dry run of an atomic entry.
//   - The single-op path allocates nothing and holds one stripe's lock.
//   - While Apply executes a batch, it holds the locks of all stripes involved. So no reader sees half of a
//     batch within a partition.
//
// Apply can also collect the ops that have taken effect, for the change log: see Effects. A value that is too large for
// an entry is written in steps: see Stage.
//
// # Versions
//
// An entry means the same in every release. Its first byte is the cluster version under which it runs.
// Spec.CheckVersion refuses a request with a newer command or option, and Table.CheckEntry a newer op.
// A command asks Call.IsOption and Call.Fixed, so that it treats an old entry as the old release did.
// The file fixes.go lists these old behaviours. The node's own entries stay at version 1.
//
// # Entry
//
// Little-endian.
//
//	offset  size
//	0       1    cluster version (SetVersion); plus 128 if the session has a predecessor;
//	             plus 32 if sorted sets are packed as in version 4 (PackSortedSets)
//	1       1    flags: bit 0, a session follows the header;
//	             bit 1, the log time goes back to the timestamp (StepBack);
//	             bit 2, calls write their replies in RESP3;
//	             bit 3, the entry has idempotency records (op once);
//	             bit 4, the entry may refer to sideloaded values (ops lend and take);
//	             bit 5, the log time jumps ahead (MarkClockJump);
//	             bit 6, limits follow the ops (AppendLimits);
//	             bit 7, the timestamp includes a ReplyBudget (SetReplyBudget)
//	2       2    the largest value an op may build by appending: the lower 11 bits
//	             shifted left by the upper 5; 0: MaxValueBytes
//	4       4    number of ops
//	8       8    timestamp: the leader's log time, unix ms. With flag bit 7 it has
//	             46 bits, and the upper 18 are the ReplyBudget (reply_budget.go)
//	16      16   session id        (only with flag bit 0)
//	32      8    session sequence  (only with flag bit 0)
//	40      8    session acked     (only with flag bit 0); with a predecessor instead:
//	40      4      sequence - acked
//	44      4      sequence - that of the predecessor (Session.After)
//	...          ops
//	...     8    Limits: reply, scratch, work, growth, each packed like the value above
//	             (only with flag bit 6)
//
// Apply ignores the session. Package statemachine uses it, before it calls Apply, to detect a retry and return
// the result of the first attempt (session and sequence are an idempotency key).
//
// A shared entry has the header's first 16 bytes, with 65 as its first byte, and only the timestamp and its flag
// count. The entries of several requests follow, each after its length as a uvarint (shared.go).
//
// # Op
//
//	code u8 | flags u8 | key length uvarint | key | fields
//
//	code            fields
//	1 put           [expire at i64: flag 32] [if version u64: flag 4] length uvarint, value
//	2 delete        [if version u64: flag 4]
//	3 increment     [expire at i64: flag 32] delta i64
//	4 append        length uvarint, tail
//	5 expire        expire at i64
//	6 persist
//	7 get
//	8 flush         no key; must be the only op of its entry. Flag 16: only the database in the lower 4 flag bits
//	9 clock         no key; carries the entry's timestamp and changes nothing
//	10 check        if version u64: flag 4
//	11 call         no key of its own; number of arguments uvarint, each after its length: a command of Spec.Do
//	                Flag 1: a u64 follows, the seed of its random choices
//	12 time         no key; unix ms i64: the time for the ops after it
//	13 store        [expire at i64: flag 32] kind u8 | length uvarint, value
//	14 once         no key; session id, sequence, acked as in the header; length uvarint, reply
//	                Flag 1: the reply is left out. Flag 2: the session has a predecessor
//	15 watch        [flag 1: all keys that begin with key] expire at i64
//	16 swap         no key; must be the only op of its entry. The flags are two databases, four bits each
//	17 split        no key; new partition << 16 | its first slot, i64; flag 1: watches of prefixes go on
//	18 lend         number of a sideloaded value u64
//	19 take         [expire at i64: flag 32] kind u8 | number of a sideloaded value u64
//	20 transaction  no key; must be the only op of its entry. Length uvarint, a message of package txn
//	21 flushed      no key; a bit for each database, i64: a script or transaction has flushed these databases
//	22 timeline     no key; must be the only op of its entry. The id of a new timeline, i64
//	23 verify       no key; must be the only op of its entry. The replicas hash their data at this index
//	24 atomic       no key; must be the last op of an entry with limits. If a limit rejects any op, none is executed
//	25 announce     no key. Length uvarint, the pub/sub messages of a commit (wire.Announcement)
//
// After a time, flush and swap may also come among other ops. Scripts, transactions and standbys use that.
//
// # Left out
//
// Access rights, routing to partitions and timeouts belong to the packages server and node.
package command
