// Package proxy is the second request.Backend: it lets the leaders of the partitions execute the
// requests. vega-router has no other backend; a node in a cluster uses it for RESP at its client
// port. Its clients see one server with the data of the whole cluster.
//
//	cluster := proxy.New(options) // one for the process; it uses the Go client
//	cluster.Connect()
//	conn := (&proxy.Proxy{Cluster: cluster, ...}).Connect(client, address, engine, own)
//
// A Request in progress is a value of type forward. It has one part, also with keys in several partitions
// (coordinator.go). Only WATCH and native batches have a part for each partition. A part is one native
// frame. The leader decodes the same Request from it (request.Request.Unwrap), so its engine chooses the
// same strategy as for its own clients.
//
//	                       ┌─▶ engine of this node, if it leads (local.go) ─┐
//	ConnBackend.Execute ─▶ order ─┼─▶ Client.Send: one attempt (attempts.go) ──────┼─▶ ConnBackend.post ─▶ ConnBackend.receive
//	                       └─▶ worker, Client.Forward: retries ─────────────┘
//
// A plain read also goes to the engine of a follower (docs/decisions/0091). While no request is pending, it
// needs no forward at all (reads.go).
// Workers take the requests whose first attempt has failed, native requests, and requests without keys.
//
// # Order
//
// Within a partition, the requests of a RESP connection take effect in the order of their arrival. So do
// all requests that may use several partitions, such as scripts and transactions (order.go). Consecutive
// writes, scripts and transactions form a stream: each is sent at once and names its predecessor, and the
// partition or the coordinator keeps their order (stream.go). Any other request waits for the reply to its
// predecessor. After a failure, the later requests get no further attempt (failures.go). Native requests
// have no order.
//
// Consecutive reads and short writes of a partition take one place in the order, and travel as one
// request (bundle.go).
//
// # Goroutines
//
//	connect  opens the client, then requests the topology once a second (View)
//	worker   one for each part that is retried; up to maxIdleWorkers of them wait for further parts
//
// Cluster.Close waits for all of them. A ConnBackend belongs to the goroutine of its connection. Other goroutines
// return their parts with ConnBackend.post.
//
// # Invariants
//
//   - A write that an attempt may have executed keeps its idempotency key (sessions.go).
//   - A request of a stream gets its reply after its predecessor. Its attempts without a predecessor begin
//     only then, and only if the outcome of that one is known.
//   - At most MaxRequests client requests are in progress. The parts of a request count as one.
//   - Clients never get a status that redirects them to another node (NOT_LEADER, WRONG_EPOCH,
//     NEEDS_COORDINATOR).
//   - The rights of the user are checked here, because the nodes trust this process. A script carries
//     them to the node.
//   - A View never changes.
//
// See docs/decisions/0057, 0064, 0090 and 0093 for the alternatives.
package proxy
