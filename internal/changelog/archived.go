package changelog

// This file defines the metadata that a node passes to its archiver, which stores it as JSON. See
// package archive.

// ArchivedSnapshot describes a snapshot in the archive. Its Holder field identifies the process
// that uploaded it.
type ArchivedSnapshot struct {
	BaseSnapshot
	// Needs is a position that follows the remaining parts of every cross-partition transaction
	// that the snapshot includes a part of. A state built on this snapshot is free of partial
	// transactions once it has reached both the Index and the Passed value of every cursor.
	Needs Position
	// Raft is set if the snapshot was written by a replica in a cluster. In that case, Needs does
	// not cover transactions from the period when the cluster was still a single node.
	Raft bool
	// At is a time, in Unix milliseconds, such that every state from then on has reached Needs.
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
