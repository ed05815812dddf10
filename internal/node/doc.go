// Package node assembles a node from its parts, recovers its data, and stops it again. It executes no request
// itself: a caller takes the parts that it needs, and works with them.
//
//	n, err := node.Open(options)  // opens the data directory, creates the parts, and listens for peers
//	err = n.Load(ctx)             // reads snapshots and log, joins the cluster, and starts the goroutines
//	pos, err := n.PartitionSet().Writer.Submit(p, n.Now(), entry, waiter)
//	err = n.Close()
//
// To follow a write or a read, start with package partition. Package raftgroup has the replication.
//
// # Parts
//
// Each part is a package in this folder, with its own tests. None of them knows the Node. A part imports only
// parts that stand above it in this list, and reaches later ones through small interfaces and functions.
//
//	datadir               the data directory and its lock
//	recorder, sideload    the files of the change log, and those of large collections that move
//	standby, split/fork   whether the cluster is a standby; how the table of a partition is divided
//	metagroup             this node's replica of the meta group, and the settings of the cluster
//	peers                 calls and frames between nodes; the state of the peers, and the known leaders
//	memory                the memory limit, and eviction
//	partition             the partitions, with their writes and reads
//	sweeper               active expiry
//	traffic               measures requests, for automatic splits and for the place of the leaders
//	transactions          writes across partitions; flushes and swaps of databases
//	catalog               function libraries, users, and the offset that turns a log index into a key's version
//	members               finds and joins the cluster; the controller; the topology for clients
//	replicas              creates, moves and removes replicas, and transfers leadership
//	snapshots             writes, sends and receives snapshots, and truncates the log
//	split                 executes the splits of partitions
//	verifier              checks that the replicas of each partition hold the same data
//	copies/...            backups, the import, the change log for its readers, the switchover of a standby
//	admin, status         the requests of administrators; statistics and the status of the cluster
//
// open.go connects the parts that every node has, and cluster.go those that deal with other nodes. load.go
// has the order of recovery; its steps are in recovery*.go and replay*.go. lastcopy*.go make a new
// cluster from the data of the remaining nodes after an emergency, and package salvage chooses among their copies.
//
// # Modes
//
// The options fix the mode for the life of the process. With a peer address, each partition is a Raft group, even
// if this node is its only voter. Without one, the node is standalone: it applies a write immediately, and the
// reply waits for the log. If the directory was written in the other mode, recovery converts it (convert.go).
//
// # Goroutines
//
// Load starts these goroutines. Close ends them and waits for them:
//
//	every node        the sweeper, the evictor, and one that returns free memory to the system
//	with a disk       the scheduler of snapshots, the writer of sideloaded values, and the recorder of the
//	                  change log if there is one
//	with a cluster    the Raft loop, one that keeps this node's membership (package members), the controller,
//	                  the coordinator of transactions, the verifier, the two meters of package traffic, and two
//	                  that keep the users current (peers.Trust, catalog.Users)
//
// The log and the transport have their own goroutines, and some parts start short-lived ones. The package
// comment of each part lists them.
//
// One goroutine at a time, the Raft loop, runs all groups. Other goroutines put their requests into its inbox.
// The comment of a function that must run there says "On the loop."
//
// # Order of locks
//
// Each part describes its own locks. Across the parts, locks are taken in this order:
//
//	snapshots: writing → publishing    ┐
//	memory: the evictor's lock         ┴→ a partition's locks; several partitions in ascending order
//	a partition's locks → the stripes of its table, the log, the open backups
//	a partition's locks → the inbox of the loop, peers.Leaders, peers.States
//	members.TopologyCache → peers.Leaders
//
// Two rules prevent deadlocks with the loop. No goroutine waits for the loop while it holds one of a partition's
// locks. And the loop never takes a lock of package snapshots whose holder may wait for the loop. lifecycle.mu,
// which orders Load and Close, is never taken while another lock is held.
//
// # Invariants
//
//   - The tables belong to recovery until Load publishes them with partition.Set.SetReady. Before that, callers
//     must not read or write them, and the peer port answers no call that would.
//   - A node that was in a cluster does not start if its log lacks votes or acknowledged entries
//     (recovery_check.go). Otherwise it could vote twice, or serve old data. The exception is the unsynced end
//     of the log under a weak fsync policy (power_cut.go).
//   - If all snapshots of a replica are damaged and the log cannot replace them, the node starts only if its
//     peers can replace that replica (package replicas).
//   - An error of the log or of a group is fatal: the node calls Options.OnFatal, and the process must end.
package node
