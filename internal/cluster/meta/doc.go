// Package meta is the state machine of the meta group. This is a Raft group of all nodes for the data on
// which the whole cluster must agree: the members, the placement of each partition, the settings and the
// users. Every node has a replica, so it can read this data locally.
//
// It has four parts, without goroutines, clocks, randomness, files or sockets:
//
//   - State with its method Apply executes the commands of the log. Encode and Decode convert it to and
//     from a snapshot.
//   - Plan is the controller. It compares the desired state with the current state, and returns commands
//     that reduce the difference. The leader of the meta group calls it.
//   - JudgeSplits is the policy of automatic splits, which Plan follows (splitpolicy.go).
//   - Moves lists the running moves for people.
//
// # Placement
//
// The state contains a Placement for each group. Group 0 is the meta group, and group p+1 is partition p.
// Target contains the desired replicas, with the preferred leader first. Actual contains the replicas in
// the latest configuration that the group's leader has reported. Plan changes the targets. The leader of
// each group reads its target and changes the configuration in these steps (package reconfig):
//
//  1. If ActualIndex is not the index of the group's present configuration, report the configuration, and
//     wait until the report is in the state. So the group is never more than one step ahead of the state, and
//     a leader with an old state cannot follow an outdated target.
//  2. Add the missing replicas of the target as learners.
//  3. When they have caught up and a majority of the target's voters is available, make one joint change to
//     the target.
//
// So a move survives any crash: the next leader continues from the target and the configuration. If a
// target is no longer useful, for example because the new replica's node has died, Plan sets it back to the
// present voters and plans the next step from there.
//
// # Commands
//
// A command is JSON:
//
//	{"v":1, "id":"<32 hex digits>", "type":"drain", "args":{"node":"<32 hex digits>"}}
//
// The proposer generates the id, which is an idempotency key. A repeated command has no second effect and
// returns the same result, so the proposer can repeat it until Lookup finds the result.
//
// # Invariants
//
//   - Equal logs give equal states, byte for byte once encoded. A command with an unknown type, version or
//     field is an error and changes nothing. The node must then halt, because its state would differ from the
//     others. A known command that is not allowed is not an error: it has a Result with a code and a text.
//   - Epoch increases with every command that changes something visible to clients or nodes, and with no
//     other command. The progress of a verification does not count, because clients need not reload anything.
//   - A replica id is used only once per group: it comes from NextID, which only increases. A removed
//     replica never returns with its old id. If the target still contains it, it gets a new id.
//   - A target differs from the reported configuration by at most one voter more and one voter less. (If a
//     target is changed back at the moment when the group follows it, the group may see a difference of two.
//     This is safe too, because the change is a joint change.)
//   - No command and no plan takes a partition below MinReplicas voters (minreplicas.go).
//   - A removed node never returns with its old id.
//   - Slices in a State are replaced, not changed (copy-on-write), so a Clone can be read while the
//     original changes.
//   - Everything has a limit (limits.go).
package meta
