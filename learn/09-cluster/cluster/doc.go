// Package cluster is step 9 of the course. It implements a node that replicates its partitions to
// other nodes.
//
// Each partition is stored in a table on each of three nodes. These replicas form a Raft group,
// which elects a leader and agrees on a single log of writes. Every replica applies that log to its
// table. Because the tables are state machines (step 2), applying the same log keeps them
// identical.
//
//	Router.Do ─▶ Client.Do ─▶ server ─▶ Node.Do ─▶ replica.Do ─▶ Raft ─▶ replica.apply ─▶ Table.Do
//	step 8       step 4       step 3                                     on three nodes   step 2
//
// Raft itself comes from VegaDB's raftgroup package, which writes the same kind of log as step 5.
// VegaDB's transport package carries its messages.
//
// # Guarantees
//
//   - An acknowledged write is on disk on two replicas, and survives a crash of any or all nodes.
//   - Requests are linearizable, which means that each one takes effect at a single instant between
//     its call and its reply.
//   - A partition is available as long as two of its three replicas are running and can reach each
//     other.
//
// # Limitations
//
// The set of nodes is fixed, and a node that has lost its directory must not be restarted. The
// groups do not take snapshots, so their logs keep growing, both on disk and in memory. There is no
// authentication or encryption.
package cluster
