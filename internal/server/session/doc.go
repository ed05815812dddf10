// Package session is the part of a client's connection that is the same in both protocols: buffers, limits,
// the login, the order of replies, and the choice of a backend.
//
// A Session is one connection, and Shared is what all sessions of a server have in common. A session does
// no I/O. A driver of package netloop passes it bytes and takes its replies (driver.go). It parses nothing
// either: its FrontEnd does, from package redis or native. A first byte of 0x80 or more selects native.
//
//	        bytes ──▶ Input ──▶ FrontEnd.Consume ──▶ Execute ──▶ request.Backend
//	driver                             │ at once                    │ later, on another goroutine
//	        bytes ◀── gate ◀── Out ◀───┴── Complete ◀── PendingReply.Deliver
//
// # Backends
//
// A RESP client of the client port sees one server. Its backend is the engine on a single node, and the
// proxy from the moment that the node has peers (backend.go). A native client finds the leaders itself, so
// it uses the engine. So does a client of the Redis Cluster port, except for transactions (redis_cluster.go).
//
// # Order
//
// A request that is not answered immediately gets a PendingReply (queue.go). RESP replies are sent in the order
// of the requests, so all later ones queue behind it. Native replies have the id of their request, and are
// sent when they are ready.
//
// # The gate
//
// On a single node, data changes before the log is safe (durable, with fsync always). So the session
// records which log position its output depends on (DependOn): for a write its own, for a read that of the
// write that it has seen. The driver flushes the log once for all sessions of an iteration. Then it calls
// NextOutput, which delays replies until their position is safe (gate.go). Delayed replies count as output
// that the client has not read.
//
// Pub/Sub messages are not copied to the output. The gate records their position among the replies, and
// encodes them in pieces whenever the socket has accepted everything before them (messages.go).
//
// # Backpressure
//
// A few bytes of input can cause much output, and a disk is slower than a network. So a session pauses
// while much output is ready, while its backend is full, while a read waits for its read barrier, or while a
// command runs in the background: see CanResume. The driver does not resume it while the client leaves much
// output unread, and stops reading from the socket while the session has much unread input.
//
// # Limits
//
// Everything has a limit: the size of a command, unread input, output, unread messages, pending requests,
// and connections in total and per address. There are time limits for the handshake, a frame, an unread
// reply, and idle connections (reaper.go). A connection that exceeds a limit is closed, and a log line names
// the limit.
//
// All memory of connections and scripts counts against one budget, the setting buffer-limit (buffers.go).
// A request is charged before it is executed (memory.go). A request whose reply does not fit waits
// (backpressure.go), and connections themselves draw on the pool of client state (connections.go).
//
// # Concurrency
//
// Only its driver and its front end may use a Session, and only one goroutine at a time. Other goroutines
// may use Status, Account, the addresses, and the methods that say so. They return results through
// PendingReply.Deliver. The node may hold locks when it calls that, so Deliver must not call the node.
//
// # Closing
//
// When a session ends (QUIT, a protocol error, a limit), it reads no more input. Its connection is closed
// after all earlier requests were answered and the replies sent.
//
// # Invariants
//
//   - No reply is sent before all writes that it depends on are safe. After an error of the log, nothing is
//     sent.
//   - Every accepted request is answered exactly once, or its connection is closed.
//   - A shortage of buffers never drops the reply to a write while its client is reading.
//   - A pipelined GET or SET allocates no memory; tests check this.
package session
