// Package server is the front end of vega-server and vega-router. It handles client connections in RESP and
// in the native protocol, with users, limits, timeouts and metrics.
//
//	s := server.New(server.Options{Node: n, Local: local.New(n), Live: settings}) // a node
//	s := server.New(server.Options{Cluster: cluster, Live: settings})             // a router
//	err := s.Start("127.0.0.1:8342")
//
// Requests for data go to one of two backends: the partitions of this process (Node), or other nodes
// (package remote, see Forwarding below).
//
// # Sessions and drivers
//
// A Session is the protocol state of one connection. It does no I/O. A driver of package netloop passes
// received bytes and the results of waiting requests to it, and takes its replies (driver.go).
// If the first byte of a connection is ≥ 0x80, it uses the native protocol, otherwise RESP.
//
// A Session has a part for each of its jobs:
//
//	Session         the connection: input, output, limits (session.go, output.go)
//	respSession     parses and executes RESP commands (resp*.go, handle_*.go)
//	nativeSession   parses and executes native requests (native*.go)
//	forwarding      lets other nodes execute the requests of both protocols (forward*.go)
//	requestQueue    requests that have no reply yet (wait.go)
//	clusterReads    gets permission for reads in a cluster (reads.go)
//	gate            holds replies back until the log is safe (gate.go)
//
// The parts respSession, nativeSession and forwarding embed the Session, because they use its connection. They reach
// each other only by name, as in s.resp.readKeys.
//
//	            bytes ──▶ Input ──▶ parser ──▶ dispatch ──▶ Node
//	driver                                        │           │ (in a cluster)
//	            bytes ◀── gate ◀──── replies ◀────┘           ▼
//	                                   ▲              wait.Done on a
//	                                   └── Complete ◀─ goroutine of the node
//
// # Writes
//
// The session encodes the entry and passes it to Node.Submit.
//
//	single node    the node applies the entry and calls inlineSink, which writes the result into
//	               the output before Submit returns.
//	in a cluster   a wait takes the place of the reply. Later, a goroutine of the node writes the
//	               result into it and calls Done. link.deliver passes the wait to the driver, and
//	               Complete returns it to the session, which sends the reply when it is its turn.
//
// # The gate
//
// On a single node, data changes before the log is safe (Node.Safe: durable with fsync always). So the session
// records which log position its output depends on (Session.depend): for a write its own, for a read that of the
// write that it has seen. The driver calls Node.Settle once for all sessions of its turn. Then it takes the
// output through Session.next, which holds replies back until their position is safe (gate.go). When the log has
// made progress, it wakes the driver. Held replies count as output that the client has not read.
//
// If the node's queue is full (wal.ErrBusy), a RESP client waits until earlier writes are done, and a
// native client gets BUSY (backpressure). If this node does not lead the partition, the client is
// redirected to the leader (respError). If a write is lost, the error says whether it was executed
// (wire.Status).
//
// # Reads
//
// On a single node, a read locks a stripe of the partition's table and copies the value into the reply. In
// a cluster, a read first needs permission from the node: ReadIndex or a lease confirms that the data is as
// new as the consistency level requires. Reads that have to wait for permission wait together. After the
// value was read, the session checks the permission again before it sends the reply (reads.go).
//
// Native clients get new topologies without a request (topology.go). For each batch of input, the session
// checks once whether the node is in a cluster (Session.look). So the cluster features cost a single node almost
// nothing.
//
// # Scripts
//
// A script works on copies of its keys (scriptData). Scripts with common keys run one after the other on the same copies, and together become
// one entry of each partition's log (jobs.go). The entry contains the version of each key that they have used. If another client has changed one,
// no replica executes the entry, and the scripts run again. Commands with keys in several partitions, and some transactions, are executed in the same way.
//
// While a job lists keys, other writes wait (script_hold.go).
//
// A function (FCALL) is such a script, too. Its library comes from the node, which stores the libraries of the whole cluster (functions.go).
//
// # Transactions and messages
//
// Between MULTI and EXEC, commands are checked and queued (transaction.go). EXEC turns each key of each command into an
// operation of its partition's log entry, reads too, and passes all entries to the node together (execution.go). A
// watched key becomes a check in the entry.
//
// Package pubsub finds the subscribers of a message on this node. A message waits for the log like a reply, because it
// can tell of a write (subscriber.go).
//
// # Rights
//
// Permit decides from command.Access and the user's prefixes whether a command may run, for every way in
// (rights.go). Code that acts later, such as the delivery of a message, asks for the user's present rights
// first. Forwarded scripts carry the rights of their user (restricted.go). Commands of administrators are
// logged (audit.go). Messages that a client has not read have a limit in bytes (pushes.go).
//
// # Waiting for keys
//
// A command such as BLPOP first looks at its keys (waiting.go). If they have nothing for it, it gets a place in their queues (package
// keyqueue). The node tells the server of all changes of keys while somebody is interested (store.Observation), and the first request in the
// queue tries again, on its session's goroutine (blocking.go). At the proxy port, the leader executes the command and says when to try again
// (blocking_far.go).
//
// # Forwarding
//
// The sessions of a router have no local data (Session.forwards is set). A request becomes a forward with
// one part per partition. A worker of package remote sends each part, and a wait takes the place of the
// reply.
//
//	forwarding.command, request ──▶ order ──▶ remote.Cluster.Start ──▶ worker
//	emit ◀── answered: joins the parts' replies ◀── Complete ◀── wait.Done ◀──┘
//
// Requests of one RESP connection run in parallel, but requests with a common key run one after the other
// (order.go). Equal reads that wait for the same key are sent only once, and writes together (forward_join.go).
// After a failure, the later ones are not sent (forward_failure.go). Native requests have no order. The
// number of requests in progress depends on the size of their replies (window.go).
//
// # Order
//
// RESP replies are sent in the order of the requests. Writes that wait for the disk or for other nodes are
// kept in a queue, and so are reads that wait for permission. A command of another kind waits until the
// queue is empty, because it must see the effects of all earlier commands and of no later ones. Native
// replies contain the id of their request and are sent when they are ready.
//
// # Goroutines
//
//	drivers          see package netloop
//	reaper           closes connections that exceed a time limit, and frees memory of idle ones
//	pusher           sends new topologies to native clients
//	async work       one for each command that takes long, such as a login, SAVE, KEYS,
//	                 FLUSHALL or ADMIN. At most one per RESP connection, which waits for it
//
// Stop waits for all of them.
//
// # Locks
//
// Only its driver may use a Session, and only one goroutine at a time.
// Other goroutines may read Session.meta. Results from other goroutines are returned through
// link.deliver. The node may hold locks when it calls link.deliver, so that code must not call the node.
// wait.mu is the last lock that is taken, also by the node.
//
// # Backpressure
//
// A few bytes of input can cause much output, and a disk is slower than a network. So a session stops reading
// commands while enough output is ready (crowdedOutput), while enough writes or reads wait, or while a
// command runs in the background; see canResume. The driver does not continue the session while the client
// leaves too much output unread. It also stops reading from the socket while the session has much unread
// input (full).
//
// A single reply is limited by output-limit or the maximum frame size.
//
// # Limits
//
// Everything has a limit: the size of a command, unread input, output per connection and in total, waiting
// writes and reads, connections in total and per address. There are time limits for the handshake, a frame,
// an unread reply, and idle connections. If a connection exceeds a limit, it is closed, and a log line
// names the limit.
//
// All memory of connections and scripts counts against one budget, the setting buffer-limit (buffers.go). A session charges each request
// before it executes it (session_memory.go), and a job each copy and write (script_memory.go). script_stop.go ends scripts that are in the way.
//
// # Invariants
//
//   - No reply is sent before Node.Safe or Done has confirmed that all writes are safe that the reply depends on.
//     After an error of the log, nothing is sent.
//   - RESP replies are the same as if the commands had run one after the other.
//   - A value is sent only if the permission to read it was still valid after the read.
//   - Every accepted request is answered exactly once, or its connection is closed.
//   - A pipelined GET or SET allocates no memory; tests check this.
//
// # Closing connections
//
// When a session ends (QUIT, a protocol error, a limit), it reads no more input. Its connection is closed
// after all earlier requests were answered and sent. A server that stops ends all its sessions in this way.
// At the end of shutdown-timeout it closes all connections.
package server
