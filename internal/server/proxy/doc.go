// Package proxy is the second request.Backend: it lets the leaders of the partitions execute the
// requests. vega-router has no other backend; a node uses it at its proxy port. Its clients see one
// server with the data of the whole cluster.
//
//	cluster := proxy.New(options) // one for the process; it uses the Go client
//	cluster.Connect()
//	conn := (&proxy.Proxy{Cluster: cluster, ...}).Connect(client, address)
//
// A Request in progress is a value of type forward, with one part for each partition. A worker sends each
// part as one native frame. The leader decodes the same Request from it (request.Request.Unwrap), so its
// engine chooses the same strategy as for its own clients.
//
//	Conn.Execute ──▶ order ──▶ worker: part.Run ──▶ Client.Forward ──▶ leader
//	forward.Resume: joins the replies ◀── Reply.Done ◀──┘
//
// Example: MGET a b c becomes one MGET for each partition (Divide, Join).
//
// # Order
//
// The requests of a RESP connection run in parallel, but those with a common key run one after the other
// (order.go). Equal reads that wait for the same key are sent only once. Writes to one key, and scripts,
// are sent together (joining.go). After a failure, the later ones are not sent (failures.go). Native
// requests have no order.
//
// # Goroutines
//
//	connect  opens the client, then requests the topology once a second (View)
//	worker   one for each part in progress; up to maxIdleWorkers of them wait for further parts
//
// Cluster.Close waits for all of them. A Conn belongs to the goroutine of its connection.
//
// # Invariants
//
//   - At most MaxRequests client requests are in progress. The parts of a divided command count as one.
//   - Clients never get a status that redirects them to another node (NOT_LEADER, WRONG_EPOCH).
//   - The rights of the user are checked here, because the nodes trust this process. A script carries
//     them to the node.
//   - A View never changes.
package proxy
