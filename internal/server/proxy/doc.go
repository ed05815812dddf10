// Package proxy is the second request.Backend: it lets the leaders of the partitions execute the
// requests. vega-router has no other backend; a node in a cluster uses it for RESP at its client
// port. Its clients see one server with the data of the whole cluster.
//
//	cluster := proxy.New(options) // one for the process; it uses the Go client
//	cluster.Connect()
//	conn := (&proxy.Proxy{Cluster: cluster, ...}).Connect(ctx, client, address, engine, own)
//
// Each request in progress is a forwardedRequest, which consists of partitionRequests. A partitionRequest is
// one native frame to one node. Nearly every request has exactly one, even if its keys are in several
// partitions (coordinator.go). Only WATCH and native batches have one for each partition. The leader decodes
// the original Request from the frame (request.Request.Unwrap), so its engine chooses the same strategy as for
// its own clients.
//
//	                       ┌─▶ engine of this node, if it leads (local.go) ─┐
//	Execute ─▶ order.go ───┼─▶ Client.Send: one attempt (attempts.go) ──────┼─▶ post ─▶ receive
//	                       └─▶ worker, Client.Forward: retries ─────────────┘
//
// The engine of a follower can also answer a plain read (docs/decisions/0091). If the connection has no pending
// request, such a read needs no forwardedRequest at all (reads.go).
//
// The connection's goroutine makes the first attempt without blocking. A worker is a goroutine that may block:
// it takes the requests whose first attempt has failed, native requests, and requests without keys.
//
// # Order
//
// Within a partition, the requests of a RESP connection take effect in the order of their arrival. So do
// all requests that may use several partitions, such as scripts and transactions, and a push follows the earlier
// writes to other partitions (order.go). Consecutive writes, scripts and transactions form a stream: each is sent
// immediately and names its predecessor, and the partition or the coordinator keeps their order (stream.go). Any
// other request waits for the reply to its predecessor. After a failure, the later requests get no further attempt
// (failures.go). A write that would remove a pushed element waits for the client that is blocked on it
// (handover.go). Native requests have no order.
//
// Consecutive reads and short writes of a partition are sent as one request, which is called a bundle
// (bundle.go). If the commands of a pipeline would still wait for each other in turn, their connection becomes
// serial: it sends them all through one queue, as a stream of jobs (serial.go). So the round trips of a pipeline do
// not grow with its length. The exceptions are commands without keys. Those that only read, such as DBSIZE and
// FT.SEARCH, run beside other reads but never beside writes, and the others run alone (order.go). Streams, bundles
// and the serial queue are optimizations, and do not change the replies.
//
// # Backpressure
//
// The replies of a connection have a budget in bytes. A request whose reply does not fit waits until the client has
// read the earlier ones (backpressure.go). That wait affects no other client, and does not count for a timeout.
//
// # Timeouts
//
// request-timeout starts when a request has become the first of its queue. The timeout of an attempt in flight
// starts again whenever the node answers an earlier request on the same connection (client.Options.Timeout). So
// a pipeline may take any time while it makes progress. The attempt of a blocking command lasts for as long as
// its client waits (blocking.go). See docs/decisions/0106. The Raft loop ends an attempt on this node, after the
// same time without progress (raftgroup.Options.RequestTimeout). A request behind a bulk job gets more (bulk.go).
//
// # Goroutines
//
//	connect  opens the client, then requests the topology once a second (View)
//	worker   one for each Task, such as a retry; up to maxIdleWorkers of them wait for further tasks
//
// Cluster.Close waits for all of them. A ConnBackend belongs to the goroutine of its connection. Other
// goroutines hand a partitionRequest back to that goroutine with ConnBackend.post.
//
// # Invariants
//
//   - A write that an attempt may have executed keeps its idempotency key (sessions.go).
//   - A request of a stream gets its reply after its predecessor. Only then may it be sent without naming a
//     predecessor, and only if the predecessor's outcome is known.
//   - At most MaxRequests client requests are in progress. A request counts once, however many partitions it uses.
//     The requests of a connection that waits for its client to read do not count.
//   - Clients never get a status that redirects them to another node (NOT_LEADER, WRONG_EPOCH,
//     NEEDS_COORDINATOR).
//   - The rights of the user are checked here, because the nodes trust this process. A script or an
//     FT.* command carries them to the node. Package auth explains how the users stay current.
//   - A View never changes.
//
// See docs/decisions/0057, 0064, 0090, 0093, 0129 and 0163 for the alternatives.
package proxy
