// Package proxy forwards client requests to the nodes that lead their partitions, so that a client
// sees the whole cluster as a single server. It is one of the two implementations of
// request.Backend, the other being the local engine. vega-router uses it for all requests, and a
// cluster node uses it for RESP connections on its client port.
//
//	cluster := proxy.New(options) // one per process; it wraps the Go client
//	cluster.Connect()
//	conn := (&proxy.Proxy{Cluster: cluster, ...}).Connect(ctx, client, address, engine, own)
//
// Most of the package's complexity comes from one goal. A pipeline must take effect in the order
// that Redis clients rely on, even across failovers, without paying a round trip for every command.
//
// # Terms
//
//   - A queue holds pending requests of one connection that must take effect in order. A connection
//     has one queue per partition, and a cross-partition queue for requests that may use several
//     partitions. A request's scope identifies its queue (order.go).
//   - An attempt is one transmission of a request to a node. A request may take several attempts
//     (attempts.go).
//   - A stream is a run of requests in a queue that are sent without waiting for each other's
//     replies. Each one names its predecessor, so that the receiving node can preserve their order
//     (stream.go).
//   - A bundle is a run of consecutive commands that is sent as a single request (bundle.go).
//   - A job is a request that a node executes on copies of its keys before committing it, as it
//     does a script. A job can contain any mix of commands.
//   - A serial connection sends all of its commands through the cross-partition queue, as jobs
//     (serial.go).
//   - A request gets its turn when the replies to all earlier requests are in the connection's
//     output buffer and the client can accept more output (backpressure.go).
//   - A push is a write that can hand work to another client, such as LPUSH or XADD.
//   - The coordinator is the leader of partition 0, which executes cross-partition writes
//     (coordinator.go).
//
// # Life of a request
//
// Each client connection has a ConnBackend, which represents a request in progress as a
// forwardedRequest. A forwardedRequest consists of partitionRequests, each of which is one native
// protocol frame for one node. Almost every request has exactly one, even if its keys span
// partitions. Only WATCH and native GETBATCH and WRITEBATCH requests have one per partition. The
// leader reconstructs the original request from the frame (see request.Request.Unwrap), and
// executes it in the same way as a request from one of its own clients.
//
//	                       ┌─▶ engine of this node, if it leads (local.go) ─┐
//	Execute ─▶ order.go ───┼─▶ Client.Send: one attempt (attempts.go) ──────┼─▶ post ─▶ receive
//	                       └─▶ worker, Client.Forward: retries ─────────────┘
//
// The connection's goroutine starts the first attempt without blocking. Anything that may block is
// passed to a worker goroutine instead. That includes retries after a failed attempt, native
// requests, and requests without keys.
//
// A node that is a follower for the partition can also serve a plain read from its own engine
// (docs/decisions/0091). If the connection has no pending requests, such a read takes a fast path
// that does not create a forwardedRequest (reads.go).
//
// # Ordering
//
// Native requests are unordered. For a RESP connection, the proxy guarantees the following:
//
//   - Requests for the same partition take effect in the order in which they arrived.
//   - Requests that may use several partitions, such as scripts and transactions, keep their
//     position too.
//   - A push takes effect after the connection's earlier writes of other kinds, even in other
//     partitions (order.go).
//   - A write that would remove a pushed element waits until a client that is blocked on the key
//     has received it (handover.go).
//   - After a transient failure such as a timeout, the requests behind the failed one in its queue
//     are not sent or retried (failures.go).
//
// The basic mechanism is that a request is not sent until its predecessor in the queue has
// completed. Three optimizations keep the number of round trips from growing with the length of the
// pipeline, without changing any reply. Streams let consecutive writes, scripts and transactions be
// in flight together. Bundles combine consecutive reads and short writes. If a mix of commands
// would still have to wait at every step, the connection becomes serial.
//
// Commands without keys do not benefit from these optimizations. Those that only read, such as
// DBSIZE and FT.SEARCH, run concurrently with other reads but never with writes. The others, such
// as FLUSHALL, run alone.
//
// # Backpressure
//
// Each connection has a memory budget for replies, and each request receives a share of it. A
// request whose reply exceeds its share, or is likely to, waits for its turn (backpressure.go).
// This wait does not affect other clients, and it does not count toward any timeout.
//
// # Why requests cannot deadlock
//
// Queues, streams, reply limits and serial connections all make requests wait. They cannot form a
// cycle, because each of them makes a request wait only for earlier requests of the same
// connection. The argument has three steps.
//
// Step 1: every wait points backward. Number a RESP connection's requests in order of arrival,
// which is also the order in which their replies must be sent. A request can be waiting in four
// ways:
//
//   - In a queue, it waits for its predecessor. Queues are in arrival order, so the predecessor is
//     earlier.
//   - In a stream, it has already been sent, but its result is not accepted until its predecessor
//     has completed. The predecessor never waits for it in return. If the predecessor was lost, the
//     node rejects the request instead of holding it, and the proxy resends both in order.
//   - After exceeding its reply limit, it waits for its turn, which requires only that the earlier
//     replies are in the output and that the client is reading them. The turn deliberately does not
//     depend on the reply budget. Finished replies to later requests may be occupying that budget,
//     and they cannot be sent first.
//   - When it has to switch queues, as when a connection becomes serial, it waits for all pending
//     requests. It does so before it enters any queue, and the connection parses no further
//     commands in the meantime, so no other request can be waiting for it.
//
// Step 2: the oldest request always makes progress. It has no earlier request to wait for, so it is
// at the head of its queue, and only two cases remain:
//
//   - It is waiting for the cluster. It will then receive a reply or time out. (A blocking command
//     such as BLPOP waits for as long as its client asked it to.)
//   - It is waiting for its own client to read. The client might in turn be waiting for the server,
//     if it writes its whole pipeline before it reads anything. Package netloop breaks that cycle
//     by buffering more output for such a client, and disconnects it at output-limit. A closed
//     connection does not wait for turns.
//
// Once the oldest request has completed, the next one becomes the oldest, and the same reasoning
// applies to it.
//
// Step 3: shared resources cannot close a cycle, either within a connection or between connections.
//
//   - All clients share the connections to the nodes, but the proxy never stops reading from them,
//     no matter how slow a client is.
//   - A request needs a max-requests slot only to be admitted, and never has to acquire one again.
//     When a request starts waiting for its turn, its connection releases the slots that it holds.
//     Requests that are admitted afterward keep their slots, but no earlier request needs them.
//   - The remaining waits have time limits. Waiting for buffer memory ends at the request's
//     deadline, and waiting for a blocked client ends after request.MaxHandover. If a partition has
//     no space left to store the reply to a write, it discards old stored replies after a few
//     seconds (docs/decisions/0048).
//
// For example, suppose that a client sends this pipeline to a router, and that the list is very
// long:
//
//	1  GET a              partition 1
//	2  LRANGE list 0 -1   partition 2
//	3  LPOP list 10       partition 2
//	4  LPOP list 10       partition 2
//	5  EVAL ...           any partition
//
// Requests 1 and 2 are sent immediately, and 3 and 4 queue up behind 2. Request 5 makes the
// connection serial, so it is not admitted until the other four have completed. The leader then
// rejects 2 for exceeding its reply limit, and 2 starts waiting for its turn. At this point four
// requests are waiting, but the waits form a chain rather than a cycle:
//
//	5 ──serial──▶ 4 ──queue──▶ 3 ──queue──▶ 2 ──turn──▶ 1 ──▶ cluster
//
// The chain unwinds from the right. The reply to 1 arrives and moves to the output. That gives 2
// its turn, so it is sent again without a limit. When 2 completes, 3 and 4 are sent together as a
// stream. When their replies are in the output, nothing is pending any more, and 5 is admitted.
//
// # Timeouts
//
// request-timeout starts when a request reaches the head of its queue. The timeout of an attempt
// that is in flight restarts whenever the node replies to an earlier request on the same connection
// (see nodeclient.Options.Timeout). A pipeline can therefore take arbitrarily long as long as it makes
// progress (docs/decisions/0106). For an attempt that executes on this node, the Raft loop enforces
// the same limit (see raftgroup.Options.RequestTimeout).
//
// There are two exceptions. An attempt of a blocking command lasts as long as its client is willing
// to wait (blocking.go), and a request that is delayed by a bulk job gets extra time (bulk.go).
//
// # Goroutines
//
//	connect  opens the Go client, then refreshes the View once per second
//	worker   runs a Task, such as a retry; up to maxIdleWorkers are kept for reuse
//
// Cluster.Close waits for all of these goroutines. A ConnBackend is confined to its connection's
// goroutine. Other goroutines return a partitionRequest to it by calling ConnBackend.post.
//
// # Invariants
//
//   - If an attempt may have executed a write, all later attempts use the same idempotency key
//     (sessions.go).
//   - A request in a stream completes after its predecessor. It may be sent without naming a
//     predecessor only once that predecessor has completed with a known outcome.
//   - At most MaxRequests client requests are in progress. A request counts once, regardless of how
//     many partitions it uses. A connection's pending requests stop counting when one of them
//     starts waiting for its turn.
//   - Clients never receive a status that redirects them to another node (NOT_LEADER, WRONG_EPOCH
//     or NEEDS_COORDINATOR).
//   - The user's permissions are checked in this process, because the nodes trust it. Scripts and
//     FT.* commands carry the permissions along to the node. Package auth explains how the user
//     list is kept up to date.
//   - A View is immutable.
//
// See docs/decisions/0064, 0168 and 0169 for the design and the rejected alternatives.
package proxy
