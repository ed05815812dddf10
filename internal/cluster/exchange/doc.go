// Package exchange implements request-reply messaging with partition leaders. The transaction
// coordinator uses it to send PREPARE, FINISH and FENCE, and jobs use it to access keys stored on
// other nodes.
//
//	call := x.Start(exchange.Request{Kind: exchange.Fence, Partition: 3, Body: body})
//	reply, err := call.Wait(ctx)
//
// Requests travel over the same node-to-node transport as Raft messages. They therefore never queue
// behind a client request, which could itself be waiting for locks that only a FINISH can release.
// A request addressed to the local node is passed directly to the Handler.
//
// Start sends the request immediately, so requests to the same node arrive in the order in which
// they were started, unless frames are lost. Wait retries a request if no reply arrives or the
// receiver is not the partition's leader. Every request must therefore be idempotent.
//
// # Frames
//
// All numbers are encoded as unsigned varints.
//
//	request   1 | call number | kind | partition | body
//	reply     2 | call number | wire.Status | body or error text
package exchange
