// Package world simulates a whole VegaDB cluster in one process. It runs real nodes
// ([vegadb.Launch]) and real clients (package client) on simulated machines, injects faults, and
// checks that the cluster keeps its guarantees. A single seed determines everything that happens,
// so every run can be reproduced exactly.
//
//	go run ./sim -seed 7 -v       // one run, printing the nodes' logs
//	go run ./sim -seeds 1000      // many runs, each in its own process
//
// The simulation does not reimplement any part of VegaDB; it replaces only the environment. Package
// seeded provides a deterministic scheduler and clock, package simnet provides the network, and
// vfs.Mem provides the disks. The rest of the environment is implemented in these files:
//
//	machine.go           power, processes and pauses
//	disk.go              slow, full and failing disks
//	clock.go             clocks that drift and jump
//	corruption.go        corrupt files
//	faults.go            faults at random times
//	outages.go           outages that last up to twelve minutes
//	sickness.go          nodes that are slow or unreliable, but alive
//	triggered_faults.go  faults at specific steps of a protocol
//	operator.go          a simulated administrator
//	router.go            a vega-router
//
// # Phases of a run
//
//	start      One to five machines form a cluster, or more with -nodes or -max-nodes.
//	calm       In some runs, clients try each feature in the idle cluster, and time every step (calm.go).
//	drills     Some runs inject individual faults that the cluster must tolerate (drills.go).
//	sickness   Some runs make a minority of the nodes sick, or all nodes equally slow (sick_nodes.go).
//	blackouts  With fsync everysec or never, power failures may lose only the newest writes (power.go).
//	safety     Clients and an operator use the cluster while random faults are injected for six
//	           seconds. One run in six has long outages instead.
//	liveness   The faults stop. Every partition must accept writes again within [Config.LivenessMs].
//	placement  The operator removes lost nodes, unless the run is unattended, and the cluster must
//	           reach its target placement.
//	end        The clients read every key one last time, and the checkers verify all replies. In runs
//	           with a liveness check, one more node then fails, and the check is repeated.
//
// The seed selects the kinds of faults (kinds.go) and the features, which are the optional parts of
// a run (features_*.go). The -faults and -features flags override the selection.
//
// # Fault model
//
//	power         Any or all machines lose power at any write, fsync or rename. Each unsynced sector
//	              may or may not survive.
//	kill          A process is killed with kill -9, which preserves the page cache, or shut down gracefully.
//	links         Links between nodes are cut in one or both directions, become slow or lossy, are
//	              reset, or drop large packets. Links to clients are cut as well.
//	disk          Any disk modification fails with EIO, after which the process may exit.
//	full          A disk runs out of space.
//	stalls        A disk becomes slow or hangs.
//	pauses        A process is paused for up to 3 s, or its machine is suspended, which also stops the
//	              monotonic clock.
//	long entries  A replica takes up to a second to apply an entry (-features long-entries).
//	clocks        Monotonic clocks drift by up to 10%. Wall clocks drift by up to 4% and jump by up to an hour.
//	descriptors   A process cannot open any more files or sockets.
//	damage        Bits are flipped and sectors are misplaced. The node either repairs its data, or fails
//	              to start and is considered lost. Files that recovery does not need can be corrupted on
//	              every machine, and the node must still start.
//
// An outage is a crash, a graceful shutdown, a power failure, a pause, a network cut, or a hung or
// full disk. It affects any number of nodes, or cuts off the routers, and may repeat. Its length is
// drawn from both sides of one of VegaDB's timeouts, which range from milliseconds to ten minutes.
//
// A sickness is a slow or stalling disk, slow or lossy links, a throttled CPU, a drifting clock or a
// crash loop. It may persist throughout the random faults.
//
// During the safety phase, at most one machine loses a file that it needs or is lost for good, and only if the
// cluster started with at least three. The "healthy" feature replaces this limit: a machine may
// then be destroyed whenever the cluster status says that it is safe (rule 6).
//
// # Rules
//
// The following rules hold at all times:
//
//  1. All replicas of a partition apply the same entry at each index, with the same results
//     (replica_checker.go).
//  2. For each key, writes, linearizable reads and lease reads are linearizable. Other reads are as
//     fresh as their consistency level guarantees. No acknowledged write is lost, and a retried
//     write takes effect once (package lincheck, neighbors.go).
//  3. No node panics. A node exits only after a disk error, and fails to start only if its disk is
//     full or a file that it needs is corrupt.
//  4. The majorities of two consecutive configurations overlap, a replica is a learner before it
//     becomes a voter, and replica IDs are never reused (configurations.go). A cross-partition
//     transaction batch commits only if all of its partitions have prepared it, and then it commits
//     in all of them (batches.go).
//  5. VegaDB's own consistency check, which the operator starts about twice a second, never finds
//     divergent replicas (verify.go).
//  6. Whenever the status reports that the cluster is healthy and does not warn that it is too
//     small, any single node can be destroyed without violating the other rules. This also applies
//     immediately after the first write to a new cluster, and as soon as a node with an empty disk
//     reports that it is ready (health.go).
//
// In addition, one drill makes a follower miss many writes. The follower must catch up from the log
// on the leader's disk without a snapshot, even if nodes crash, and must fall back to a snapshot if
// that log is truncated or corrupt (catchup.go).
//
// Another drill kills or drains a node while the others are nearly full. No move may fill a node, the
// status must list the replicas that do not fit, and they must move once there is room (nearly_full.go).
//
// The following rules hold after the faults have stopped:
//
//  7. Within 90 seconds, the membership lists exactly the running nodes, at their current
//     addresses. Every partition has the configured number of replicas, on active nodes and in as
//     many zones as possible, and all moves and splits have finished (placement.go). If automatic
//     splits are enabled, there are enough partitions for the number of nodes (autosplits.go).
//  8. The consistency check reaches every replica of every partition, and no transaction batch
//     stays pending for more than 5 seconds.
//
// The following rules hold while one node has a persistent fault, such as a hung or full disk, a
// network cut in one or both directions, a pause or a crash (lasting.go). The majority must keep
// serving even if the faulty node was at its memory limit, or if it returns to find more data than
// it can hold (full_memory.go). Every node enforces its memory budget using simulated measurements,
// and a drill in the same file exhausts that budget.
//
//  9. The majority keeps serving. The other nodes stay ready, and after the first 7 seconds none of
//     their commands fail.
//  10. A node that reports itself ready serves requests, so rule 9 also applies to the faulty node
//     whenever it is ready. A running node, whether it is ready or not, either replies to each
//     command in time or closes the connection.
//  11. From five seconds after a change to the users, a revoked permission or password can no longer
//     be used to read or write through the faulty node, even when its fault ends (revocation.go).
//
// The following rule holds during a rolling restart and a split (search_restart.go):
//
//  12. Every node that has loaded its data can serve every search, even though building an index
//     takes longer than the search timeout.
//
// The following rule is checked during and after each outage, after each blackout, and in some runs
// after the random faults (liveness.go):
//
//  13. Wherever a majority of the members and of each Raft group involved is reachable, every
//     feature works, even if the other nodes never return. On every such node and on a router,
//     pub/sub works within six seconds. Keys, transactions, scripts and their messages, queues,
//     client tracking, watches, search, user changes and backups work within ten seconds. A node
//     whose replicas have all been replaced does not count as a member.
//
// The following rules concern sick nodes (check_latency.go, check_holds.go):
//
//  14. While a majority of every group is healthy, requests are fast again 12 seconds after a node
//     has fallen sick, or 20 seconds after a crash loop and 24 seconds after packet loss has begun.
//     The median write takes at most twice as long as before, and no request takes over 25 ms. After
//     random faults, the cluster has 15 seconds more, and a fifth of the requests may be slower. With
//     fsync everysec or never, a tenth may be slower in any case.
//  15. A sick node causes at most six elections or transfers in a group, and is released 42 seconds
//     after it has recovered. If all nodes are equally slow, no leader moves.
//  16. No node is held back before the run's first fault, and no more than a minority of a group stays
//     held back. A distant zone is not reported as a fault.
//
// The following rule holds in the calm phase, before the first fault (calm.go):
//
//  17. No request waits for a timer. A write, a read or transaction across partitions, or a message
//     is answered within 10 ms. A blocked pop, a subscriber, a tracking client, a watch and the change
//     feed learn of it within another 10 ms, and no subscriber is disconnected.
//
// # Not in the model
//
//   - Disks that report a successful fsync but lose the data, and nodes that send incorrect
//     information.
//   - Corruption of the last batch of records in a log, which is indistinguishable from a write
//     that was interrupted by a crash (see package wal).
//   - With fsync everysec or never: corruption, and feeds, archives and standbys that
//     are already running when acknowledged writes are lost.
//   - Replica moves that an operator starts, splits, wrong clocks and weak fsync policies during a
//     long outage.
//   - Monotonic clocks that jump or that drift more than leases allow, and a suspend that also
//     stops the wall clock.
//   - Data races, the server's epoll loop, TLS, fine-grained permissions, and overload. Other tests
//     cover these.
//
// # Workloads
//
// In every run, clients read and write registers and counters. The seed also enables some of the
// following features (workload*.go), each of which checks additional guarantees:
//
//	transactions  Transact and WATCH with MULTI are strictly serializable. A transaction that is rolled
//	              back writes nothing.
//	scripts       A script is atomic and takes effect once.
//	serial        EXEC, WATCH, Transact, scripts, MSET, MGET, moves and pops take effect once, and are
//	              strictly serializable together with single-key commands (packages checker and listappend).
//	databases     FLUSHDB and SWAPDB, and KEYS and DBSIZE within a script, are atomic across all partitions.
//	deletions     MGET, EXISTS and read-only transactions across partitions never see a deleted value.
//	lanes         Scripts that are pipelined on a connection take effect in order, even if in-flight
//	              batches of jobs fail.
//	queues        Lists are linearizable, even with large elements and blocking pops. A retried pop
//	              returns its original elements. A client that was blocked throughout the faults wakes up,
//	              and an idle worker takes no job after it has left.
//	idle-workers  The same holds for hundreds of workers. If their node freezes or is isolated, they delay
//	              a healthy worker by less than three seconds.
//	locks         The locks, semaphores and elections of package recipes exclude other holders, even after
//	              a context is canceled. Tokens increase, a transaction that requires a lock commits only
//	              while it is held, and every waiter is served once the faults have ended.
//	sorted        Sorted sets are linearizable.
//	streams       A consumer group delivers each entry once, and keeps it pending until it is acknowledged.
//	pubsub        A subscriber on any node or router receives every acknowledged message once and in
//	              order, or is disconnected before it would miss one. Without faults, no subscriber is
//	              disconnected and subscriber counts are exact (check_pubsub.go).
//	rolling       The pubsub guarantees hold while the nodes restart gracefully, one at a time. These
//	              runs have no faults.
//	bursts        The pubsub guarantees hold with small buffers and bursts on an unrelated channel. Without
//	              faults, subscribers stay connected even if the bursts exhaust a node's buffers.
//	events        A subscriber to keyspace events on any node or router receives every event once, or is
//	              disconnected. Bursts, leader transfers and splits disconnect nobody (workload_events.go).
//	pipelines     Writes, transactions and scripts that are pipelined to a client port take effect once
//	              and in order. If a request with an unknown outcome did not take effect, no later one does.
//	runs          Pipelines that overtake each other on a standalone node change each key in log order.
//	small-buffers Requests with large replies take effect once and in order although they are rejected and
//	              wait for memory, no popped element is lost, and no server holds memory for them afterward.
//	logins        A node that is starting accepts the current password, and never accepts a replaced
//	              password or a deleted user.
//	expiry        An entry is visible until some node's clock reaches its expiry time, and is not visible
//	              after all clocks or the log time have reached it.
//	renewals      A script, transaction or MGET sees its expiring keys as of a single time, and does not fail
//	              because of them. A key that a client has seen expire is never extended or seen again.
//	batches       The writes in a client batch that go to one partition are applied atomically and once.
//	scans         A scan returns every entry that exists throughout the scan, and no entry that was
//	              deleted before it started.
//	search        A search on any node sees every acknowledged write, only whole transactions, and no
//	              deleted or expired keys. Its count matches its rows. An index change takes effect once.
//	watches       A watcher sees each change once and in order, even when it resumes from a position.
//	feed          Replaying the change log never splits a transaction, and reproduces the cluster's data.
//	              A change feed contains each transaction once and in full. Only the loss of a disk or a
//	              node may cause a gap.
//	undo          Each restore point is a prefix of a serial order: it contains all earlier writes and
//	              no later ones. This feature requires serial, and adds bank transfers.
//	archive       The same holds for the archive, up to the time that a restore or the status reports,
//	              while the object store loses objects and rejects a node. The archive forks if and only
//	              if the cluster was rewound.
//	standby       The same holds for a standby whenever its status reports that it is usable. After it is
//	              promoted, it has the same data as the original cluster.
//	rewind        After all disks are rolled back, a feed that has seen a lost write stops, and a standby
//	              detects the rollback. If only one node is rolled back, the status identifies that node.
//	retention     On small disks, the oldest time that the status advertises can be restored. Given enough
//	              space, that time is as far back as the history setting specifies. After BGREWRITEAOF,
//	              no file on any node contains a deleted value.
//	cache         Under a small memory limit, eviction keeps the cache full, retains the newest keys, and
//	              never evicts a key that the policy protects. Copies count toward the limit, so the
//	              remaining keys still fit after a restart.
//	backups       A backup is either complete or marked as incomplete, even after a power failure, and
//	              contains all writes that were acknowledged before it started. Restoring it into a second
//	              cluster of a different size yields the same entries, even if the restore suffers faults,
//	              is interrupted and is retried. During the restore, readers never see part of a large
//	              value, and versions only increase.
//
// # Large clusters
//
// A run with [Config.Scale] has different phases (see scale.go and docs/scaling.md). A hundred
// machines in three zones form a cluster, and the simulator measures its cost when idle. Clients
// then use the cluster while ten machines join, a whole zone loses power and recovers, and twenty
// nodes are removed. The same rules apply.
//
// # Scenarios and events
//
// A [Scenario] specifies operations and faults explicitly instead of generating them at random
// (scenario*.go). If [Config.Observe] is set, the result contains an [Event] for each message, log
// entry and replica state change (observe*.go). Recording events does not affect the run. Package
// lab uses scenarios and events to draw its diagrams.
//
// # How to add a fault
//
// Write a function that injects the fault into a machine or a link and later removes it, and add
// the function to the table in faults.go. Take random numbers only from World.faultRand. A fault
// that persists must either end automatically or be removed by World.heal. To use a fault for long
// outages as well, add it to the table in outages.go.
package world
