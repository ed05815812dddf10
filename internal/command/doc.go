// Package command is the framework for defining and executing commands. A [Spec] describes a
// command, a [Type] describes a data type, and a [Table] holds all of them. A running command
// accesses its keys through a [Call]. The commands themselves are implemented in package types.
//
// The package also defines the format of log entries, and the deterministic state machine that
// executes them: [Applier.Apply] applies one entry to a partition's data, which is held in a
// store.Table.
//
// A command's Spec is the only place where its properties are declared. Other packages check its
// Flags, Role, Traits or Tag, and never compare its name; see docs/design/engine.md.
//
// # How a command is executed
//
//	write ──Spec.Encode──▶ op in an entry ──log──▶ Apply ──Result──▶ Spec.Reply ──▶ reply
//	read  ──Call.Read──▶ Spec.Do ──▶ reply
//
// A read runs directly against the data. A write is first converted by Spec.Encode into an op, a
// self-contained operation in which relative times have been made absolute. For example, SET k v EX
// 10 becomes "put v at k, expiring at 1766080012345". Encode rejects an invalid command before
// anything is logged. Simple string and expiry commands have dedicated ops. All other writes are
// logged as a call op, which holds the command's arguments and runs its Spec.Do function when it is
// applied.
//
// One or more ops form an entry, which is the payload of one log record. The leader, the followers
// and crash recovery all pass the same bytes to Apply, and so arrive at the same data.
//
// # Invariants
//
//   - Apply is deterministic. It depends only on the table, the log index and the entry, and never
//     on a clock, a random source, map iteration order or a setting. Applying the same entry to
//     equal tables produces equal tables and equal results.
//   - Apply decodes the whole entry before it changes anything. If the entry is invalid, or uses an
//     op or flag that this release does not know, Apply changes nothing and returns an error. The
//     node must then halt, because its data would otherwise diverge from its peers' data. Every
//     other outcome is reported as a [Result].
//   - A key that has expired as of the entry's timestamp is treated as absent, even if its memory
//     has not been reclaimed yet. A write to such a key replaces or removes it. Expired hash fields
//     are also treated as absent; see package types/hash.
//   - An op that changes a key's value or expiry sets the key's version to the entry's log index.
//   - The commands in an entry stay within the entry's [Limits], and all replicas reject the same
//     commands for exceeding them. If the entry is atomic (see [AppendAtomic]), they reject the
//     whole entry instead.
//   - If no result callback ([Sink]) is given, Apply does not build replies or execute reads,
//     except in the dry run of an atomic entry.
//   - Applying an entry with a single op does not allocate, and holds the lock of a single lock
//     stripe.
//   - While Apply executes an entry with several ops, it holds the locks of all the stripes
//     involved, so no reader can observe a partially applied entry within a partition.
//
// Apply can also record the ops that took effect, for use in the change log; see [Effects]. A value
// that is too large for one entry is written in several steps; see [Stage].
//
// # Versions
//
// An entry must mean the same thing in every release, so its first byte records the cluster version
// under which it runs. Spec.CheckVersion rejects a request that uses a command or option that is
// newer than the cluster version, and Table.CheckEntry rejects a newer op. Commands use
// Call.IsOption and Call.Fixed to execute an old entry exactly as the old release did; fixes.go
// lists these legacy behaviors. Entries that a node generates for its own purposes stay at version 1.
// So do the entries that replay recorded changes, in which each call carries its own version.
//
// # Entry format
//
// Integers are little-endian, and times are in Unix milliseconds.
//
//	offset  size
//	0       1    cluster version (SetVersion), plus 128 if the session has a predecessor,
//	             plus 32 if sorted sets are packed as in version 4 (PackSortedSets)
//	1       1    flags: bit 0, a session follows the header
//	                    bit 1, log time steps back to the timestamp (StepBack)
//	                    bit 2, calls write their replies in RESP3
//	                    bit 3, the entry contains idempotency records (once ops)
//	                    bit 4, the entry may refer to sideloaded values (lend and take ops)
//	                    bit 5, log time jumps ahead (MarkClockJump)
//	                    bit 6, limits follow the ops (AppendLimits)
//	                    bit 7, the timestamp field includes a ReplyBudget (SetReplyBudget)
//	2       2    maximum size of a value that an op may build by appending, encoded as the
//	             lower 11 bits shifted left by the upper 5; 0 means MaxValueBytes
//	4       4    number of ops
//	8       8    timestamp, which is the leader's log time; with flag bit 7, it occupies the
//	             lower 46 bits and the ReplyBudget occupies the upper 18 (reply_budget.go)
//	16      16   session ID        (only with flag bit 0)
//	32      8    session sequence  (only with flag bit 0)
//	40      8    session acked     (only with flag bit 0); or, if there is a predecessor:
//	40      4      sequence minus acked
//	44      4      sequence minus the predecessor's sequence (Session.After)
//	...          ops
//	...     8    Limits: reply, scratch, work and growth, each encoded like the maximum
//	             value size above (only with flag bit 6)
//
// Apply ignores the session. The session ID and sequence number form an idempotency key, which
// package statemachine checks before it calls Apply, so that it can detect a retry and return the
// result of the first attempt.
//
// A shared entry combines the entries of several requests. It starts with the first 16 bytes of a
// header, in which the first byte is 65 and only the timestamp field and its flag are meaningful.
// The member entries follow, each prefixed with its length as a uvarint. See shared.go.
//
// # Op format
//
// Fields in brackets are present only if the given flag is set. Ops marked "alone" must be the only
// op in their entry.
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
//	8 flush         no key; alone. With flag 16, flushes only the database in the lower 4 flag bits
//	9 clock         no key; [time i64: flag 32, see AppendForget]. Advances log time and changes no key
//	10 check        [if version u64: flag 4]
//	11 call         no key field; [cluster version u8: flag 2] argument count uvarint,
//	                length-prefixed arguments of a Spec.Do command, [random seed u64: flag 1]
//	12 time         no key; time i64 at which the following ops are evaluated
//	13 store        [expire at i64: flag 32] kind u8 | length uvarint, value
//	14 once         no key; session ID, sequence and acked as in the header | length uvarint, reply.
//	                Flag 1 means that the reply is omitted, flag 2 that the session has a predecessor
//	15 watch        expire at i64. With flag 1, watches all keys that have the key as a prefix
//	16 swap         no key; alone. The flags hold the two databases, four bits each
//	17 split        no key; alone; i64 holding new partition << 16 | its first slot
//	18 lend         number of a sideloaded value u64
//	19 take         [expire at i64: flag 32] kind u8 | number of a sideloaded value u64
//	20 transaction  no key; alone; length uvarint, a message defined by package txn
//	21 flushed      no key; i64 bit mask of the databases that a script or transaction flushed.
//	                With flag 1, the number of one such database instead
//	22 timeline     no key; alone; ID of a new timeline i64
//	23 verify       no key; alone. The replicas hash their data at this index
//	24 atomic       no key; must be the last op of an entry with limits. If a limit rejects any op,
//	                no op is executed
//	25 announce     no key; length uvarint, the pub/sub messages of a commit (wire.Announcement)
//	26 flush high   like flush, for a database above 15; its number u16 | zero u16
//	27 swap high    like swap, if a database is above 15; two numbers u16
//
// As an exception, flush and swap may appear among other ops if they come after a time op. Scripts,
// transactions and standbys rely on this.
//
// # Non-goals
//
// Permissions, routing to partitions and timeouts are handled by packages server and node.
package command
