// Package network opens TCP ports and connections. VegaDB's nodes use a [Network] for it, so that
// the same code runs on the network of the operating system and on a simulated one
// (internal/testkit/simnet).
//
//	l, err := network.OS().Listen("127.0.0.1:8342", net.KeepAliveConfig{})
//	c, err := network.OS().Dial(ctx, "127.0.0.1:8342", net.KeepAliveConfig{})
//
// Only opening passes through the interface. After that, programs use the connection itself, and on
// Linux the server takes its descriptor for its event loops, so the interface costs nothing per
// request. [WithRawCalls] makes the reads and writes of a busy connection cheaper.
package network
