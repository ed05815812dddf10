// Package local connects the front end with the node of its own process. It implements the
// interfaces of package nodeapi, and is the only package below server that imports package node.
//
//	s := server.New(server.Options{Local: local.New(n, n.PartitionSet().Reader, n.TopologyCache()), ...})
//
// It translates partition numbers, picks the statistics that clients see, and adds a status to errors.
package local
