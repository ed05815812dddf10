// Package netloop transfers bytes between sockets and sessions. It knows no protocol and no command.
//
//	d := netloop.New(netloop.Options{Host: host, ...}, 0)
//	addr, err := d.Start("127.0.0.1:8342")
//
// The Host makes a Session for each connection. The driver passes received bytes to Session.Input,
// and sends the replies of Session.Output. If a reply needs work on another goroutine, that
// goroutine passes its result to Socket.Deliver, and the driver passes it on to Session.Complete. So
// a session needs no lock.
//
//	           ──▶ Input ───▶           ──▶ other goroutines
//	driver     ◀── Output ───  session          │
//	  ▲        ── Complete ─▶                   │
//	  └─────────────── Socket.Deliver ◀──────────┘
//
// The driver calls a session a few times for each event of its socket, however many commands the input has.
//
// # Drivers
//
// Linux uses event loops with epoll (epoll_linux.go). Each loop is one goroutine, and
// the first one also accepts. If a command or a sync takes long, a new goroutine takes over the
// loop (takeover_linux.go). In a cluster, a single loop waits in Go's network poller (park_linux.go).
// Other loops yield to Go's scheduler every few milliseconds (yield_linux.go).
//
// The loops also encrypt and decrypt; only a TLS handshake has a goroutine of its own (tls_linux.go).
// With Options.TLSOptional, a connection counts as plain TCP until its first byte starts a handshake.
//
// Other systems use Streams: one goroutine that accepts, and a reader and a writer for each connection.
//
// # Replies that wait for the log
//
// A session holds a reply back until the Log is safe up to the position that the reply depends on.
// The driver calls Log.FlushLog once for all sessions of an iteration (group commit), and asks for output
// again when the log has made progress. If nearly all sessions of an event loop write, the loop
// syncs the log itself (sync_linux.go). After an error of the log, the connection is closed.
//
// # Backpressure
//
// The driver does not resume a session while its client leaves too much output unread, and it does
// not read while the session has too much input (InputFull). Replies that wait for the log count as
// unread. For a client that reads slowly, the limit is PauseOutput. But some clients write a whole
// pipeline before they read the first reply. So a client that reads nothing, and whose input is full, gets a larger
// allowance, up to output-limit (backlog.go).
//
// # Closing connections
//
// When a session is Closing, its connection is closed after all earlier requests were answered and
// sent. The socket stays open until the client has closed its side, or for one second, because a
// TCP reset would destroy replies that the client has not read yet (lingerTime). Driver.Stop ends
// all connections in this way. It does not wait for clients that read nothing for StopTimeout.
//
// When the client closes or resets the connection, the session still gets all input that has arrived, and its
// replies are discarded. Only Socket.Close drops that input.
//
// # Locks
//
// An event loop holds no lock while it runs a session. Streams holds streamConn.mu. Socket.Deliver may be called
// with other locks held. Locks are taken in this order:
//
//	streamConn.mu → the session's locks → loop.mu, streamConn.mail
//	Streams.mu → the host's locks
package netloop
