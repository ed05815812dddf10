// Package catalog manages the cluster-wide state other than keys and membership: function
// libraries, loaded scripts, users, the number of databases, and the offset between log indexes and
// key versions. This state is stored in the meta group (see package metagroup). Each node reads it
// from its own replica, which may lag behind the leader.
//
// Because of that lag, a change takes two steps. First, the meta group commits the change. For
// libraries and users, this is a compare-and-swap on the revision that the client has seen. Then
// the node waits up to one second for its peers to apply the change too (see
// peers.Network.AwaitPeers). For example, once FUNCTION LOAD has returned, FCALL finds the function
// on every reachable node.
//
// # Goroutines and locks
//
// The package starts no goroutines. Libraries.mu guards the libraries of a node that has no meta
// group. No other lock is acquired while it is held.
package catalog
