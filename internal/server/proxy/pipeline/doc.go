// Package pipeline decides how the requests of one client connection are forwarded: in which order,
// which of them travel together, when they are retried, and when they wait for memory.
//
// The goal is that a pipeline takes effect in the order that Redis clients rely on, even across
// failovers, without paying a round trip for every command.
//
// A [Pipeline] does no I/O, and has no clock or goroutine. Its driver, package proxy, reports an
// event by calling a method, and then carries out the resulting actions:
//
//	p.Arrive(now, arrival)  // or Delegate, EndInput, Receive, Resume, Tick, StopWaiting
//	for action, ok := p.Next(); ok; action, ok = p.Next() {
//		...  // send action.Call, deliver its result, and so on
//	}
//	timer.Reset(p.Deadline())
//
// The traces in testdata show the actions that common situations produce. They are the best place to
// start reading.
//
// # Guarantees
//
// For the requests of a RESP client, a Pipeline guarantees the following:
//
//  1. Requests for the same partition take effect in the order in which they arrived.
//  2. Requests that may use several partitions, such as scripts and transactions, keep their
//     position among all of the connection's writes.
//  3. A push, such as LPUSH, takes effect after the connection's earlier writes of other kinds, even
//     in other partitions.
//  4. A write that would remove a pushed element waits until a client that is blocked on the key has
//     received it.
//  5. A write that returns data, such as LPOP, takes effect before all later requests, even in other
//     partitions, however often it is rejected for the size of its reply.
//
// In addition, a write is executed at most once, however often it is retried, and a failure leaves
// no gap: the requests behind a failed one in its queue are not sent (failures.go). The requests of
// a native client are unordered, so only the rules for backpressure apply to them.
//
// # Memory for replies
//
// A proxy learns the size of a reply only when it arrives, and must neither exceed its memory nor
// drop the reply to a write. These rules achieve both (memory.go):
//
//   - A call that only reads may be repeated, so the driver discards a reply that does not fit.
//   - Any other call carries a lease, the size of the largest reply that the proxy can hold. The
//     node rejects the call before it has any effect if the reply would be larger. The node knows
//     the size for a job. For a direct write it has an estimate, and the driver keeps a reply that
//     exceeds it. Until such an overdraft is repaid, every call with a lease waits.
//   - A first attempt reserves nothing. Its lease is a small share of the free memory, and at least
//     16 KiB, so a small reply needs neither a lock nor another round trip.
//   - After either kind of rejection, the call waits for its turn, and then reserves the reported
//     size in the server's queue for memory. It holds nothing while it waits. A call whose reply
//     never fits fails after maxShortages attempts.
//   - The call stays at the head of its queue, and the rest of its stream fails for lack of a
//     predecessor. The connection admits no further request. If the call is a write, no later one has
//     gone to another queue (guarantee 5). A read is not ordered with respect to other partitions.
//   - A rejection describes one attempt. A write that is in doubt keeps its idempotency key, and the
//     node returns a stored reply whatever the lease. Such a write repeats its attempt every second
//     while it waits, and a wait that fails leaves its outcome unknown.
//
// # Terms
//
//   - A call is a request, or a bundle of them, on its way to a node (call.go).
//   - An attempt is one transmission of a call. A call may take several (attempts.go, retry.go).
//   - A call is settled once a node has executed it, and any retry would receive the same reply. A
//     write is in doubt if it is not settled but some attempt may have been executed.
//   - A command is short if its cost and its reply are known to be small, as with SET, and long
//     otherwise, as with LRANGE. A program is a script or a transaction (classify.go).
//   - A queue holds calls that must take effect in order. A connection has one queue per partition,
//     and a shared queue for calls that may use several partitions (order.go).
//   - A stream is a run of calls in a queue that are in flight together. Each names its predecessor,
//     so that the receiving node can preserve their order (stream.go).
//   - A bundle is a call that holds several consecutive requests, its members (bundle.go).
//   - A job is a call that a node executes on copies of its keys before committing it, as it does a
//     script. A job can contain any mix of commands. The cheaper alternative is a direct write, which
//     the node appends to its log as it is.
//   - A serial connection sends its commands as jobs, so that reads and writes need not wait for each
//     other (serial.go).
//   - A call gets its turn when the replies to all earlier requests are in the connection's output
//     buffer and the client can accept more output (backpressure.go).
//   - A push is a write that can hand work to another client. The delivery of the pushed element to a
//     blocked client is a handover (handover.go).
//   - The coordinator is the leader of partition 0, which executes cross-partition writes
//     (coordinator.go).
//   - A bulk job is a script or transaction that processes a large amount of data.
//
// The basic mechanism is that a call is not sent until its predecessor in the queue has finished.
// Streams, bundles and serial connections keep the number of round trips from growing with the
// length of the pipeline, without changing any reply.
//
// Commands without keys use none of these. Those that only read, such as DBSIZE and
// FT.SEARCH, run concurrently with other reads but never with writes. The others, such as FLUSHALL,
// run alone.
//
// # Why calls cannot deadlock
//
// Queues, streams, reply limits and serial connections all make calls wait. They cannot form a
// cycle, because each of them makes a call wait only for earlier calls of the same connection. The
// argument has three steps.
//
// Step 1: every wait points backward. Number a RESP connection's requests in order of arrival,
// which is also the order in which their replies must be sent. A request can be waiting in four
// ways:
//
//   - In a queue, it waits for its predecessor. Queues are in arrival order, so the predecessor is
//     earlier.
//   - In a stream, it has already been sent, but its result is not accepted until its predecessor
//     has finished. The predecessor never waits for it in return. If the predecessor was lost, the
//     node rejects the call instead of holding it, and both are resent in order.
//   - After exceeding its reply limit, it waits for its turn, which requires only that the earlier
//     replies are in the output and that the client is reading them. The turn deliberately does not
//     depend on the reply budget. Finished replies to later requests may be occupying that budget,
//     and they cannot be sent first.
//   - When it has to switch queues, as a script does after a SET, it waits for all pending requests.
//     It does so before it enters any queue, and the connection parses no further commands in the
//     meantime, so no other request can be waiting for it.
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
// Once the oldest request has finished, the next one becomes the oldest, and the same reasoning
// applies to it.
//
// Step 3: shared resources cannot close a cycle, either within a connection or between connections.
//
//   - All clients share the connections to the nodes, but the proxy never stops reading from them,
//     no matter how slow a client is.
//   - A request needs a max-requests slot only to be admitted, and never has to acquire one again.
//     When a call starts waiting for its turn, its connection releases the slots that it holds.
//   - The remaining waits have time limits. Waiting for memory ends after budget.MaxWait, and
//     waiting for a blocked client after request.MaxHandover. If a partition has no space left to
//     store the reply to a write, it discards old stored replies after a few seconds
//     (docs/design/replication.md).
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
// Requests 1 and 2 are sent immediately, and 3 and 4 queue up behind 2. Request 5 needs the shared
// queue, so it is not admitted until the other four have finished. The leader then rejects 2 for
// exceeding its reply limit, and 2 starts waiting for its turn. At this point four requests are
// waiting, but the waits form a chain rather than a cycle:
//
//	5 ──switch──▶ 4 ──queue──▶ 3 ──queue──▶ 2 ──turn──▶ 1 ──▶ cluster
//
// The chain unwinds from the right. The reply to 1 arrives and moves to the output. That gives 2
// its turn, so it is sent again without a limit. When 2 finishes, 3 and 4 are sent together as a
// stream. When their replies are in the output, nothing is pending any more, and 5 is admitted.
//
// # Invariants
//
//   - If an attempt may have executed a write, all later attempts use the same idempotency key and
//     the same form.
//   - A call in a stream finishes after its predecessor. It may be sent without naming a predecessor
//     only once that predecessor has finished with a known outcome.
//   - A call has at most one action outstanding, and every call ends with Deliver or Discard.
//   - Clients never receive a status that redirects them to another node.
//   - Only the head of a queue waits for memory. The reply to a write is never discarded.
//   - No decision depends on the text of a reply.
//
// See docs/design/memory.md and routing.md for the design and the rejected alternatives.
package pipeline
