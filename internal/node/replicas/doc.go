// Package replicas makes the replicas of Raft groups on this node match the placement in the meta state. The
// controller of package members decides where replicas and leaders should be. This package gets them there.
//
//	Supervisor   the Raft loop calls it. It creates an empty replica when a group first contacts this node, and
//	             regularly passes over all groups. It also tells the peers when this node's disk or memory is
//	             in trouble
//	Mover        for groups that this node leads: adds and removes replicas, and transfers the leadership
//	Remover      deletes the replicas that their groups have removed, and replaces damaged ones
//	Lost         the damaged and the removed replicas of this node
//
// For example, a replica moves from node A to node C in these steps:
//
//  1. The Mover of the group's leader adds a learner on C.
//  2. C gets a message for a group that it does not have, and its Supervisor creates an empty replica. The leader
//     sends a snapshot (package snapshots).
//  3. The Mover makes the learner a voter, removes the replica on A, and reports that to the meta group.
//  4. A sees the report in its meta state. Its Remover writes the removal to the log, and deletes the data.
//
// # Goroutines and locks
//
// Nearly everything runs on the Raft loop, and needs no lock. Work that waits runs on a short-lived goroutine:
// one for each report to the meta group, and one for each replica that is deleted. Lost.mu is the only lock, and
// no other lock is taken while it is held.
//
// # Invariants
//
//   - A partition gets peers only when all of its entries are safe in the log.
//   - A node removes a replica only after it has confirmed that its meta state is current.
//   - The files of a removed replica are deleted only after the log durably records the removal. A node never
//     uses the id of a removed replica again.
//   - The files of a damaged replica do not change until its group has removed it.
//   - A halted replica is never removed. No replica is removed while the node refuses a member that was set back,
//     because any of them may have writes that the other nodes have lost.
package replicas
