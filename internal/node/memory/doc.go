// Package memory enforces a node's memory limits. It decides whether a write may proceed, must
// wait, or is rejected, and it evicts keys when the node is used as a cache. The design and its
// rationale are described in docs/design/memory.md.
//
// These decisions have to be made before a write enters the log, because applying a committed entry
// is not allowed to fail. We call this step admission. The package does not depend on the
// implementation of partitions or the log. It reaches the data through the [Partitions] and [Group]
// interfaces, and learns about other nodes from package peers.
//
// # Limits
//
// A node has three limits:
//   - The memory limit (the memory-limit setting, or maxmemory in Redis) applies to the data,
//     including search indexes, as measured by store.Memory.Data. [Limiter] enforces it.
//   - The buffer limit (the buffer-limit setting) applies to memory that is held on behalf of
//     clients. [ClientBudget] enforces the part of it that replicas use.
//   - The process budget (package footprint) applies to the whole process, and comes from the size
//     of the container or machine. When it runs short, writes wait. If the shortage persists,
//     [Limiter.Maintain] temporarily lowers the memory limit.
//
// The memory limit is soft, and two further thresholds are derived from it (see [Slack] and
// [Ceiling]). For example, with a limit of 1,024 MiB:
//
//	1,024 MiB  limit          eviction starts; if it is disabled, writes that add data are rejected
//	1,056 MiB  limit + slack  writes wait for the evictor, or evict keys themselves
//	1,280 MiB  ceiling        neither a single large write nor a split's copy may go beyond this
//
// The ceiling is lower if the process budget cannot accommodate that much data.
//
// # Admission
//
// A write that adds data passes two stages. Any new check belongs in one of them.
//
// First, [Limiter.Full] rejects the write if the data already exceeds the limit and neither
// expiry nor eviction can free memory.
//
// Second, [Admission.AdmitProposal] (for a Raft group) or [Limiter.Admit] (for standalone
// partitions) considers the size of the write and the work in progress. The write:
//   - is rejected with [ErrLimit] if a follower has reported that its memory is full;
//   - waits if expiry, eviction, a snapshot or table maintenance has fallen behind;
//   - waits if earlier proposals or pending search index updates (see [Backlog]) may use up the
//     free memory;
//   - is rejected with [ErrLimit] if it alone would take the data above the ceiling.
//
// Waiting means that the function returns an error that matches wal.ErrBusy, and the caller retries
// later.
//
// As in Redis, some writes skip the first stage: scripts with the allow-oom flag, scripts that have
// already written something, and commands such as XREADGROUP. They are still bounded by the process
// budget (see overdraft.go). A cluster also stops such scripts once a follower's data reaches 4/3
// of its limit.
//
// # Expiry and eviction
//
// When the data exceeds the limit, the node first deletes expired keys, and [Expiry] holds back
// rejections and evictions while it does. If that is not enough and the eviction setting allows it,
// [Evictor] samples the keys and deletes the ones that rank lowest under the policy. Evictions are
// ordinary writes that a partition's leader proposes, so all replicas delete the same keys.
//
// # Followers
//
// A follower must apply every committed entry that it has accepted, even if that takes it above its
// own limit. Leaders therefore enforce the limit on its behalf. Each node broadcasts the state of
// its memory (see [Limiter.Flags]), and a leader rejects writes, delays them or evicts keys for any
// follower that is short of memory.
//
// Leaders ignore followers that are down or stuck, so such a node may find more data than it can
// hold when it returns. [FollowerAdmission] protects it by declining entries and snapshots that do
// not fit.
//
// # Memory held for clients
//
// Each replica also stores replies for retried requests, client sessions, and changes to watched
// keys. A [ClientAccount] tracks this memory for one partition. The leader writes a budget for it
// into each log entry, so that all replicas retain and discard the same items (see
// docs/design/replication.md).
//
// # Goroutines and locks
//
// The node runs [Evictor.Run] and [Limiter.Maintain] on one goroutine each. The package has three
// locks:
//   - Evictor.mu is held for a whole round of eviction, which calls into [Partitions]. It is
//     therefore acquired before any partition's lock. Limiter.Full can run such a round, so its
//     callers must not hold any lock.
//   - recentAcks.mu and backlogs.mu each guard a few fields. No other lock is acquired while they
//     are held.
//
// An [Admission] does not have its own lock, and is guarded by the lock that orders its partition's
// writes. All other methods are safe for concurrent use unless their comments say otherwise.
package memory
