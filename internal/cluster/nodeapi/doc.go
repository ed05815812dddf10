// Package nodeapi defines the interfaces through which the client-facing protocol servers (the
// front ends) access the node in their own process. They cover everything except the execution of
// requests: the node's state, its log, statistics, snapshots, backups and cluster administration.
//
// The package contains only interfaces, plain data types and errors, so that the front ends can be
// understood and tested without Raft, the log or snapshots. Package server/local implements the
// interfaces. A router has no local node, and uses the zero Local:
//
//	withNode := server.Options{Local: local.New(n, n.PartitionSet().Reader, n.TopologyCache())}
//	router := server.Options{} // the zero Local: no node
//
// Partitions are identified by number. All methods are safe for concurrent use. If an error should
// reach the client with a specific status, errors.As finds a *wire.Error in it.
package nodeapi
