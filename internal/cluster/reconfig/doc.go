// Package reconfig decides how to move the replicas of a Raft group to the nodes on which they
// belong.
//
// Each partition of the key space is a Raft group. One more group, the meta group, replicates the
// cluster's metadata (the meta state) to every node. The meta state records two replica lists for
// each group: the target, which says where the replicas should be, and the configuration that the
// group last reported.
//
// The group's leader works toward the target one step at a time. It first adds the new replicas as
// learners, which receive the log but do not vote. Once they have caught up, a single joint
// configuration change promotes them to voters and removes the old replicas. The leader reports
// each new configuration to the meta group. Finally, it transfers leadership to the preferred
// replica, which is the one listed first in the target. For example, if replica 1 leads the voters
// 1, 2 and 3, and the target becomes 4, 1, 2:
//
//	add learner 4          voters 1 2 3, learner 4
//	promote 4, remove 3    voters 1 2 4
//	transfer to 4          voters 1 2 4, led by 4
//
// A replica whose node reports it as corrupt is removed immediately, without waiting for a
// replacement (see corrupt.go). The meta group then assigns a new ID to that replica in the target,
// and the leader adds it like any other new replica. A replica that an administrator asks to
// replace (meta.ReplaceReplica) is handled in the same way. While a split of the partition is
// reserved (planned but not yet executed), no learner is placed on an unresponsive node, because a
// group cannot split while it has a learner.
//
// All state that must survive a crash is stored in the group's configuration or in the meta state,
// so a new leader can resume a move that its predecessor started. A [Mover] keeps state only to
// avoid duplicate requests and to limit how many moves run at the same time.
//
// The package starts no goroutines, performs no I/O, and uses neither a clock nor randomness. The
// caller (a goroutine in package node) creates a Mover m with [New]. It passes the group's Raft
// status, its two replica lists (the placement), a [View] of the other nodes and the current time
// to [Mover.Drive], and executes the [Action] that it returns:
//
//	a := m.Drive(&status, placement, &view, now) // for a group that this node leads
//	// Then propose a.Change, transfer leadership to a.Transfer,
//	// or send a.Report to the meta group.
//
// # Invariants
//
//   - No change is proposed until the meta state contains the current configuration. Nor is one
//     proposed during a joint configuration, while a crash of all nodes could still lose the
//     current configuration, or for a target that is older than the one last acted on.
//   - A replica becomes a voter only after it has caught up as a learner, and only while a majority
//     of the target's voters are available.
//   - A corrupt replica is removed only while a majority of the voters are available and intact.
//   - A node deletes a replica only if it appears in neither the target nor the reported
//     configuration (see [Unwanted]).
//
// A Mover is not safe for concurrent use.
package reconfig
