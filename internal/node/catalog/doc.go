// Package catalog keeps the values that a whole cluster shares, apart from its keys and its membership: the
// function libraries, loaded scripts, the users, and the offset between log indexes and versions. They are
// stored in the meta group, and each node reads them from its own replica, which may lag.
//
// So a change has two steps. First the meta group commits it, as a compare-and-swap on the revision that the
// client has seen. Then the node waits up to a second until its peers have applied it too
// (peers.Network.AwaitPeers). For example, after FUNCTION LOAD has returned, FCALL finds the function on
// every reachable node.
//
// # Goroutines and locks
//
// The package starts no goroutine. Libraries.mu guards the libraries of a node without a meta group. No other
// lock is taken while it is held.
package catalog
