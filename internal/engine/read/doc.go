// Package read executes requests that do not modify data, such as GET, MGET, a transaction that
// contains only reads, and the native GET, GETBATCH and SCAN. It is one of the engine's execution
// strategies, and it never writes to the log.
//
//	service := read.New(data)                     // one per node
//	reader := service.NewReader(client, finished) // one per connection; NewReplicaReader in a cluster
//	pending := reader.Read(&r, &route, &reply)
//
// Each partition's table is divided into lock stripes. A Reader locks the stripes of all the
// request's keys, runs the commands directly on the tables, and unlocks the stripes (executor.go).
// The read takes effect while the locks are held. If a read exceeds about a millisecond's worth of
// work, it is stopped and restarted as a long read, which pins the current values of its keys and
// then runs on a separate goroutine without holding any locks (long.go).
//
// In a cluster, a node may have lost its leadership without knowing it, so its tables may be stale.
// A ReplicaReader therefore first passes a read barrier, which uses a Raft ReadIndex round or a
// lease to confirm that the replica is up to date (replica.go). Reads that arrive together share a
// barrier (barrier.go), and a read that has to wait for its barrier is deferred (pending.go). After
// reading the keys and before sending the reply, the reader checks that the barrier is still valid.
// A read also waits while one of its keys is locked by a cross-partition transaction (locked.go).
//
// On any node, a read that finds that a key has just expired first waits for the writes in flight, which
// may extend that key (expiry.go).
//
// A read charges its reply, its scratch memory and its pinned entries to the request's lease. If the
// lease is refused memory, the read discards everything and reports a budget.Short, or waits and runs
// again if it has been deferred.
//
// # Invariants
//
//   - A command or transaction sees all its keys as of a single point in time. GETBATCH and SCAN
//     may read each key at a different time, except for the scans that implement KEYS (scan_view_native.go).
//   - Reply.Position covers every write whose effect is visible in the reply.
//   - A read holds its stripe locks for at most about a millisecond.
//
// The caller is responsible for checking the user's command permissions, finding the partition of
// the keys (dataset.Route), and ordering a connection's reads relative to its writes.
//
// # Goroutines and locks
//
// A reader may be used only by its connection's goroutine. The node completes barriers from its own
// goroutines while holding readBarrier.mu. Each long read runs on a goroutine in
// Dataset.Background. Stripes are locked in partition order, and always before the locks in
// dataset.Absences.
package read
