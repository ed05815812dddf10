// Package verifier proves that the replicas of each partition hold the same data. It follows
// etcd's corruption check and CockroachDB's consistency checker: all replicas hash their data at
// the same log index, and one node compares the hashes.
//
// # One comparison
//
// The leader of the meta group runs the [Coordinator], and every node has a [Hasher].
//
//  1. The coordinator asks the partition's leader to append a marker (command.AppendVerify) to the log.
//  2. Each replica that applies the marker takes a copy-on-write view of its table. It has then
//     applied exactly the same entries as the others. Writes continue immediately.
//  3. The coordinator asks each replica for its hash at the marker's index. The replica computes
//     it in the background (store.Checksum), with at most half of a core.
//  4. The coordinator stores the answers in the meta state (meta.RecordHashes). So every node
//     reports a difference, also after a restart.
//
// A replica that gives no hash is "not checked", with the reason. That never counts as equal or as
// different, and it does not clear an earlier difference.
//
// # When
//
// A round compares all partitions, one after the other. It starts when an administrator asks for
// it, when the cluster version or the build of a member has changed, and after the setting
// verify-interval. The round and its results are in the meta state, so the next coordinator
// continues it. A single partition is compared again when a differing replica has left it, and
// when a replica was not checked.
//
// # Invariants
//
//   - A node has at most one view for this package: a new marker cancels the previous hash.
//   - A replica hashes only when it is asked. So an old marker in the log costs only a short-lived view.
//   - A hash is abandoned before its view takes so much memory that writes would have to wait.
//   - The package never changes or deletes data. An administrator does that, with meta.ReplaceReplica.
//
// # Goroutines and locks
//
// Coordinator.Run is one goroutine, which starts a short-lived one for each replica that it asks.
// Each marker starts a goroutine that owns the view. The package has no lock.
//
// # Left out
//
// The meta group and the replicated state beside the table, such as client sessions, are not compared.
package verifier
