package changelog

// This file defines the metadata that a node passes to its archiver, which stores it as JSON. The
// archiver copies snapshots and change log files to external storage, so that the cluster can later
// be restored to a point in time. See package archive.

// ArchivedSnapshot describes a snapshot in the archive. Its Holder field identifies the process
// that uploaded it.
type ArchivedSnapshot struct {
	BaseSnapshot
	// Needs is the position that a restore from this snapshot must reach. Partitions are
	// snapshotted independently, so a snapshot may contain one part of a cross-partition
	// transaction whose other parts lie ahead in other partitions. The restored state is free of
	// such partial transactions once it has reached both the Index and the Passed value of every
	// cursor in Needs.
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
	Timeline Timeline // timeline of the log entries that the process appends
	Addr     string
	// Boots holds a random number that identifies this process, along with the number of the latest
	// process of every other node that it has heard from. Two processes that have a number in
	// common therefore ran in the same cluster, rather than in separate copies of it.
	Boots []uint64
}
