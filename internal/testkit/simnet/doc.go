// Package simnet simulates a TCP network between several machines inside a single process,
// including latency, bandwidth, socket buffers and faults. Each simulated [Process] implements
// network.Network, so a real VegaDB node can run on it unmodified.
//
//	n := simnet.New(7) // 7 is the random seed
//	server, caller := n.Start("10.0.0.1"), n.Start("10.0.0.2")
//	l, err := server.Listen("10.0.0.1:8342", net.KeepAliveConfig{})
//	c, err := caller.Dial(ctx, "10.0.0.1:8342", net.KeepAliveConfig{})
//	n.SetPath("10.0.0.2", "10.0.0.1", simnet.Path{Cut: true}) // one direction only
//	server.Kill()          // the process dies, and its kernel closes the sockets
//	n.PowerOff("10.0.0.1") // the other machine is not notified
//
// # Model
//
// A connection consists of two ordered byte streams, one in each direction. The unit of
// transmission is not the packet but the segment, which holds up to 64 KiB from a single write.
//
//   - A segment departs as soon as the bandwidth allows, and arrives after the latency plus a
//     random amount of jitter.
//   - A lost segment is retransmitted after 0.2 s, 0.4 s, and so on up to 120 s, as on Linux, and
//     later segments queue behind it. When a cut path is restored, data therefore arrives with the
//     next retransmission rather than immediately. After about 15 minutes the sender gives up with
//     ETIMEDOUT.
//   - Data stays in the send buffer until the receiver acknowledges it. If only the return path is
//     cut, the receiver still receives the data, but the sender's writes eventually block.
//   - A slow reader causes backpressure: the receive buffer fills, then the send buffer, and then
//     writes block.
//   - A segment that needs a packet larger than [Path.MTU] never arrives. Smaller segments still
//     get through, unless they are queued behind it.
//   - A closed connection responds to incoming data with a reset, as does a machine that has been
//     rebooted. A reset discards data that has arrived but has not been read (RFC 9293, 3.10.7.4).
//   - Keepalive probes, sent according to the connection's settings, detect machines that have
//     disappeared.
//
// # Determinism
//
// Under a deterministic scheduler and clock (see package seeded), the same seed always produces the
// same run. The package also works with the ordinary scheduler and clock, and inside
// testing/synctest, where no real time passes. One goroutine per network runs all events, ordered
// by time and then by order of creation. No lock is held while a goroutine waits.
//
// # Limitations
//
// The package does not simulate congestion control, name resolution (all addresses are IP
// addresses), UDP or TIME_WAIT.
package simnet
