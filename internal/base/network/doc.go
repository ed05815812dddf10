// Package network abstracts listening and dialing over TCP. Nodes open all of their connections
// through a [Network], so that the same code can run on the operating system's network or on a
// simulated one (see internal/testkit/simnet).
//
//	l, err := network.OS().Listen("127.0.0.1:8342", net.KeepAliveConfig{})
//	c, err := network.OS().Dial(ctx, "127.0.0.1:8342", net.KeepAliveConfig{})
//
// Only listening and dialing go through the interface. Callers then use the connection directly,
// and on Linux the server hands its file descriptor to an event loop, so the abstraction adds no
// per-request overhead. [WithRawCalls] reduces the cost of reads and writes on a busy connection.
package network
