// Package verifier checks that the replicas of each partition hold the same data. It follows the
// approach of etcd's corruption check and CockroachDB's consistency checker: all replicas hash
// their data at the same log index, and one node compares the hashes.
//
// # Comparing one partition
//
// The [Coordinator] is active on the leader of the meta group, and every node has a [Hasher].
//
//  1. The coordinator asks the partition's leader to append a checksum marker
//     (command.AppendVerify) to the log.
//  2. When a replica applies the marker, it takes a copy-on-write view of its table. At that point,
//     every replica has applied exactly the same entries. Writes continue immediately.
//  3. The coordinator requests the hash at the marker's index from each replica. The replica
//     computes it in the background (store.Checksum), using at most half a CPU core.
//  4. The coordinator stores the results in the meta group's state (meta.RecordHashes), so that
//     every node can report a difference, even after a restart.
//
// A replica that does not provide a hash is recorded as "not checked", along with the reason. It
// counts as neither equal nor different, and it does not clear an earlier difference.
//
// # Scheduling
//
// A round compares all partitions, one after another. A round starts when an administrator requests
// it, when the cluster version or a member's build changes, and when the time set by
// verify-interval has elapsed. The round and its results are stored in the meta group, so a new
// coordinator continues where the previous one stopped.
//
// An individual partition is compared again after a divergent replica has been removed from it, or
// if one of its replicas was not checked.
//
// # Invariants
//
//   - A node holds at most one view for this package, because a new marker cancels the previous
//     hash.
//   - A replica computes a hash only on request, so replaying an old marker from the log costs only
//     a short-lived view.
//   - A hash is abandoned before its view uses so much memory that writes would have to wait.
//   - The package never changes or deletes data. Repairs are left to an administrator, who uses
//     meta.ReplaceReplica.
//
// # Goroutines and locks
//
// Coordinator.Run uses one goroutine, plus a short-lived goroutine for each replica that it
// queries. Each marker starts a goroutine that owns the view. The package has no locks.
//
// # Limitations
//
// The verifier does not compare the meta group, or replicated state outside the table, such as
// client sessions.
package verifier
