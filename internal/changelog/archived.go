package changelog

// These types pass from a node to its archiver, which stores them as JSON: see package archive.

// ArchivedSnapshot describes a snapshot in the archive. Its Holder is the process that has uploaded it.
type ArchivedSnapshot struct {
	BaseSnapshot
	// Needs is a place after the other parts of each transaction of which the snapshot has a part. A state
	// with this base snapshot has only complete transactions if it has reached both Index and Passed of each cursor.
	Needs Position
	// Raft is set if a replica of a cluster has written it. Needs then lacks the transactions from the time in which
	// the cluster was a single node.
	Raft bool
	// At is a time from which on each state has reached Needs, unix ms.
	At      int64
	Bytes   int64
	Entries uint64
}

// Process describes one run of a node's program.
type Process struct {
	Timeline Timeline // of the entries that it adds to a log
	Addr     string
	// Boots has a random number for this process, and one for the newest process of each other node that it has
	// heard from. So two processes that share a number have run in the same cluster, and not in a copy of it.
	Boots []uint64
}
