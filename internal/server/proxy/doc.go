// Package proxy forwards client requests to the nodes that lead their partitions, so that a client
// sees the whole cluster as a single server. It is one of the two implementations of
// request.Backend, the other being the local engine. vega-router uses it for all requests, and a
// cluster node uses it for RESP connections on its client port.
//
//	cluster := proxy.New(options) // one per process; it holds the connections to the nodes
//	cluster.Connect()
//	conn := (&proxy.Proxy{Cluster: cluster, ...}).Connect(ctx, client, address, engine, own)
//
// Forwarding has three layers. Package pipeline decides what to send and when, and its
// documentation defines the terms and the guarantees. Package forward defines the calls and their
// results. This package carries out the decisions.
//
// # Life of a request
//
// Each client connection has a ConnBackend, which owns a pipeline.Pipeline. Execute reports a request
// to the Pipeline, and act performs the actions that result. An action ends on some other goroutine,
// which posts the call back to the connection:
//
//	                      ┌─▶ this node's engine (local.go) ───┐
//	Execute ─▶ Pipeline ──┼─▶ another node (remote.go) ────────┼─▶ post ─▶ receive ─┐
//	               ▲      ├─▶ a worker (delegated.go) ─────────┘                    │
//	               │      └─▶ the client's reply (deliver.go)                       │
//	               └────────────────────────────────────────────────────────────────┘
//
// The attempts and retries of a RESP client's commands need no goroutine of their own, and a
// connection has at most one timer. Only work that blocks runs on a worker. That includes commands
// that cover the whole keyspace (keyspace.go), the requests of native clients (frames.go), and the
// long polls of blocking commands (blocking.go).
//
// A call's reply is charged to the lease of its first request from the moment that it begins to
// arrive (memory.go).
//
// # Timeouts
//
// request-timeout starts when a call reaches the head of its queue. The timeout of an attempt that is
// in flight restarts whenever the node replies to an earlier request on the same connection (see
// package nodeclient). A pipeline can therefore take arbitrarily long as long as it makes progress
// (docs/design/routing.md). For an attempt that executes on this node, the Raft loop enforces the same
// limit (see raftgroup.Options.RequestTimeout).
//
// # Goroutines
//
//	connect  connects to the nodes, then refreshes the View once per second
//	worker   runs a Task; up to maxIdleWorkers are kept for reuse
//
// Cluster.Close waits for all of these goroutines. A ConnBackend is confined to its connection's
// goroutine. Other goroutines return a call to it with ConnBackend.post.
//
// # Invariants
//
//   - At most MaxRequests client requests are in progress. A request counts once, regardless of how
//     many partitions it uses. A connection's pending requests stop counting when one of them
//     starts waiting for its turn or for memory. A native client's long polls do not count.
//   - Clients never receive a status that redirects them to another node (NOT_LEADER, WRONG_EPOCH
//     or NEEDS_COORDINATOR).
//   - The user's permissions are checked in this process, because the nodes trust it. Scripts and
//     FT.* commands carry the permissions along to the node. Package auth explains how the user
//     list is kept up to date.
//   - A View is immutable.
//
// See docs/design/routing.md for the design and the rejected alternatives.
package proxy
