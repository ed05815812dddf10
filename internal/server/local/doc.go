// Package local connects the server's front end to the node that runs in the same process. It
// adapts a node to the interfaces in package nodeapi, so that no other package under server has to
// import package node.
//
//	s := server.New(server.Options{Local: local.New(n, n.PartitionSet().Reader, n.TopologyCache()), ...})
//
// The adapter is thin. It maps partition numbers to partitions, selects the statistics that clients
// may see, and attaches a wire status to errors.
package local
