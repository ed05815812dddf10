// Package shards moves a shard from one Raft group to another while clients keep using it.
//
// The types of the protocol are in types.go. You write shards.go, which has three parts: the state machine of a
// group, the mover that transfers shards, and the client. The rules are in learn/18-shards/README.md.
package shards
