// Package transport carries messages between the nodes of a cluster over TCP, optionally with
// mutual TLS. It treats the messages as opaque bytes. The layers above it use it for three kinds of
// traffic:
//
//   - A frame is a one-way message, such as a Raft message, that is delivered on a best-effort
//     basis.
//   - A snapshot is a stream of any length that the receiver accepts or rejects as a whole.
//   - A call is a small request followed by a reply.
//
// The package also opens the connections over which nodes forward client requests to each other.
//
// # Usage
//
//	t, err := transport.New(options)                    // listens on the peer port
//	t.Send(node, frame)                                 // never blocks; returns false if the frame is dropped
//	t.SendSnapshot(ctx, node, header, size, body, pace) // returns nil once the receiver has accepted it
//	t.Call(ctx, "seed:7401", kind, request)             // waits for the reply
//	t.Close()
//
// Incoming messages are passed to a [Handler]. A node that only receives frames can use a
// [FrameFunc].
//
// # Guarantees
//
//   - Frames sent by one process arrive intact, in order and at most once. Frames may be lost if a
//     connection fails or a queue is full, which Raft tolerates.
//   - The Handler receives frames from a node only between a PeerUp call and the following PeerDown
//     call. The two calls alternate.
//   - A frame is delivered only to the node and cluster that it was addressed to, even if another
//     node has taken over the network address.
//   - If two processes use the same node ID, the older process is disconnected as soon as the newer
//     one has sent its first frame.
//   - Reading a snapshot body returns io.EOF only after every byte has arrived intact.
//   - Send never waits for the network and normally does not allocate.
//   - The memory that peers can consume is bounded; see [Limits]. Lengths read from the network are
//     validated before anything is allocated, and buffers grow only as data arrives.
//   - Close returns after all of the transport's goroutines have exited.
//
// # Connections
//
// Frames flow in only one direction on a connection. A node dials every peer that it sends frames
// to, and the peer dials its own connection for the opposite direction. This avoids having to
// decide which connection to keep when two nodes dial each other at the same time.
//
// When a connection fails, the node redials with exponential backoff and jitter, or immediately if
// it hears from the peer. It calls Options.Resolve before every attempt, so a peer may change its
// address. While the peer is unreachable, only a small amount of data is queued for it
// (Limits.OfflineBytes), and the queue is discarded after each failed attempt, because Raft resends
// the messages that still matter.
//
// Every snapshot and every call uses a connection of its own. Urgent frames, such as heartbeats,
// also use a separate connection so that they are not delayed by a large value (see
// [Transport.SendUrgent]). They may therefore overtake other frames. The urgent connection
// exists only while the main connection to the peer is up. Unlike the main connection, it also
// carries responses in the opposite direction.
//
// Each side sends at least one message every Limits.Keepalive, and closes the connection if it has
// received nothing for Limits.Idle. Both sides therefore detect a failure even if it affects only
// one direction. When Options.ManyPeers reports a large cluster, the keepalive interval grows to
// half of Limits.Idle.
//
// If a node has had no frames for a peer for Limits.Unused, it closes its connections to that peer,
// or stops redialing it. The next frame triggers a new connection.
//
// # Wire format
//
// Integers are little-endian. If Options.Secret is set, each side begins by sending a nonce (after
// the TLS handshake, if there is one):
//
//	nonce    0  magic "VPRF", u8 version 1
//	         5  32 random bytes
//
// The dialing side then sends a hello, and the accepting side replies:
//
//	hello    0  magic "VNODE"
//	         5  u8  lowest protocol version that the sender supports
//	         6  u8  highest protocol version
//	         7  u8  purpose: 1 frames, 2 snapshot, 3 call, 4 requests, 5 urgent frames
//	         8  16 bytes cluster ID; zero for a non-member, which may only make calls
//	        24  16 bytes node ID of the sender
//	        40  16 bytes expected node ID of the receiver; zero matches any node (calls only)
//	        56  u64 boot ID, chosen at random each time the sender's process starts
//	        64  u32 CRC-32C of bytes 0 to 64
//
//	reply    0  magic "VNODE"
//	         5  u8  negotiated protocol version
//	         6  u16 0 if accepted; otherwise a RejectionCode, and the connection is closed
//	         8  16 bytes node ID     (zero in a rejection)
//	        24  16 bytes cluster ID  (zero in a rejection)
//	        40  u64 boot ID          (zero in a rejection)
//	        48  u16 length of the text, at most 512
//	        50  u16 zero
//	        52  u32 CRC-32C of bytes 0 to 52 and of the text
//	        56  human-readable reason for a rejection
//
// The layout of these two messages is the same in every version. Once the hello has been accepted,
// two cluster members may exchange a few frames (Options.Introduce), which nodes use to compare
// their sets of users. After that, a connection for forwarded requests carries the native client
// protocol (package wire). All other connections carry frames in both directions:
//
//	frame    0  u32 length of the payload; an empty frame is a keepalive
//	         4  u32 CRC-32C of the payload
//	         8  payload
//
// A checksum mismatch or a length above the limit closes the connection. The payloads depend on the
// connection's purpose (→ is sent by the dialing side, ← by the accepting side):
//
//	frames    → a greeting or a keepalive, then opaque data    ← keepalives only
//
//	urgent    → as for frames                                  ← keepalives, and opaque data
//
//	snapshot  → i64 body size (-1 if unknown), header          ← keepalives, then at any time
//	          → u8 1, piece of the body (zero or more)           u8 0 (accepted), or
//	          → u8 2, u64 body size (end of the body)            u8 1, error text
//
//	call      → u8 kind, u32 caller's timeout in ms            ← keepalives, then
//	            (0 if unspecified), request                      u8 0, reply, or
//	                                                             u8 1, error text
//
// When a secret is configured, a 32-byte authentication tag follows the hello, its reply, the
// request of a call, and the reply to a call or snapshot (see proof.go). For messages sent in a
// frame, the tag is part of the payload. A rejection with the code WrongSecret is not tagged.
//
// # Versions
//
// The peer protocol version covers everything that one node sends and another must understand: the
// formats above, the frames and calls of package node, the messages of package replica, and the
// entries that packages meta and command append to the Raft logs. It is the same number as the
// cluster version; see package clusterversion.
//
// Two nodes use the highest version that both support ([Transport.Version]). The meta group records
// the highest version that all members support (peers.Network.RaiseVersion). From then on, a node
// that does not support that version is rejected with an explanation, as is any node that supports
// only versions below clusterversion.Oldest.
//
// CONTRIBUTING.md explains how to add or change a message. For that purpose, an entry in a Raft log
// counts as a message to every member.
//
// # Authentication
//
// With a secret, only nodes that know the secret can connect. With TLS, only nodes that have a
// certificate signed by the cluster's CA can connect; see package certs. The accepting side then
// checks the cluster ID and node ID in the hello, verifies that the sender has not been replaced by
// a newer process, and finally calls Options.Admit.
//
// Neither mechanism identifies an individual node, so a node that has the secret or a valid
// certificate could claim another node's ID. If neither is configured, the cluster ID guards
// against misconfiguration but not against attackers, and the peer port must be reachable only from
// trusted machines.
//
// Handshakes from an address with recent failures are delayed (see failures.go). They are never
// rejected for that reason, because a legitimate node may share the address.
//
// If two processes use the same node ID, the older one is rejected from the moment the newer one
// sends its first frame. A hello alone does not replace a process, because it may have been waiting
// in the receiver's network buffers since before its sender exited.
//
// Both the duration and the number of unfinished handshakes are limited (Limits.Handshake and
// Limits.Handshakes). When there are too many, the oldest is closed. A legitimate node completes
// its handshake in milliseconds, so slow clients cannot lock it out.
//
// # Non-goals
//
// The package does not provide compression (snapshots are already compressed, and log entries are
// small), acknowledgments or retransmission (Raft has both), priorities, or any flow control beyond
// TCP's.
package transport
