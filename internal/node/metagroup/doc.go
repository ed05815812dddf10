// Package metagroup implements a node's replica of the meta group. The meta group is the Raft group
// that stores the cluster's configuration: its members, the placement of replicas, the cluster
// settings, the users and the function libraries. The state machine itself is in package meta. This
// package connects it to the node's Raft loop and to the components that read it.
//
//	view := r.View()                              // the latest applied state; does not lock
//	rate := Setting(view, SettingMoveRate)        // a cluster setting, or its default
//	result, err := r.Propose(ctx, &meta.Pause{})  // works on any member; Raft forwards it to the leader
//	ok := r.Sync(ctx, time.Second)                // a linearizable read; View is up to date afterward
//
// Lower layers identify nodes only by ID. [Replica.Logger] and [Replica.WithNames] replace these
// IDs with node names in messages that people read (see names.go).
//
// A log entry consists of the log time (8 bytes) followed by a command in the encoding of package
// meta. A snapshot has the following layout:
//
//	length u32 | the group's Raft configuration (length bytes) | meta.State
//
// # Goroutines and locks
//
// The package does not start any goroutines. Commands are applied on the Raft loop, which therefore
// also calls the function registered with OnChange. Replica.mu guards the state, and no other lock
// is acquired while it is held.
//
// # Invariants
//
//   - A state returned by View is never modified.
//   - A command takes effect at most once. Propose resends it every second, but an idempotency key
//     lets the state machine recognize duplicates.
package metagroup
