// Package replicas reconciles the Raft replicas on this node with the placement in the meta state,
// which is the cluster's replicated metadata. The controller in package members decides where
// replicas and leaders should be, and this package carries out those decisions.
//
//   - [Supervisor] is called by the Raft loop. It creates an empty replica when a group first
//     contacts this node, and makes periodic maintenance passes over the groups. It also tells the
//     peers when this node has a disk or memory problem.
//   - [Mover] adds and removes replicas and transfers leadership in the groups that this node
//     leads.
//   - [Remover] deletes replicas that were removed from their groups, and arranges for corrupt
//     replicas to be replaced.
//   - [Lost] tracks this node's corrupt and removed replicas.
//
// For example, a replica moves from node A to node C as follows:
//
//  1. The Mover on the group's leader adds a learner on C.
//  2. C receives a message for a group that it does not know, so its Supervisor creates an empty
//     replica. The leader then sends a snapshot (see package snapshots).
//  3. The Mover promotes the learner to voter, removes the replica on A from the group, and reports
//     the new configuration to the meta group.
//  4. A sees the report in its meta state. Its Remover records the removal in the log and deletes
//     the data.
//
// # Goroutines and locks
//
// Almost everything runs on the Raft loop and therefore needs no locking. Blocking work runs on
// short-lived goroutines, one for each report to the meta group and one for each replica being
// deleted. The only lock is Lost.mu, and no other lock is acquired while it is held.
//
// # Invariants
//
//   - Replicas on other nodes are added to a partition only after all of its entries are safe in
//     the log.
//   - A node removes a replica only after confirming that its meta state is current.
//   - A removed replica's files are deleted only after the removal is durable in the log. A node
//     never reuses the ID of a removed replica.
//   - A corrupt replica's files are not modified until its group has removed it.
//   - A halted replica, whose committed entries contradict its leader's, is never removed. While
//     the node rejects a member that was rolled back to an old data directory, no replica at all is
//     removed, because any of them may hold writes that the other nodes have lost.
package replicas
