// Package coordinator commits a batch of writes in several partitions, or in none. The leader of
// partition 0 is the coordinator of the whole cluster, and its Raft term is its epoch.
//
//	c := coordinator.New(node, exchange)
//	go c.Run(ctx) // and call c.Changed after each change of leaders or partitions
//	err := c.Commit(ctx, &coordinator.Batch{Parts: parts, Timeout: timeout})
//
// The protocol is two-phase commit without a log of the coordinator. Package txn has the messages, and
// docs/transactions.md describes the protocol with its failures.
//
//  1. Commit sends PREPARE to all participants. Each logs it, checks its keys, locks them and votes.
//  2. The batch is committed as soon as all have logged a yes, even if the coordinator never gets the votes.
//  3. Commit sends FINISH, and returns without its answers. A read of a locked key waits for FINISH.
//
// A new coordinator sends FENCE to every partition, which then refuses the older ones. The answers show
// the outcome of each batch that is still pending (recovery.go). A partition with a new leader gets FENCE again,
// because a power cut may have taken a FINISH from it.
//
// # Invariants
//
//   - Only the coordinator that has made a batch aborts it for a missing vote. Such an abort is final when
//     one participant has applied it. Before that, a successor could find a yes in all of them.
//   - A partition gets the batches of an epoch in the order of their ids, and none before its FENCE.
//   - No batch begins before partition 0 has its FENCE. So a cluster in which partition 0 has never seen
//     an epoch has nothing to recover, and its coordinator sends nothing.
//   - A partition has at most two FINISH messages without an answer.
//
// # Goroutines
//
// Run uses the caller's goroutine. Each FENCE and each FINISH has a goroutine that repeats it until its answer
// arrives or the epoch ends. Run waits for all of them. The lock order is Coordinator.mu, then epoch.mu.
package coordinator
