// Package native implements the server side of VegaDB's native binary protocol, which is defined in
// package wire. The protocol is used by the Go client, and by nodes and routers when they forward
// requests.
//
// Each server has one Service, which creates a session.FrontEnd for every native connection. A
// connection starts with a handshake (hello.go). After that, each frame carries one request, which
// is dispatched according to its operation (dispatch.go):
//
//	GET, PUT, batches, COMMAND, SCAN, …   passed to the backend as a request.Request (request.go)
//	PING, STATS, TOPOLOGY, PUBLISH        handled in this package
//	ADMIN, SNAPSHOT, BACKUP               run on a goroutine of this node (admin.go, backup.go)
//
// Unlike in RESP, requests are unordered. Each reply carries the ID of its request and is sent as
// soon as it is ready (reply.go). A request fails with BUSY if the log's queue is full, and with
// NOT_LEADER if this node does not lead the partition.
//
// A client can also subscribe to topology changes during the handshake. The server then pushes new
// topologies to it (topology.go).
package native
