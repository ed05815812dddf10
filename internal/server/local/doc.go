// Package local connects the two halves of a VegaDB process: the front end (package server), which
// speaks the client protocols, and the node (package node), which stores and replicates the data.
// The front end depends only on the interfaces in package nodeapi. This package implements them for
// a node, so that no other package under server has to import package node.
//
// Given an open node n, a server is created as follows:
//
//	leadership := n.PartitionSet().Reader // reports which partitions n leads or replicates
//	topology := n.TopologyCache()         // lists the cluster's nodes and partition leaders
//	s := server.New(server.Options{Local: local.New(n, leadership, topology), ...})
//
// The adapter is thin. It lets the front end refer to partitions (the shards of the keyspace) by
// number, exposes the node's statistics, and attaches a status code from package wire to errors so
// that they can be sent to clients.
package local
