// Package native is the front end for VegaDB's own protocol (package wire). The Go client uses it, and so
// do nodes and routers that forward requests.
//
// A Service exists once for each server, and makes a session.FrontEnd for each connection. After the hello
// (hello.go), each frame is one request (dispatch.go):
//
//	GET, PUT, batches, COMMAND, SCAN, …   become a request.Request for the backend (request.go)
//	PING, STATS, TOPOLOGY, PUBLISH        are answered here
//	ADMIN, SNAPSHOT, BACKUP               are about one node, and take a goroutine (admin.go, backup.go)
//
// Requests have no order. A reply has the id of its request, and is sent when it is ready (reply.go). If
// the log's queue is full, the reply is BUSY. If the node does not lead the partition, it is NOT_LEADER.
//
// Clients that ask for it get each new topology without a request (topology.go).
package native
