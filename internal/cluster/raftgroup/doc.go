// Package raftgroup replicates state machines with Raft. It drives go.etcd.io/raft, which is the protocol
// alone, and adds the rest: the write-ahead log, recovery, messages, waiting clients, linearizable reads,
// leases, and the event loop. Entries are bytes to it. It knows nothing of commands, tables or client
// protocols.
//
// # Use
//
// The simplest use is one group on a fixed set of nodes. On each node, give [Open] a directory, a function that
// applies entries, and a [Transport]. It returns a [Member]: that node's replica. The example replicates a Go map.
//
//	m, err := raftgroup.Open(raftgroup.MemberConfig{Dir: dir, Self: a, Members: abc, Apply: apply, Transport: t})
//	m.Receive(from, frame)           // for each frame from another member
//	result, err := m.Propose(entry)  // at the leader; returns when the entry is committed and applied
//	err = m.Read(func() { … })       // a linearizable read, at any member
//
// A [Member] is a thin layer. A VegaDB node uses the same parts directly, for hundreds of groups that share one
// log and one goroutine, with snapshots and changing sets of replicas:
//
//	loop := raftgroup.NewLoop(options)
//	log, err := wal.Open(…)                  // pass each record to the Recovery of its group
//	err = loop.Host().Add(RaftConfig{…})     // for each group: its Machine, and what Recovery has found
//	go loop.Run(stop, Environment{Log: log, Transport: t})
//	loop.Propose(Proposal{…}); loop.Flush()  // from any goroutine; the Waiter gets the outcome
//
// # What the user must do
//
//   - Apply entries deterministically: no clock, no randomness, no dependence on the order of a map. Whatever
//     varies belongs into the entry.
//   - Never block in a [Waiter], and never wait for the loop in anything that the loop calls.
//   - Treat [ErrUnknown] as what it says. Before repeating a write that must not happen twice, give it an
//     idempotency key.
//   - Never start a replica with a log that has lost records, or with an older copy of it. It must join as a
//     new replica. Where this shows, the replica stops ([ErrStateLost], [ErrAmnesia]).
//     The exception is a power cut with a weak fsync policy: report it with [Host.AfterPowerCut]. A [Member] does
//     not, so it needs wal.Always to survive one.
//   - Keep the files of a replica with [Status.Halted], and call [Host.Halt] again after a restart. Its
//     committed entries contradict its leader's, so it may have the only copy of acknowledged writes.
//
// # What the package promises
//
//   - All replicas of a group apply the same entries in the same order, one by one, without gaps.
//   - Every proposal gets one answer: Done when it is committed and applied here, a refusal if it certainly
//     will not take effect, or ErrUnknown. With the policy wal.Always, a write that is Done survives any
//     crashes, as long as a majority of the disks do. Two options give up this promise: Proposal.Early answers
//     before the commit, and with RaftConfig.Forward a proposal that Raft has accepted gets no answer.
//   - A replica sends its vote and asks for votes only after its records are durable. With wal.Always, the same
//     holds for acknowledging entries. With a weaker policy, it is enough that the operating system has them.
//     Records reach the log in the order in which they were made.
//   - After power cuts, a group keeps every committed entry that has survived on any of its voters.
//   - A linearizable read is executed only if two conditions are met. After the read arrived, a majority has
//     confirmed that it follows this leader in this term. And everything that was committed by then is applied
//     here (docs/decisions/0020 and 0091).
//   - While [SharedReadState.UseLease] returns true, no other replica has been elected in a later term. This is
//     the only guarantee that depends on clocks (lease.go).
//   - The first record of a replica is a hard state (its term and vote). A group that a split has created begins
//     with a RecordFork instead, which also names the parent group. That first record is durable before a
//     snapshot of the group is put in place. So a snapshot without a hard state shows that records are lost.
//   - Messages of other replicas cannot make Raft panic. Impossible messages are refused. If such a message
//     shows that a replica has lost data, the loop ends.
//   - Neither a full disk nor an entry that takes long to apply stops heartbeats and reads of other groups.
//     With wal.Always, a disk that hangs does not either, until the log's queue is full.
//   - A follower that lags receives only the entries that it lacks, as long as the leader's disk has them:
//     see [Host.LogNeeded]. The loop never waits for these reads, and their memory is bounded.
//   - A replica that is loading a snapshot is not [Progress].CaughtUp, and is not offered the leadership.
//   - With Options.RequestTimeout, no proposal or read waits forever for a disk that hangs.
//
// It leaves out the content and transfer of snapshots ([Snapshots]), the truncation of the log, the choice of
// replicas and leaders ([Supervisor]), and the deduplication of repeated writes.
//
// # Reading the code
//
// Four files follow one write, and can be read alone, in this order:
//
//	propose.go    from a client to an index in the leader's log; what an unknown outcome is
//	persist.go    records and fsync; which messages must wait for it; a full disk
//	send.go       to the followers and back
//	apply.go      the state machine and the acknowledgement; entries that take long
//
// The files in testdata/traces show step by step what the groups do, for example in an election. The rest is:
//
//	interfaces       machine, environment, options, member
//	the loop         loop, inbox, full_disk, deadline
//	the groups       host, replica, effects, receive, ordered, status, stats, memlog
//	bad networks     impeded: a leader that cannot commit steps down, although its heartbeats arrive
//	bad followers    stuck: a follower answers heartbeats, but takes no entries
//	catching up      catchup, logread, terms, loading
//	reads            reads, rounds, lease, instant
//	membership       configuration, reconfigure, snapshots
//	formats          records, hardstate, message
//	after a crash    recovery, damage, halt, power_cut
//	optimisations    group_commit, spare, commit_notices, heartbeats, large, early, follower_reads
//
// # Goroutines and locks
//
// [Host] is the core. It has no goroutine, does no I/O and reads no clock: events go in, and [Effects] come
// out. So tests drive it message by message.
//
// [Loop] owns one goroutine, the only one that uses its Host. During a long apply, a new goroutine takes its
// place, and the old one only finishes its [Batch], the committed entries of one group. Run returns when all these
// goroutines are done. The loop waits for nothing but the log: while its queue is full, while it prepares a
// segment, and for the writes and fsyncs that a weak policy needs immediately. If such a wait takes seconds,
// another goroutine borrows the Host to fail the waiting requests (deadline.go). Each [LogRead] also has a goroutine.
//
// The only lock is that of the [Inbox]. Nothing outside is called while it is held, so a caller may hold its
// own locks, except around DoAndWait and Receive, which wait for the loop.
package raftgroup
