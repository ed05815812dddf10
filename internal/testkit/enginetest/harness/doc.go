// Package harness tests the whole engine with commands as clients send them. It opens a real node, and puts the
// engine and the two front ends on it. It starts no server: there is no client port and no event loop.
//
//	h := harness.New(t, harness.Options{})
//	c := h.Connect()
//	c.Want("+OK", "SET k v PX 100")
//	h.Clock.Advance(time.Second)
//	c.Want(nil, "GET k")
//
// There are three kinds of node:
//
//	New           a standalone node
//	NewWithPeer   a node of a cluster, for which the test plays Raft step by step
//	Cluster       three nodes with real Raft, usually in a bubble
//
// The tests of package server use the harness too, and start its Server if they need sockets. The packages below
// the engine cannot import it; they use package enginetest.
package harness
