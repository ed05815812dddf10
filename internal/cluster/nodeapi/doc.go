// Package nodeapi describes what a front end needs from the node of its own process, apart from the execution
// of requests: its state, its log, statistics, snapshots, backups and the administration of the cluster.
//
// It has only interfaces, plain data and errors. So the front ends can be read and tested without Raft,
// the log or snapshots. Package server/local implements the interfaces.
//
//	withNode := server.Options{Local: local.New(n, n.PartitionSet().Reader, n.TopologyCache())}
//	router := server.Options{} // the zero Local: no node
//
// Partitions are identified by their numbers. All methods are safe for concurrent use. An error that a client
// should see with a status of its own matches *wire.Error (errors.As).
package nodeapi
