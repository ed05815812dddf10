// Package cluster is step 9: a node that keeps its partitions together with other nodes.
//
// Each partition has a table on three nodes, its replicas. They form a Raft group, which elects a leader and
// agrees on one log of writes. Every replica applies that log to its table. The tables are state machines
// (step 2), so the same log makes them equal.
//
//	Router.Do ─▶ Client.Do ─▶ server ─▶ Node.Do ─▶ replica.Do ─▶ Raft ─▶ replica.apply ─▶ Table.Do
//	step 8       step 4       step 3                                     on three nodes   step 2
//
// Raft itself is the product's package raftgroup, which writes the same kind of log as step 5. The product's
// package transport carries its messages.
//
// # What it promises
//
//   - An acknowledged write is on the disks of two replicas. It survives a crash of any or all nodes.
//   - Requests are linearizable: each one takes effect at one instant between its call and its reply.
//   - A partition works while two of its three replicas run and can reach each other.
//
// # What it leaves out
//
// The nodes are fixed, and a node that has lost its directory must not start again. The groups take no
// snapshots, so their logs grow, on disk and in memory. There is no authentication and no encryption.
package cluster
