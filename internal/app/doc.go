// Package app wires VegaDB's components together into a running node or router. Applications do not
// import it directly. They run a node through package vegadb, which documents the public methods.
//
// A [Node] combines the data layer (package node), the client and Redis Cluster ports (package
// server), and the admin port (packages admin and console). This package translates the settings
// into options for each component, starts and stops the components in the right order, and
// aggregates their statistics.
//
// The order matters at both ends. [Launch] loads the users and certificates and checks that the
// ports are available before it modifies anything on disk. [Node.Close] stops the components that
// serve clients before it closes the data layer.
//
// A [Router] serves the same client and admin ports as a node (see ports.go). It stores no data,
// and forwards requests to a cluster instead.
package app
