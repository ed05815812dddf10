// Package node assembles a node from its components, recovers its data at startup, and shuts it
// down. It does not execute requests itself. Callers obtain the components that they need from the
// Node and use them directly.
//
//	n, err := node.Open(options)  // opens the data directory, creates the components, listens for peers
//	err = n.Load(ctx)             // loads snapshots and the log, joins the cluster, starts the goroutines
//	pos, err := n.PartitionSet().Writer.Submit(p, n.Now(), entry, waiter)
//	err = n.Close()
//
// To follow the path of a write or a read, start with package partition. Replication is implemented
// in package raftgroup.
//
// # Components
//
// Each component is a package below this directory, with its own tests. No component depends on
// Node. A component may import only the components that are listed above it, and calls the later
// ones through small interfaces and callbacks.
//
//	datadir               the data directory and its lock
//	recorder, sideload    change log files; files for large collections that move between partitions
//	standby, split/fork   the cluster's standby state; dividing a partition's table during a split
//	metagroup             this node's replica of the meta group, and the cluster settings
//	peers                 calls and frames between nodes; peer state and known leaders
//	memory                the memory limit and eviction
//	partition             the partitions, and their write and read paths
//	sweeper               active expiry
//	room                  memory and disk measurements, for the placement of replicas
//	traffic               request measurements, for automatic splits and leader placement
//	transactions          cross-partition writes; database flushes and swaps
//	catalog               function libraries, users, and the offset from log indexes to key versions
//	members               finding and joining the cluster; the controller; the topology for clients
//	replicas              creating, moving and removing replicas; leadership transfers
//	snapshots             writing, sending and receiving snapshots; log truncation
//	split                 partition splits
//	verifier              checking that the replicas of each partition hold the same data
//	copies/...            backups, imports, serving the change log, and standby switchover
//	admin, reporting      administrative requests; statistics and cluster status
//
// open.go wires up the components that every node has, and cluster.go wires up the components that
// communicate with other nodes. load.go defines the order of recovery, and the individual steps are
// in recovery*.go and replay*.go. check.go runs the same steps on a read-only directory.
// The lastcopy*.go files implement disaster recovery, which creates
// a new cluster from the data of the surviving nodes. Package salvage decides which of their
// replicas to use.
//
// # Modes
//
// The options determine the node's mode for the lifetime of the process. If the node has a peer
// address, each partition is a Raft group, even if this node is its only voter. Otherwise the node
// is standalone: it applies each write immediately and holds back the reply until the write has
// been logged. If the data directory was last used in the other mode, recovery converts it
// (convert.go).
//
// # Goroutines
//
// Load starts the following goroutines. Close stops them and waits for them to exit.
//
//	every node        the sweeper, the evictor, and a goroutine that returns free memory to the OS
//	with a disk       the snapshot scheduler, the writer of sideloaded values, and the change log
//	                  recorder if the change log is enabled
//	in a cluster      the Raft loop, membership maintenance (package members), the controller, the
//	                  transaction coordinator, the verifier, the meters in packages room and traffic,
//	                  and two goroutines that keep the users up to date (peers.Trust, catalog.Users)
//
// The log and the transport have their own goroutines, and some components start short-lived
// goroutines. These are listed in each component's package comment.
//
// All Raft groups are driven by the Raft loop, which runs on one goroutine at a time. Other
// goroutines submit requests to its inbox. If a function must be called from the Raft loop, its
// comment says so.
//
// # Lock ordering
//
// Each component documents its own locks. Across components, locks are acquired in this order:
//
//	snapshots: writing → publishing    ┐
//	memory: the evictor's lock         ┴→ a partition's locks; several partitions in ascending order
//	a partition's locks → its table's lock stripes, the log, the open backups
//	a partition's locks → the Raft loop's inbox, peers.Leaders, peers.States
//	members.TopologyCache → peers.Leaders
//
// Two rules prevent deadlocks that involve the Raft loop. First, a goroutine must not wait for the
// loop while it holds any of a partition's locks. Second, the loop must not acquire a lock in
// package snapshots if the holder of that lock may be waiting for the loop. Node.loading, which
// serializes Load and Close, is never acquired while another lock is held.
//
// # Invariants
//
//   - Recovery has exclusive access to the tables until Load publishes them with
//     partition.Set.SetReady. Until then, callers must not read or write them, and the peer port
//     does not serve any call that would access them.
//   - A node that has been part of a cluster does not start if votes or acknowledged entries are
//     missing from its log (recovery_check.go), because it could otherwise vote twice or serve
//     stale data. The only exception is the unsynced tail of the log under a weak fsync policy
//     (power_loss.go).
//   - If all of a replica's snapshots are corrupt and its data cannot be rebuilt from the log, the
//     node starts only if its peers can replace that replica (package replicas).
//   - An error in the log or in a Raft group is fatal. The node calls Options.OnFatal, and the
//     process must exit.
//   - A panic while an entry is applied crashes the process, with a message that identifies the entry
//     and contains no data (panic.go). Only RecoverLastCopy can leave an entry out.
package node
