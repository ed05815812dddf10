// Package meta implements the state machine of the meta group. The meta group is a Raft group that
// includes every node and stores the data that the whole cluster must agree on: the members, the
// placement of each partition, the cluster settings and the users. Because every node has a
// replica, it can read this data locally.
//
// The package is deterministic. It uses no goroutines, clocks, randomness, files or sockets. It has
// four parts:
//
//   - State is the replicated state. State.Apply executes commands from the log, and Encode and
//     Decode convert the state to and from a snapshot.
//   - Plan is the controller, which runs on the meta group's leader. It compares the desired state
//     with the current state, and returns commands that bring them closer together.
//   - JudgeSplits is the policy that Plan follows for automatic splits (see splitpolicy.go).
//   - Moves describes the replica moves in progress, and Forecast those that remain or do not fit.
//
// # Placement
//
// The state holds a Placement for each Raft group. Group 0 is the meta group, and group p+1 is
// partition p. A placement's Target lists the desired replicas, with the preferred leader first.
// Its Actual lists the replicas in the latest configuration that the group's leader has reported.
//
// Plan changes only the targets. Each group's leader watches its target and reconfigures the group
// in the following steps (see package reconfig):
//
//  1. If ActualIndex is not the index of the group's current configuration, report the
//     configuration and wait until the report appears in the state. This keeps the group at most
//     one step ahead of the state, and prevents a leader with a stale state from following an
//     outdated target.
//  2. Add the target's missing replicas as learners.
//  3. Once the learners have caught up and a majority of the target's voters is available, switch
//     to the target with a single joint-consensus change.
//
// A move survives any crash, because the next leader can resume it from the target and the
// configuration alone. If a target becomes obsolete, for example because the new replica's node has
// died, Plan resets it to the current voters and plans the next step from there.
//
// # Commands
//
// Commands are encoded as JSON:
//
//	{"v":1, "id":"<32 hex digits>", "type":"drain", "args":{"node":"<32 hex digits>"}}
//
// The proposer generates the ID, which serves as an idempotency key. A duplicate command has no
// further effect and returns the original result, so the proposer can safely retry until Lookup
// finds the result.
//
// # Invariants
//
//   - Identical logs produce states whose encodings are identical byte for byte. A command with an
//     unknown type, version or field is an error and changes nothing. The node must then halt,
//     because its state would diverge from the other nodes. A known command that is not allowed is
//     not an error, and produces a Result with a code and an explanation.
//   - Epoch increases if and only if a command changes something that is visible to clients or
//     nodes. The progress of a verification does not count, because it does not require clients to
//     reload anything.
//   - Replica IDs are never reused within a group, because they are allocated from NextID, which
//     only increases. If a removed replica is still in the target, it is assigned a new ID.
//   - Compared with the reported configuration, a target adds at most one voter and removes at most
//     one. If a target is reverted just as the group adopts it, the group may see a difference of
//     two. That is still safe, because the change uses joint consensus.
//   - No command or plan reduces a partition to fewer than MinReplicas voters (see minreplicas.go).
//   - The members that count toward majorities are excluded and included one at a time, and an
//     excluded member had no replica or vote when it was excluded (see exclusion.go).
//   - A removed node can never rejoin under its old ID.
//   - Slices in a State are copied on write, so a Clone can be read while the original is being
//     modified.
//   - The size of everything in the state is bounded (see limits.go).
package meta
