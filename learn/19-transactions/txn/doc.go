// Package txn runs transactions across several Raft groups, with optimistic two-phase commit.
//
// The types of the protocol are in types.go. You write txn.go, which has three parts: the state machine of a
// group, the coordinator of a transaction, and the recovery that takes over when a coordinator has crashed.
// The rules are in learn/19-transactions/README.md.
package txn
