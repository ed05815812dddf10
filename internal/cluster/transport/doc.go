// Package transport sends messages between the nodes of a cluster. It uses TCP, with or without
// mutual TLS. It does not interpret the messages.
//
// # Use
//
//	t, err := transport.New(options)                    // listens on the peer port
//	t.Send(node, frame)                                 // never blocks; false: dropped. Raft tolerates loss
//	t.SendSnapshot(ctx, node, header, size, body, pace) // nil: the receiver's Handler has accepted everything
//	t.Call(ctx, "seed:7401", kind, request)             // a small request and its reply
//	t.Close()
//
// Received messages are passed to the Handler. A [FrameFunc] is enough for frames alone.
//
// # Invariants
//
//   - Frames from one process of a node arrive complete and in order, and none arrives twice. Some may be
//     missing, after a lost connection or if a queue was full.
//   - The Handler gets frames of a node only between PeerUp and PeerDown. These two calls alternate.
//   - A frame reaches only the node and cluster for which it was sent, even if another node has taken over
//     the address.
//   - If two processes have the same node id, the older connection is closed as soon as the newer process has
//     sent its first frame.
//   - The body of a snapshot ends with io.EOF only after every byte has arrived undamaged.
//   - Send never waits for the network, and normally allocates no memory.
//   - Peers cannot use unlimited memory, see Limits. A length from the network is checked before memory is
//     allocated for it, and buffers grow only as bytes arrive.
//   - Close returns after the last goroutine has ended.
//
// # Connections
//
// A node opens one connection to each peer to which it sends frames. The peer uses its own connection for the
// other direction. So no rule is needed for which of two simultaneous connections to keep.
//
// If a connection fails, the node connects again after a pause with exponential backoff and jitter, or at
// once when it hears from the peer. It asks Resolve for the address each time. In the meantime, few frames
// are queued (Limits.OfflineBytes). After each failed attempt, the queue is emptied, because Raft repeats the
// messages that still matter.
//
// Each snapshot and each call uses its own connection. Urgent frames, such as heartbeats, use one
// too, so that they do not wait behind a large value ([Transport.SendUrgent]). They may overtake
// the other frames. Their connection exists only while the peer's connection for the other frames exists.
//
// Both sides send at least one message per Limits.Keepalive, and close the connection after Limits.Idle
// without one. So both sides notice the problem, even if only one direction is cut. With Options.ManyPeers,
// the interval is half of Limits.Idle.
//
// After Limits.Unused without a frame for a peer, the node closes its connections to that peer, or stops
// dialling. The next frame opens them again.
//
// # Layout
//
// Integers are little-endian. With Options.Secret, each side first sends a random number, a nonce (after the
// TLS handshake, if there is one):
//
//	number   0  magic "VPRF", u8 version 1
//	         5  32 random bytes
//
// Then the side that dials sends a hello, and the other answers:
//
//	hello    0  magic "VNODE"
//	         5  u8  lowest version of the protocol that the sender speaks
//	         6  u8  highest version
//	         7  u8  purpose: 1 frames, 2 snapshot, 3 call, 4 requests, 5 urgent frames
//	         8  16 bytes cluster id; zero: not a member yet, so it may only call
//	        24  16 bytes sender's node id
//	        40  16 bytes receiver's node id as the sender knows it; zero: any node (only for calls)
//	        56  u64 boot: chosen at random by each process of the sender
//	        64  u32 CRC-32C of bytes 0 to 64
//
//	answer   0  magic "VNODE"
//	         5  u8  version that both speak from now on
//	         6  u16 0: welcome; else a RefusalCode, and the connection is closed
//	         8  16 bytes node id     (zero in a refusal)
//	        24  16 bytes cluster id  (zero in a refusal)
//	        40  u64 boot             (zero in a refusal)
//	        48  u16 length of the text, at most 512
//	        50  u16 zero
//	        52  u32 CRC-32C of bytes 0 to 52 and of the text
//	        56  text for people, in a refusal
//
// Both keep this layout in every version. After a welcome, two members may swap some frames (Options.Introduce):
// nodes compare their users that way. Then a connection for requests carries the
// native protocol of clients (package wire). On the others everything is frames, in both directions:
//
//	frame    0  u32 length of the payload; 0: a keepalive
//	         4  u32 CRC-32C of the payload
//	         8  payload
//
// A wrong checksum or a length beyond the limit closes the connection. What the payloads are
// depends on the purpose:
//
//	frames    → a greeting or a keepalive, then opaque         ← keepalives only
//
//	snapshot  → i64 size of the body (-1: unknown), header     ← keepalives, then at any time
//	          → u8 1, piece of the body; none or more            u8 0: accepted
//	          → u8 2, u64 size of the body: the end              u8 1, text of the error
//
//	call      → u8 kind, u32 ms that the caller waits (0: it   ← keepalives, then
//	            does not say), request                           u8 0, reply
//	                                                             u8 1, text of the error
//
// With a secret, the hello, its answer, the request of a call, and each reply are followed by a tag of 32
// bytes (proof.go). Inside a frame, the tag is part of the payload. A refusal with code NotProved has no tag.
//
// # Versions
//
// The version of the peer protocol covers everything that one node sends and another must
// understand: the layouts above, the frames and calls of package node, the messages of package
// replica, and the entries that packages meta and command put into the groups' logs.
// It is the cluster version: see package clusterversion.
//
// Two nodes speak the highest version that both know ([Transport.Version]). The meta group records
// the highest version that all members speak (peers.Network.RaiseVersion). From then on a node that
// does not speak it is refused, with the reason. So is a node that speaks only versions below
// clusterversion.Oldest.
//
// CONTRIBUTING.md explains how to add or change a message. An entry in a group's log counts as sent to
// every member.
//
// # Authentication
//
// With a secret, only nodes that know it can connect. With TLS, only nodes with a certificate of the
// cluster's CA can connect, see package certs. Then the hello is checked: the cluster id, the node id, and
// whether a newer process uses the same node id. Finally Options.Admit decides. A node that has proved the
// secret or has a certificate could claim the id of another one. Without both, the cluster id only prevents
// mistakes and does not stop attackers. Then the peer port must be in a network where every machine is
// trusted.
//
// An address with failed attempts is answered more slowly (failures.go), but never refused, because a real
// node may share it.
//
// If two processes have the same node id, the older one is refused as soon as the newer one has sent its
// first frame. The hello of the newer one is not enough: it may have been sent by a process that has already
// ended, and waited in the receiver's network buffers.
//
// The number and duration of connections before the end of the handshake are limited (Limits.Handshakes).
// Above the limit, the oldest is closed. A real node needs only milliseconds, so slow clients cannot keep
// nodes out.
//
// # Not included
//
// Compression (snapshots are already compressed, and log entries are small), acknowledgements and
// retransmission (Raft has both), priorities, and flow control beyond that of TCP.
package transport
