// Package session implements the protocol-independent part of a client connection: buffering,
// limits, authentication, reply ordering and the choice of a backend. It sits between the network
// code in package netloop and the backends that execute requests.
//
// A Session represents one connection. What a server's sessions have in common is divided into
// Process, Stats, Connections, Messaging, Access and Admin, which Shared wires together. A session
// does no I/O and no parsing. It relies on three collaborators:
//
//   - The driver, from package netloop, owns the socket. It passes received bytes to the session
//     and collects the replies (driver.go).
//   - The FrontEnd, from package redis or native, parses requests and encodes replies. A connection
//     uses the native protocol if its first byte is 0x80 or greater, and RESP otherwise.
//   - The backend executes requests. It is either the engine, which serves this node's data, or the
//     proxy, which forwards each request to the node that leads its partition.
//
// A request flows through them like this:
//
//	        bytes ──▶ Input ──▶ FrontEnd.Consume ──▶ Execute ──▶ request.Backend
//	driver                             │ immediately                │ later, on another goroutine
//	        bytes ◀── gate ◀── Out ◀───┴── Complete ◀── PendingReply.Deliver
//
// # Backends
//
// To a RESP client on the client port, the cluster looks like a single server. Its session uses the
// engine on a standalone node, and the proxy as soon as the node has peers (backend.go). A native
// client locates the partition leaders itself, so its session uses the engine. The same is true of
// clients on the Redis Cluster port, except that their transactions go through the proxy
// (redis_cluster.go).
//
// # Reply order
//
// A request that cannot be completed immediately is represented by a PendingReply (queue.go). RESP
// replies must be sent in request order, so all later replies queue behind a pending one. Native
// replies carry the ID of their request and are sent as soon as they are ready.
//
// # The gate
//
// A standalone node applies a write before the write's log position is safe, which under fsync
// always means durable. To avoid revealing a write that could still be lost, the session records
// the log position that its output depends on (DependOn). A write depends on its own position, and
// a read depends on the position of the write that it observed. The driver flushes the log once per
// iteration for all sessions and then calls NextOutput, which withholds each reply until its
// position is safe. This mechanism is called the gate (gate.go). Withheld replies count as output
// that the client has not read.
//
// Pub/Sub messages are not copied into the output buffer. Instead, the gate records where they
// belong among the replies, and encodes them in chunks whenever the socket has accepted all earlier
// output (messages.go).
//
// # Backpressure
//
// A few bytes of input can produce a lot of output, and disks are slower than networks. A session
// therefore pauses while it has a lot of output ready to send, while its backend is full, while a
// read is waiting for its read barrier, or while a command is running in the background (see
// CanResume). The driver does not resume a session whose client has left too much output unread,
// and it stops reading from the socket when the session has too much unprocessed input.
//
// # Limits
//
// The server limits the size of a command, unprocessed input, output, unread messages, pending
// requests, and the number of connections, both in total and per address. It also enforces timeouts
// for the handshake, incomplete frames, unread replies and idle connections (reaper.go). A
// connection that exceeds a limit is closed, and the server logs which limit it was.
//
// All memory used by connections and scripts is charged to a single budget, which is set by
// buffer-limit. Each request is charged before it is executed (memory.go), and it waits and runs
// again if its lease cannot grow (retry.go). Input that does not fit evicts a larger connection
// (reclaimer.go). The fixed cost of a connection is charged to
// the client state pool (connections.go).
//
// # Concurrency
//
// A Session may be used only by its driver and its front end, and by one goroutine at a time. Other
// goroutines may use Status, Account, the addresses, and the methods that are documented as safe
// for concurrent use. They return results to the session through PendingReply.Deliver. The node may
// hold locks when it calls Deliver, so Deliver must not call back into the node.
//
// # Closing
//
// After QUIT, a protocol error or an exceeded limit, the session stops reading input. The
// connection is closed once all earlier requests have completed and their replies have been sent.
//
// # Invariants
//
//   - A reply is never sent before all the writes that it depends on are safe. After a log error,
//     nothing more is sent.
//   - Every accepted request receives exactly one reply, unless its connection is closed.
//   - The reply to a write is never dropped for lack of buffer memory, as long as the client keeps
//     reading.
//   - If a RESP write gives up waiting for memory, the writes that were sent behind it are rejected
//     (request.ClientState.SkipsWrites).
//   - A pipelined GET or SET does not allocate. Tests enforce this.
package session
