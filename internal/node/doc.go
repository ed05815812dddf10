// Package node runs the Raft groups of package raftgroup with a real log, snapshots, network and clock. A Node
// has a data directory, replicas of partitions and of the meta group, and the goroutines that work on them.
//
//	n, err := node.Open(options)
//	err = n.Load(ctx)                                // read snapshots and log
//	pos, err := n.Submit(p, n.Now(), entry, waiter)  // a write
//	grant, err := n.BeginRead(p, level, 0, waiter)   // permission for a read
//	n.Close()
//
// Package replica describes how groups agree. This comment describes which goroutine does what, and which
// locks it holds.
//
// # Parts
//
// Node is the API, and connects parts with one job each. A part refers to its own data, not to the Node:
//
//	soloWriter                     writes to partitions without other replicas
//	restorer                       data from snapshots and log, at the start
//	clusterParts                   everything that deals with other nodes. All of its parts share cluster: the
//	                               connections, the state of peers, and the state of the meta group
//
// The exceptions are worker, sweeper and the adapters for other packages (
// peerHandler, truncatorAdapter).
//
// # Partitions
//
// Partition.mode determines how the writes of a partition are ordered:
//
//	solo        a single node without a cluster: Partition.mu protects the order
//	converting  changing to a Raft group: new writes get ErrBusy until all earlier ones are safe
//	            in the log
//	raft        a replica of a Raft group; the worker runs it
//	absent      this node has no replica, or only a damaged one (damaged_replicas.go)
//	forming     this node is making its replica from another partition, which was split (package split)
//
// Every node starts with solo partitions. When the first other node joins, the partitions become
// Raft groups one by one, and never change back. From then on, Clustered returns true, writes get
// their results later, and a write may be refused with the address of the leader.
//
// # Writes on a single node
//
// A session passes an entry, encoded by package command, to Submit. With Partition.mu held, the group sets
// the time stamp and the index, the log stores the record and returns its position, and the entry is applied.
// All of this takes microseconds. Making the log safe takes longer, so only the replies wait for it:
//
//	pos, err := n.Submit(p, now, entry, sink)  // applied; sink has the results
//	n.FlushLog(pos)                              // once for a batch: start to make the log safe
//	n.Safe(pos)                                // true: replies that depend on pos may be sent
//	n.NotifyDurable(pos, f)                    // otherwise f is called later
//	n.SyncHere()                               // instead of FlushLog: sync in this goroutine
//
// The fsync policy decides what safe means. With always, the log is durable up to pos. With everysec and
// never, it has been passed to the operating system, so that a killed process loses no acknowledged write;
// FlushLog does that itself. In memory, everything is safe.
//
// A read can find an entry that is not safe yet. Then its reply must wait, too: otherwise a client could see
// a write that a power cut undoes. Partition.Found, Missing and Latest return the position that a reply
// depends on (positions.go). The same holds for everything that contains a log index, such as versions and
// session tokens: after a power cut, the index could belong to another write.
//
// # Writes in a cluster
//
//	session    calls Submit. With Partition.proposing held, Submit sets the time stamp and copies
//	           the entry into the worker's inbox. A node that does not lead refuses the
//	           write and names the leader. Other refusals: ErrBusy if the queue is full,
//	           ErrNoSpace if disks are full.
//	worker     in each turn (package raftgroup), passes all new proposals of all groups to
//	           raftgroup.Host, which assigns the indexes. The records of all groups are
//	           appended to the log together (group commit). Then the worker sends the
//	           messages, so the followers write to their disks at the same time as the leader.
//	log        reports what is durable and wakes the worker. Only then does the worker send
//	           acknowledgements and votes. With everysec and never, data in the operating
//	           system's cache is enough; but terms, votes and installed snapshots always
//	           need an fsync.
//	worker     commits what a majority has, and every replica applies it with Partition.mu
//	           held. The leader passes the results to the session's Waiter and calls Done.
//
// If a Waiter needs only the leader's acknowledgement (LeaderWaiter), it gets it when the leader's own record
// is durable. Each Waiter is notified once: by Done or by Failed. ErrUnknownOutcome means that the write may
// take effect; after any other error it was not executed. A write to several partitions is a separate write
// for each.
//
// # Reads
//
// A read uses Partition.Table directly and locks one stripe. On a single node, nothing else is needed. In a
// cluster, the session first calls BeginRead for permission. If the result has Recheck set, it calls EndRead
// after the lookup and before the reply:
//
//	linearizable   the leader. The worker confirms with a majority that this node still
//	               leads (ReadIndex; one round for all waiting reads), and waits until
//	               everything committed by then is applied. With wire.AtFollower also a follower,
//	               which asks the leader (follower_reads.go)
//	lease          only the leader, without waiting while its lease is valid; then EndRead
//	               checks the lease again. Without a lease, like linearizable
//	session        any replica that has applied the index which the client has seen
//	bounded        any replica that was up to date recently enough; otherwise after a round
//	local          any replica with data
//
// For the last three levels, EndRead checks that no snapshot has replaced the table in the meantime.
//
// # Goroutines
//
// Load starts them. Close ends them and waits for all of them:
//
//	sweeper       deletes expired entries in small steps, advances the log time if entries
//	              wait for it, and closes backups that no client reads
//	evictor       deletes keys at the memory limit, if the policy allows it
//	maintainer    returns free memory to the system as fast as writes take new memory
//	snapshotter   writes snapshots when the log has grown or on request, and truncates
//	              the log                                       (with a disk)
//	sideloader    writes large collections that have moved between partitions to
//	              files: see package sideload                   (with a disk)
//	recorder      writes, seals and deletes the files of the history: see package
//	              recorder                                      (with a history)
//	worker        the only goroutine that uses raftgroup.Host. It also executes the next step
//	              of each move, transfers leadership to preferred replicas, and removes
//	              replicas that are no longer wanted. If a group's entries take long to
//	              apply, a new goroutine becomes the worker (package watchdog)
//	membership    announces this node's address, and broadcasts the groups that it leads
//	controller    on the leader of the meta group: executes what meta.Plan proposes
//	split meter   on that leader: collects the sizes and requests of partitions for the controller
//
// The last four exist only with Options.Cluster. There are also short-lived goroutines: one for
// each split, for each snapshot that is sent (two at a time) or installed, for each replica that is
// removed, and for each report to the meta group. The transport has its own goroutines, which call
// peerHandler. They put frames into the worker's inbox. If a peer has filled the inbox, the node
// stops reading from it (backpressure). A received snapshot is written and checked by the goroutine
// of its connection.
//
// The worker waits only for the log: while the log's queue is full, and for writes or fsyncs that must be
// complete before it continues. During this time the node sends no heartbeats, so other nodes may take over
// its groups. A full disk does not stop the worker, and neither does a disk that hangs under fsync always.
// Records without space in the log wait in order, reads continue, and the leadership of the groups moves to
// other nodes (package raftgroup, full_disk.go).
//
// All other goroutines put requests into the worker's inbox (propose, read, frame, do), or wait for
// it (doAndWait). Comments of functions that run on the worker say "On the worker."
//
// # Order of locks
//
//	memory.Evictor.mu → Partition.mu
//	Partition.mu → store stripe locks
//	Partition.mu → the log's locks
//	Partition.mu, Partition.proposing → worker.mu
//	Partition.mu, Partition.proposing → leaders.mu
//	Partition.mu → pendingBatch.mu
//	topology.mu → leaders.mu
//	relayer.receiving → leaders.mu, peerStates.mu
//
// Several partitions are locked in ascending order. lifecycle.mu, which protects Load and Close, is never held
// together with these locks. No other lock is taken while one of the remaining locks is held (those of
// peerStates, lostReplicas, contact, rateLimiter, backups, snapshotter).
//
// The worker may take Partition.mu and the locks after it, but not while the group applies a long entry.
// It must not take snapshotting, publishing or
// truncating, because their holders may wait for the worker. No goroutine may wait for the worker while holding
// Partition.mu.
//
// # Invariants
//
//   - The records of a group are in the log in the order of their indexes.
//   - No reply depends on an entry that a power cut could undo (fsync always). On a single node, replies wait
//     until the log is durable. In a Raft group, an entry is applied only when it is durable on a majority of
//     replicas.
//   - A replica acknowledges an entry only when its log has stored it as durably as the fsync policy
//     requires. Terms and votes are always on disk first.
//   - The position of an entry is stored before the entry is applied. So no reader can find an entry and
//     treat it as safe.
//   - The sweeper removes only entries that are safe in the log, and a partition gets peers only when all of
//     its entries are.
//   - An entry that failed to be written or applied is never acknowledged. An error of the log
//     or of a group is fatal: the process must end.
//   - Node.Now is the time for stamps, expiry times and reads. It never goes back, and is
//     never before a stamp that was applied here, unless a clock was wrong (package
//     monoclock).
//   - Every queue has a limit in bytes: the log's queue, the entries in the memory of the worker's
//     groups (ErrBusy beyond), and the worker's inbox of frames from peers.
//   - A node that was in a cluster does not start if its log lacks votes or acknowledged entries
//     (recover_check.go). Otherwise it could serve old data.
//   - If all snapshots of a replica are damaged and the log cannot replace them, the replica is not loaded.
//     Its files do not change until its group has removed it (damaged_replicas.go).
//   - The files of a removed replica are deleted only after the log durably records the removal. A node never
//     uses the id of a removed replica again.
//
// # Files
//
//	node, lifecycle, aligned_clock    from Open to Close
//	recover*, restore, replay*        loading snapshots and log at a start
//	partition*, submit, solo,         writes without a cluster
//	positions, hold
//	sideloads                         large collections that move between partitions
//	worker*, requests, propose,       writes and reads in Raft groups, with package raftgroup
//	reads, readstate, follower_reads
//	watch                             watched keys
//	lastcopy                          a new cluster from one node's data, after an emergency
//	bootstrap, claim                  which cluster a node with a new data directory belongs to
//	cluster, agreed                   the state that clusterParts share; protocol versions
//	peerstates, peerhandler, contact, the state of peers, and messages from them
//	rediscover
//	meta, membership, controller,     the meta group: members, placement, function libraries, users
//	metasync, libraries, users
//	leaders, relay, topology, mover   leaders; moves of replicas, with package reconfig
//	groups, damaged_replicas,         creation and removal of replicas
//	lostreplicas
//	versions                          the offset between log indexes and the versions that clients see
//	sweeper                           expiry
package node
