// Package harness tests the whole engine by sending it commands as a client would. It opens a real
// node and runs the engine and the two front ends (RESP and the native protocol) on top of it. It
// does not start the server, so there is no client port or event loop.
//
//	h := harness.New(t, harness.Options{})
//	c := h.Connect()
//	c.Want("+OK", "SET k v PX 100")
//	h.Clock.Advance(time.Second)
//	c.Want(nil, "GET k")
//
// There are three ways to set up nodes:
//
//   - [New] opens a standalone node.
//   - [NewWithPeer] opens a cluster node whose Raft layer is a fake that the test drives step by
//     step.
//   - [Cluster] opens three nodes that run real Raft, usually inside a bubble (see package bubble).
//
// The tests of package server also use the harness, and start its Server when they need sockets.
// The engine's subpackages cannot import the harness, and use package enginetest instead.
package harness
