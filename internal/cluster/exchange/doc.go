// Package exchange implements request-reply messaging with partition leaders. It has two users.
//
// The transaction coordinator uses it for two-phase commit. PREPARE asks a partition to lock keys
// and vote, and FINISH delivers the outcome. If a coordinator fails, its successor sends FENCE to
// collect the votes again, so that it can finish the interrupted transactions.
//
// Jobs use it to access keys stored on other nodes. Package optimistic explains jobs.
//
// A caller starts a request and then waits for the reply:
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
// StartAll sends the requests for several partitions, with one frame for each node that leads any
// of them. Such a frame is called a bundle. The node returns its replies in a bundle too, except
// for those that are much slower than the rest.
//
// # Frames
//
// All numbers are encoded as unsigned varints.
//
//	request   1 | call number | kind | partition | body
//	reply     2 | call number | wire.Status | body or error text
//	bundle    3 | (length | request or reply)…
package exchange
