// Package app assembles one VegaDB node from its parts: the data (package node), the client port and the
// Redis Cluster port (package server), and the admin port (packages admin and console). It turns the
// settings into the options of each part, and collects the statistics of all parts.
//
// [Launch] reads the users and the certificates and checks the ports before it changes anything on disk.
// [Node.Close] stops the parts that serve clients before the part that holds the data.
//
// A [Router] has the same ports (ports.go), and no data.
//
// Programs use a node through package vegadb, which documents the public methods.
package app
