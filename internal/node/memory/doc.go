// Package memory keeps the memory of a node within its limits. It has one type for each job:
//
//	Limiter        the setting memory-limit: decides whether a write may add data
//	Admission      the limiter's view of one partition: what its proposed writes will add
//	Backlog        what a search index will add for the writes so far
//	Intake         stops a follower that returns to more data than it can hold
//	Expiry         lets the sweeper delete expired keys before a write is refused or a key is evicted
//	Evictor        the setting eviction: deletes keys at the limit
//	ClientBudget   the setting buffer-limit: limits stored replies, sessions and watched keys
//	ClientAccount  one partition's share of that budget
//
// The package knows no partitions and no log. [New] gets the data through the interfaces [Tables] and
// [Partitions], and the state of the other nodes from package peers.
//
// # The memory limit
//
// The limit applies to store.Memory.Data. With a limit of 1,024 MiB, the thresholds are:
//
//	1,024 MiB  the limit          the evictor starts; without eviction, writes that add data are refused
//	1,056 MiB  limit + slack      writes wait for the evictor, or help it
//	1,280 MiB  the ceiling        no single write, and no copy for a split, may lead above it
//
// The budget of the process (package footprint) can lower the ceiling, make writes wait, and
// at last lower the limit itself: see [Limiter.Maintain].
//
// A write that adds data passes these checks, in this order. A new check belongs into one of these functions:
//
//	Limiter.Refuses            the data exceeds the limit, and no key can be deleted     refused
//	Admission.AdmitProposal    a follower has reported that its memory is full           refused
//	  or Limiter.Admit         expiry, eviction, a snapshot or upkeep lags behind        waits (wal.ErrBusy)
//	                           proposals or indexes will use up the free memory          waits
//	                           this write alone would lead above the ceiling             refused
//
// As in Redis, the first check does not apply to a script with the flag allow-oom, nor after the first
// write of a script. A cluster stops such scripts when a follower has 4/3 of its limit. Nor does it apply
// to commands such as XREADGROUP. The budget stops all these writes: see overdraft.go.
//
// A follower must apply every entry that it has taken, even above its own limit. So each
// node broadcasts the state of its memory ([Limiter.Flags]), and a leader refuses, delays or evicts on
// behalf of all replicas that keep up. Decision 0047 has the reasons for the way of evicting.
//
// # Memory for clients
//
// A replica also keeps replies for retries, sessions, and the changes of watched keys. The leader writes
// a budget for them into each entry, so that all replicas keep and drop the same ones (decision 0048).
//
// # Goroutines and locks
//
// The node runs [Evictor.Run] and [Limiter.Maintain] on one goroutine each. The package has three locks:
//
//   - Evictor.mu is held during a round of eviction, which calls [Partitions]. So it is taken before the
//     lock of any partition, and the callers of Limiter.Refuses and Limiter.Full must hold no lock.
//   - recentAcks.mu and backlogs.mu guard a few fields each. No other lock is taken while they are held.
//
// An [Admission] has no lock of its own: it is guarded by the lock that orders the writes of its
// partition. All other methods are safe for concurrent use, unless their comments say otherwise.
package memory
