// Package read is the engine's strategy for requests that change nothing: GET, MGET, an EXEC of reads, and the
// native GET, GETBATCH and SCAN. It writes nothing to the log.
//
//	service := read.New(data)                     // one for each node
//	reader := service.NewReader(client, finished) // one for each connection; in a cluster, NewReplicaReader
//	pending := reader.Read(&r, &route, &reply)
//
// A stripe is a part of a table with its own lock. A Reader locks the stripes of all keys, runs the commands on the
// tables, and unlocks the stripes (executor.go). That is the moment of the request. A read that counts more than
// about a millisecond of work is stopped. It pins its keys, and runs again on a separate goroutine, without locks
// (long.go).
//
// In a cluster, this node may have lost its leadership without knowing it. So a ReplicaReader first passes a read
// barrier: a ReadIndex round or a lease (replica.go). Reads that arrive together share it (barrier.go), and a read
// that must wait for it is deferred (pending.go). After each read, the reader checks that the barrier is still
// valid. Only then may the value be sent. A read also waits while a transaction across partitions has locked one
// of its keys (locked.go).
//
// Absences lets WATCH notice a key that is created and deleted again.
//
// # Invariants
//
//   - A command or a transaction shows one moment. GETBATCH and SCAN may read each key at a different moment.
//   - Reply.Position includes every write that the reply shows.
//   - A read holds its stripes for about a millisecond at most.
//
// The caller checks the user's rights to commands, finds the partition of their keys (dataset.Route), and keeps
// the order between reads and writes.
//
// # Goroutines and locks
//
// A reader belongs to the goroutine of its connection. The node completes barriers on its own goroutines, under
// readBarrier.mu. Each long read has a goroutine in Dataset.Background. Stripes are locked in the order of their
// partitions, and before the locks of Absences.
package read
