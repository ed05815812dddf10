// Package reconfig moves the replicas of a group to their target nodes, step by step. The target is part of
// the meta state, and the leader of the group does the steps. First it adds the new replicas as learners.
// When they have caught up, one joint change makes them voters and removes the old replicas. Then the
// leader reports the new configuration. The package also decides about leader transfers to the preferred
// replica.
//
// A replica that its own node reports as damaged is removed immediately (damaged.go). The meta group then gives
// the replica in the target a new id, and it is added like any other. The same happens to a replica that an
// administrator wants replaced (meta.ReplaceReplica). While a split is reserved, a silent node
// gets no learner, because the split would wait for it.
//
// All state that must survive a crash is in the group's configuration and in the meta state, so the next
// leader can continue. The state of a Mover only prevents repeated requests, and too many moves at the same
// time.
//
// The package has no goroutine, clock, randomness, file or socket. The caller calls Drive with the current
// time and executes the returned Action. Package node does this in a goroutine.
//
//	a := m.Drive(&status, placement, &view, now)     // of a group that this node leads
//	// a.Change: propose it; a.Transfer: transfer the leadership; a.Report: send it to the meta group
//
// # Invariants
//
//   - There is no change before the meta state contains the current configuration. There is none during a
//     joint configuration, none while a crash of all nodes could lose the current configuration, and none for
//     a target that is older than the last one.
//   - A replica becomes a voter only after it has caught up as a learner, and only while most of the
//     target's voters are available.
//   - A damaged replica is removed only while most of the voters are available and undamaged.
//   - A replica is dropped only if neither the target nor the reported configuration contains it: see
//     Unwanted.
//
// Not safe for concurrent use.
package reconfig
