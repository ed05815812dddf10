package changelog

// This file defines the metadata that a node passes to its archiver, which stores it as JSON. The
// archiver copies snapshots and change log files to external storage, so that the cluster can later
// be restored to a point in time. See package archive.

// ArchivedSnapshot describes a snapshot of one partition in the archive. A restore loads the
// snapshot and then replays the later changes. The embedded BaseSnapshot holds the snapshot's log
// index and time, and its Holder field identifies the process that uploaded it.
type ArchivedSnapshot struct {
	BaseSnapshot
	// Needs specifies how far each partition's log must be replayed before a restore from this
	// snapshot is consistent.
	//
	// Partitions are snapshotted independently. If a transaction wrote to partitions 1 and 2, the
	// snapshot of partition 1 may include it while the snapshot of partition 2 does not. Partition
	// 2 must then be replayed past that transaction. Each cursor in Needs gives a log index (Index)
	// and the ID of a cross-partition transaction (Passed), and the replay of its partition must
	// reach both.
	Needs Position
	// Raft is set if the snapshot was written by a replica in a cluster. In that case, Needs does
	// not cover transactions from the period when the cluster was still a single node.
	Raft bool
	// At is the earliest restore time, in Unix milliseconds, that is known to satisfy Needs.
	At      int64
	Bytes   int64
	Entries uint64
}

// Process describes one run of a node, from startup to exit.
type Process struct {
	// Timeline is the random ID that marks the log entries appended by this process.
	Timeline Timeline
	Addr     string
	// Boots holds a random number that identifies this process, along with the number of the latest
	// process of every other node that it has heard from. Two processes that have a number in
	// common therefore ran in the same cluster, rather than in separate copies of it.
	Boots []uint64
}
