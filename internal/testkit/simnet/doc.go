// Package simnet simulates a network of machines in one process: TCP connections with latency,
// bandwidth, buffers and faults. A process on a machine is a network.Network, so VegaDB's own node
// runs on it.
//
//	n := simnet.New(7)                                  // the seed
//	server, caller := n.Start("10.0.0.1"), n.Start("10.0.0.2")
//	l, err := server.Listen("10.0.0.1:8342", net.KeepAliveConfig{})
//	c, err := caller.Dial(ctx, "10.0.0.1:8342", net.KeepAliveConfig{})
//	n.SetPath("10.0.0.2", "10.0.0.1", simnet.Path{Cut: true}) // one direction only
//	server.Kill()                                       // the process ends, its kernel closes the sockets
//	n.PowerOff("10.0.0.1")                              // the other machine is not notified
//
// # Model
//
// A connection carries two streams of bytes, each in order. The simulation knows no packets, only
// segments: the bytes of one write, at most 64 KiB.
//
//   - A segment leaves when the bandwidth allows, and arrives after the latency and a random part
//     of the jitter.
//   - A lost segment is sent again after 0.2 s, 0.4 s, and so on up to 120 s, as Linux does. Later
//     segments wait for it. So after a cut, bytes arrive late and not at the moment of healing.
//     After about 15 minutes the sender gets ETIMEDOUT.
//   - Bytes stay in the sender's buffer until the receiver has acknowledged them. If only the way
//     back is cut, the receiver has the data, but the sender's writes block.
//   - A slow reader fills first its own buffer, then the sender's. Then writes block.
//   - [Path.MTU]: a segment with a packet above that size never arrives, while smaller ones do,
//     unless they wait behind it.
//   - A closed connection answers data with a reset. So does a machine that was switched off and on
//     again. A reset destroys data that has arrived but was not read (RFC 9293, 3.10.7.4).
//   - Keepalive probes find vanished machines, with the settings of the connection.
//
// # Determinism
//
// With a deterministic scheduler and clock (package seeded), the same seed gives the same run. With
// the ordinary ones, the package works too, in testing/synctest without waiting. Events happen in
// the order of their time, and then of their creation. One goroutine per network executes them. No
// lock is held while a goroutine waits.
//
// # Left out
//
// Congestion control, names (addresses are IP addresses), UDP, and TIME_WAIT.
package simnet
