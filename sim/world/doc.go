// Package world simulates a whole cluster: several machines with the product's own nodes
// ([vegadb.Launch]), and clients of package client. One seed decides everything that happens, so
// each run can be repeated exactly.
//
//	go run ./sim -seed 7 -v       // one run, with the nodes' logs
//	go run ./sim -seeds 1000      // many, one process each
//
// Nothing of the product is written again for the simulation. Package seeded gives the program a
// deterministic scheduler and clock. Package simnet is the network, and vfs.Mem the disks. The
// other parts of a machine are here:
//
//	machine.go  power, processes, pauses        disk.go      slow, full and failing disks
//	clock.go    clocks that drift and jump      damage.go    flipped bits
//	faults.go   chooses the faults              operator.go  administers the cluster
//	router.go   a vega-router                   triggered_faults.go  faults at steps of a protocol
//
// # A run
//
//	start      one, three or five machines form a cluster
//	drills     in some runs, single faults under which the cluster must keep working (drills.go)
//	safety     clients and an operator work while faults happen
//	liveness   the faults have ended: every partition must take writes again within [Config.LivenessMs]
//	placement  the operator removes lost nodes, and the cluster must reach its target
//	end        the clients read every key once more, and the checkers judge all replies
//	blackouts  with fsync everysec or never: power cuts that may lose writes, but only the newest (power.go)
//
// The seed draws the kinds of faults (kinds.go) and the optional parts of the run (features_*.go).
// The flags -faults and -features set them.
//
// # Fault model
//
//	power        any machines, also all, at any write, fsync or rename. Of data without fsync, each sector is there or not
//	kill         kill -9, which the page cache survives, and stops in order
//	links        cut in one or both directions, slow, lossy, reset, dropping large packets; between nodes, and cuts to clients
//	disk         EIO of any change; the process may end
//	full         disks without space
//	stalls       slow disks, and disks that hang
//	pauses       a process stands still for up to 3 s, or its machine is suspended, which also stops the monotonic clock
//	long entries a replica needs up to a second for an entry (-features long-entries)
//	clocks       monotonic clocks drift by up to 10 %; wall clocks drift by up to 4 %, and jump by up to an hour
//	descriptors  a process can open no file and no socket
//	damage       flipped bits and misplaced sectors. The node heals, or refuses to start and counts as lost
//
// In the safety phase, one machine at most is damaged or lost permanently, and only in a cluster that
// began with three or more. With the feature healthy, the status alone decides that (rule 6).
//
// These rules hold at all times:
//
//  1. All replicas apply the same entry at an index of a partition, with the same results (replica_checker.go).
//  2. Writes, and linearizable and lease reads, are linearizable for each key. Other reads are as
//     new as their level promises. No acknowledged write is lost, and a repeated one counts once
//     (package history, neighbours.go).
//  3. No node panics. A node ends only after a disk error. It refuses to start only with a damaged
//     or full disk.
//  4. Majorities of two consecutive configurations overlap. A replica votes only after it was a
//     learner. Its id is used once (configurations.go).
//     A batch across partitions is committed only if all its partitions have prepared it, and then
//     in all of them (batches.go).
//  5. The product's own consistency check, which the operator starts about twice a second, never
//     finds replicas that differ (verify.go).
//  6. Whenever the status says that the cluster is healthy, and not that it is too small, any one node can be
//     destroyed, and all other rules still hold. That is also so right after the first write of a new cluster,
//     and as soon as a node with an empty disk is ready (health.go).
//
// In one drill, a follower misses many writes. It must catch up from the leader's disk without a snapshot, also through
// crashes, and from a snapshot if that log is truncated or corrupt (catchup.go).
//
// These rules hold after the faults have ended:
//
//  7. Within 90 seconds, the members are exactly the running nodes, at their current addresses.
//     Every partition has the wanted number of replicas, on active nodes, in as many zones as
//     possible. Moves and splits have ended (placement.go).
//     With automatic splits, there are enough partitions for the nodes (autosplits.go).
//  8. The consistency check reaches every replica of every partition. No batch is pending for more than 5 seconds.
//
// These rules hold during a lasting fault of one node: a disk that hangs or is full, a cut in one or both
// directions, a pause, or its death (lasting.go). The majority must also serve if the node was
// at its memory limit, or returns to more data than it can hold (full_memory.go). Every node
// runs its memory budget with simulated measurements, and a drill in that file exhausts the budget.
//
//  9. The majority serves. The other nodes stay ready, and after 7 seconds none of their commands fails.
//  10. A ready node answers: the same holds for the sick node whenever it is ready. Ready or not, a running
//     node answers each command in time, or closes its connection.
//  11. Five seconds after a change of the users, no withdrawn right or password reads or writes through the
//     sick node, not even when its fault ends (revocation.go).
//
// This rule holds during a rolling restart and a split (search_restart.go):
//
//  12. Every node that has loaded its data answers every search, although building an index takes longer than a
//     search may.
//
// # Not in the model
//
//   - Disks that report a successful fsync but lose the data, and nodes that send wrong information.
//   - Damage to the last batch of a log. It looks like a write that a crash has interrupted: see package wal.
//   - With fsync everysec and never: damage, and what feeds, archives and standbys do after acknowledged writes are lost.
//   - Monotonic clocks that jump, or differ by more than leases allow, and a suspend that also stops the wall clock.
//   - Data races, the server's epoll loop, TLS, the details of rights, and overload. Other tests have them.
//
// # Workloads
//
// In every run, clients read and write registers and counters. The seed adds some of these features
// (workload*.go):
//
//	transactions  Transact, and WATCH with MULTI, are strictly serializable. One that is rolled back writes nothing
//	scripts       a script is atomic and takes effect once
//	serial        EXEC, WATCH, Transact, scripts, MSET, MGET, moves and pops are strictly serializable together with
//	              commands on single keys, and take effect once (packages checker and listappend)
//	databases     FLUSHDB, SWAPDB, and KEYS and DBSIZE in a script, take effect in all partitions at one moment
//	lanes         scripts that a connection sends without waiting take effect in their order, also if batches in flight fail
//	queues        a list is linearizable, also with large elements and with pops that wait. A retried pop gets its elements.
//	              A client that has waited during all faults wakes up
//	sorted        a sorted set is linearizable
//	streams       a consumer group delivers each entry once, and keeps it pending until it is acknowledged
//	pubsub        a subscriber at any node or router receives every acknowledged message once and in order, or is
//	              closed before the gap. Without faults, none is closed, and counts are exact (check_pubsub.go)
//	rolling       the same while nodes restart gracefully, one at a time. The run has no faults
//	pipelines     the writes, transactions and scripts of a connection to a client port take effect once and in
//	              order, and none after one with an unknown outcome that has not
//	logins        a starting node accepts the current password, and never a replaced one or a deleted user
//	expiry        an entry is visible until a node's clock has reached its time, and not after all clocks or the log have
//	batches       the writes to one partition become visible together, and once
//	scans         a scan returns each entry that exists all the time, and none that was deleted before
//	search        a search at any node sees each acknowledged write and whole transactions, nothing deleted or expired,
//	              and as many rows as it counts. A change of an index takes effect once
//	watches       a watcher sees each change once and in order, also when it continues from a position
//	feed          the change log, replayed, tears no transaction and ends with the data of the cluster. A change feed has
//	              each transaction once and whole. Only the loss of a disk or a node causes a gap
//	undo          with serial, and transfers of a bank: restore points are prefixes of a serial order. They have no
//	              later write, and lack no earlier one
//	archive       the same holds for the archive, up to the moment that a restore or the status names, while the store
//	              loses objects and refuses a node. It forks after a rewind, and only then
//	standby       the same holds for a standby whenever its status calls it usable. After its promotion, it has the
//	              data of the first cluster
//	rewind        after all disks were set back, a feed that has seen a lost write stops. A standby notices it.
//	              If only one node is set back, the status names it
//	retention     on small disks, the oldest moment that the status promises is restored, and with enough space it is as
//	              old as the setting history. After BGREWRITEAOF, no file of any node has a deleted value
//	cache         at a small memory limit, eviction keeps the cache full, keeps its newest keys, and takes no key
//	              that the policy protects. Copies count, so the keys that are left fit after a restart
//	backups       a backup is complete or marked as incomplete, also after a power cut. It has all writes that were acknowledged
//	              before it began. A second cluster of another size holds the same entries after a restore with faults,
//	              which is interrupted and repeated. No reader sees a part of a large value meanwhile, and versions rise
//
// # Large clusters
//
// With [Config.Scale], a run has other phases (scale.go, docs/scaling.md). A hundred machines in three
// zones form a cluster, and their idle cost is measured. Then clients work while ten machines join, a
// whole zone loses power and comes back, and twenty nodes are removed. The same rules hold.
//
// # Scenarios and events
//
// A [Scenario] lists operations and faults instead of drawing them (scenario*.go). With
// [Config.Observe], the result has an [Event] for each message, log entry and change of a replica
// (observe*.go); the run is the same without. Package lab draws both.
//
// # How to add a fault
//
// Write a function that injects a fault into a machine or a link, and ends it, and add it to the table in
// faults.go. Draw numbers from World.faultRand only. A fault that lasts must end by itself or in World.heal.
package world
