// Package nodeclient sends requests in the native protocol to the nodes of a cluster. It owns the
// connections, the routes, the sessions that make retried writes safe, the timeouts and the retry
// loop. Package client builds the public Go API on it, and the proxy in each node and router uses it
// to reach the leaders. Like package client, it imports no third-party package.
//
// A request that is already encoded is sent with [Client.Forward], or with [Client.Send] if the
// caller does not want to wait. Any other request is described by a [Call]:
//
//	cl := c.Begin(wire.OpGet, key)
//	defer c.Release(cl)
//	err := c.Do(ctx, cl) // cl.Dst now holds the body of the reply
//
// # Guarantees
//
// A call is retried until its deadline whenever that is safe; package retry makes those decisions. A
// write keeps its session and sequence number across attempts, so the cluster applies it only once.
// If a write may have been executed but no reply confirms it, the error matches [ErrUnknownOutcome].
// A Client belongs to the cluster that it first reached, and never sends a call to another one.
//
// # Reading the code
//
// Start with call.go and do.go, which follow a call through its first attempt, and continue with
// retry.go. The files conn.go, write.go and read.go implement a connection, node.go keeps it open,
// routes.go selects the node, addresses.go selects its address, session.go numbers the writes, and
// sweep.go enforces timeouts. The file long_polls.go keeps waiting calls apart from the others.
//
// A tool that holds a public client can send raw frames through it with [Of].
package nodeclient
