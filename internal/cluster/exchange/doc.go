// Package exchange sends requests to the leader of a partition, and brings their answers back. The
// coordinator of transactions uses it for PREPARE, FINISH and FENCE, and jobs for the keys of other nodes.
//
//	call := x.Start(exchange.Request{Kind: exchange.Fence, Partition: 3, Body: body})
//	answer, err := call.Wait(ctx)
//
// Requests travel in the frames between nodes, beside Raft's messages. So they never wait behind a client's
// request, which might itself wait for the locks that a FINISH releases. A request for this node goes straight
// to the Handler.
//
// Start sends immediately, so requests to one node arrive in the order of their starts, unless frames are
// lost. Wait repeats a request that has no answer, or whose receiver does not lead the partition. So
// every request must be idempotent.
//
// # Frames
//
// Numbers are unsigned varints.
//
//	request   1 | number of the call | kind | partition | body
//	answer    2 | number of the call | wire.Status | body, or the text of the error
package exchange
