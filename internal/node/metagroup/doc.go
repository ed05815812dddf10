// Package metagroup is a node's replica of the meta group: the Raft group that stores the members of the
// cluster, the placement of replicas, the settings, the users and the function libraries. Package meta has
// the state machine itself. This package connects it to the node's Raft loop and to the parts that read it.
//
//	view := r.View()                              // the state after the last command; takes no lock
//	rate := Setting(view, SettingMoveRate)        // a setting of the cluster, or its default
//	result, err := r.Propose(ctx, &meta.Pause{})  // on any member: Raft forwards it to the leader
//	ok := r.Sync(ctx, time.Second)                // a linearizable read: View is current afterwards
//
// Lower layers know nodes only by id. Logger and WithNames put the names into their texts (names.go).
//
// A log entry is the log time (8 bytes) and a command, encoded by package meta. A snapshot has:
//
//	length u32 | the group's Raft configuration, of that length | meta.State
//
// # Goroutines and locks
//
// The package starts no goroutine. The Raft loop applies commands, and so calls the function of OnChange.
// Replica.mu guards the state. No other lock is taken while it is held.
//
// # Invariants
//
//   - A state that View has returned never changes.
//   - A command takes effect once, although Propose sends it again each second: it has an idempotency key.
package metagroup
