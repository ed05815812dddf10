// Package netloop is the server's network layer. It accepts client connections and moves bytes
// between sockets and sessions. It is independent of the protocol and never parses commands.
//
//	d := netloop.New(netloop.Options{Host: host, ...}, 0)
//	addr, err := d.Start("127.0.0.1:8342")
//
// A Driver performs the I/O. A Session holds the protocol state of one connection and does no I/O,
// and the Host creates a Session for each new connection. The driver passes received bytes to
// Session.Input and sends the replies that Session.Output returns. When a reply is computed on
// another goroutine, that goroutine calls Socket.Deliver, and the driver forwards the result to
// Session.Complete. The driver serializes all of these calls, so a session does not have to lock
// its state.
//
//	           ──▶ Input ───▶           ──▶ other goroutines
//	driver     ◀── Output ───  session          │
//	  ▲        ── Complete ─▶                   │
//	  └─────────────── Socket.Deliver ◀──────────┘
//
// Each socket event results in only a few calls to the session, regardless of how many commands the
// input contains.
//
// # Drivers
//
// On Linux, connections are served by epoll event loops (epoll_linux.go). Each loop runs on one
// goroutine, and the first loop also accepts connections. If a command or a log sync blocks a loop
// for too long, a new goroutine takes the loop over (takeover_linux.go). A cluster node with a
// single loop waits for events in Go's network poller (park_linux.go). Otherwise, loops wait in
// epoll_wait and yield to the Go scheduler every few milliseconds (yield_linux.go).
//
// The event loops also perform TLS encryption and decryption. Only the TLS handshake runs on a
// separate goroutine (tls_linux.go). With Options.TLSOptional, a connection is treated as plain TCP
// unless its first byte starts a handshake.
//
// On other systems, the Streams driver is used instead. It runs one goroutine that accepts
// connections, plus a reader and a writer goroutine for each connection.
//
// # Replies that wait for the log
//
// A client must not see a write that could still be lost. A session therefore holds a reply until
// the Log reports that the position the reply depends on is safe. An event loop calls Log.FlushLog
// once per iteration on behalf of all its sessions (group commit), and polls them for output again
// when the log has advanced. If nearly all of a loop's sessions are writing, the loop syncs the log
// itself (sync_linux.go). If the log fails, the connection is closed.
//
// # Backpressure
//
// The driver does not resume a session while its client has too much unread output, and it stops
// reading from the socket while the session has too much unprocessed input (InputFull). Replies
// that are waiting for the log count as unread output.
//
// The limit on unread output is normally PauseOutput. However, some clients write an entire
// pipeline before they read the first reply, and a fixed limit would deadlock them. If a client
// reads nothing at all while its session's input is full, the limit is raised gradually, up to
// output-limit (backlog.go).
//
// # Closing connections
//
// Once a session is Closing, the driver sends the replies to all earlier requests and then shuts
// down the sending side of the connection. It keeps the socket open until the client closes its own
// side or one second has passed, because closing it immediately could cause a TCP reset that
// discards unread replies (see lingerTime). Driver.Stop closes all connections in this way, but
// gives up on a client that reads nothing for StopTimeout.
//
// If the client closes or resets the connection, the session still processes all input that has
// already arrived, and the replies are discarded. Only Socket.Close discards pending input.
//
// # Locks
//
// An event loop holds no locks while it calls a session. The Streams driver holds streamConn.mu.
// Socket.Deliver may be called with other locks held. The lock order is:
//
//	streamConn.mu → the session's locks → loop.mu, streamConn.mail
//	Streams.mu → the host's locks
package netloop
