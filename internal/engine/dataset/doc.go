// Package dataset gives the engine, which executes client requests, access to the data of one node.
// The engine has three execution strategies, and this package holds the code that they share:
// package read serves reads, package direct handles writes whose keys are known in advance, and
// package optimistic runs scripts.
//
// The keyspace is divided into partitions. Each partition stores its keys in a hash table, and each
// table is divided into stripes that have their own mutexes. To read a key, a strategy finds its
// partition and stripe (Dataset.Locate) and locks the stripe (StripeLocks). To write, it encodes
// one log entry per partition and passes the entries to Dataset.Commit:
//
//	data := dataset.New(ctx, node, environment)
//	parts := []partition.Part{{Partition: data.Partition(key), Entry: entry}}
//	position, err := data.Commit(&dataset.Submission{Now: now, Parts: parts})
//
// On a standalone node, the write is applied before Commit returns. The position identifies it in
// the write-ahead log, and the reply must wait until the log has been written that far. In a
// cluster, Commit proposes the entry to the partition's Raft group, and the result arrives later
// through a callback.
//
// The package also lists and counts keys, for commands such as KEYS and DBSIZE. It is independent
// of client connections and does not decide which strategy executes a request. See package engine
// for both topics.
package dataset
