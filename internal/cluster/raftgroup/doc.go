// Package raftgroup replicates state machines with Raft. It is built on go.etcd.io/raft, which
// implements only the consensus algorithm, and supplies what that library leaves to the
// application: persistence in the write-ahead log, crash recovery, message encoding, tracking of
// pending proposals, linearizable reads, leader leases, and the event loop. Entries are opaque
// bytes to this package, which is independent of commands, tables and client protocols.
//
// A group is one Raft instance, and a replica is one node's participant in a group. A VegaDB node
// runs one group per partition, plus the meta group for cluster metadata. All groups on a node
// share one write-ahead log and one event loop. An entry is an element of a group's Raft log,
// whereas a record is an element of the shared write-ahead log, and stores an entry, a hard state
// (term, vote and commit index) or other replica state.
//
// # Usage
//
// The simplest use is a single group on a fixed set of nodes. On each node, call [Open] with a
// directory, a function that applies entries, and a [Transport]. Open returns a [Member], which is
// that node's replica. The package example replicates a Go map this way.
//
//	m, err := raftgroup.Open(raftgroup.MemberConfig{Dir: dir, Self: a, Members: abc, Apply: apply, Transport: t})
//	m.Receive(from, frame)           // for each frame from another member
//	result, err := m.Propose(entry)  // on the leader; returns once the entry is committed and applied
//	err = m.Read(func() { … })       // a linearizable read, on any member
//
// [Member] is a thin wrapper. A VegaDB node uses the underlying types directly, because it runs
// hundreds of groups and needs snapshots and membership changes:
//
//	loop := raftgroup.NewLoop(options)
//	log, err := wal.Open(…)                  // pass each record to its group's Recovery
//	err = loop.Host().Add(RaftConfig{…})     // for each group, with its Machine and its recovered state
//	go loop.Run(stop, Environment{Log: log, Transport: t})
//	loop.Propose(Proposal{…}); loop.Flush()  // from any goroutine; the Waiter receives the outcome
//
// # Caller responsibilities
//
//   - Apply entries deterministically. The state machine must not depend on clocks, randomness or
//     map iteration order. Put any such value into the entry itself.
//   - Never block in a [Waiter], and never wait for the loop in a callback that the loop invokes.
//   - Treat [ErrUnknown] as an ambiguous result. A write that must not execute twice needs an
//     idempotency key before it can be retried.
//   - Never start a replica from a log that has lost records, or from an older copy of its log. The
//     node must join as a new replica instead. A replica that detects such a loss stops with
//     [ErrStateLost] or [ErrAmnesia]. The exception is a power failure under a weak fsync policy
//     (any policy other than wal.Always), which the caller reports with [Host.AfterPowerLoss]. A
//     [Member] does not report it, so it needs wal.Always to survive a power failure.
//   - If a replica reports [Status.Halted], keep its files and call [Host.Halt] again after a
//     restart. Its committed entries conflict with the leader's log, so it may hold the only copy
//     of acknowledged writes.
//
// # Guarantees
//
//   - All replicas of a group apply the same entries in the same order, one at a time and without
//     gaps.
//   - Every proposal has exactly one outcome: Done once it is committed and applied locally, a
//     rejection if it will certainly never take effect, or ErrUnknown. Under wal.Always, a write
//     that is Done survives any sequence of crashes, provided that a majority of the disks survive.
//     Two options waive this guarantee. Proposal.Early acknowledges a write before it is committed,
//     and with RaftConfig.Forward no outcome is reported once Raft has accepted the proposal.
//   - A replica grants or requests votes only after its records are durable. Under wal.Always, the
//     same applies to acknowledging entries. Under a weak policy, entries are acknowledged once
//     they have been written to the operating system. Records reach the log in the order in which
//     they were created.
//   - After power failures, a group retains every committed entry that survived on at least one
//     voter.
//   - A linearizable read executes only after a quorum has confirmed, later than the read arrived,
//     that it follows this leader in this term, and after all entries committed by then have been
//     applied locally (docs/design/reads.md).
//   - While [SharedReadState.UseLease] returns true, no other replica has been elected in a later
//     term. This is the only guarantee that depends on clocks (see lease.go).
//   - A replica's first record is a hard state. A group created by a split starts with a RecordFork
//     instead, which also identifies the parent group. The first record is durable before any
//     snapshot of the group is put in place, so a snapshot without a hard state proves that records
//     were lost.
//   - Messages from other replicas cannot crash the process with a Raft panic. Invalid messages are
//     rejected, and if such a message proves that a replica has lost data, the loop stops.
//   - Neither a full disk nor an entry that is slow to apply interrupts the heartbeats and reads of
//     other groups. Under wal.Always, a hung disk does not interrupt them either, until the log's
//     queue fills up.
//   - A lagging follower receives only the entries that it is missing, as long as they are still on
//     the leader's disk (see [Host.LogNeeded]). The loop never blocks on these disk reads, and
//     their memory use is bounded.
//   - A replica that is loading a snapshot is not reported as [Progress].CaughtUp, and leadership
//     is not transferred to it.
//   - If Options.RequestTimeout is set, no proposal or read waits forever for a hung disk.
//
// The caller is responsible for the contents and transfer of snapshots ([Snapshots]), for
// truncating the log, for placing replicas and leaders ([Supervisor]), and for deduplicating
// retried writes.
//
// # Reading the code
//
// Four files trace the path of a write. They can be read on their own, in this order:
//
//	propose.go    from the client to an index in the leader's log; ambiguous outcomes
//	persist.go    log records and fsync; messages that must wait for the fsync; full disks
//	send.go       replication to the followers, and their acknowledgements
//	apply.go      the state machine and the reply to the client; slow entries
//
// The files in testdata/traces show step by step how groups behave, for example during an election.
// The remaining source files are organized as follows:
//
//	interfaces       machine, environment, options, member
//	event loop       loop, inbox, full_disk, deadline
//	groups           host, replica, effects, receive, ordered, status, stats, memlog
//	bad networks     impeded (a leader steps down if it can send heartbeats but cannot commit)
//	bad followers    stuck (a follower responds to heartbeats but accepts no entries)
//	catching up      catchup, logread, terms, loading
//	reads            reads, rounds, lease, instant
//	membership       configuration, reconfigure, snapshots
//	formats          records, hardstate, message
//	crash recovery   recovery, corruption, halt, power_loss
//	optimizations    group_commit, pacing, distance, spare, commit_notices, heartbeats, large, early,
//	                 follower_reads
//
// # Goroutines and locks
//
// [Host] is the core of the package. It starts no goroutines, performs no I/O and never reads a
// clock. It consumes events and produces [Effects], which allows tests to drive it one message at a
// time.
//
// [Loop] runs the only goroutine that may use its Host. If applying a [CommittedBatch] takes too
// long, a new goroutine takes over the loop, and the old goroutine exits once it has finished that
// batch. Run returns when all of these goroutines are done. Each [LogRead] also runs on its own
// goroutine.
//
// The loop blocks only on the log: while the log's queue is full, while the log prepares a segment,
// and during the writes and fsyncs that a weak policy performs synchronously. If such a wait lasts
// for seconds, another goroutine borrows the Host in order to fail the pending requests (see
// deadline.go).
//
// The only mutex is in the [Inbox], and no external code is called while it is held. Callers may
// therefore hold their own locks, except when they call DoAndWait or Receive, which wait for the
// loop.
package raftgroup
