// Package coordinator atomically commits writes that span several partitions. The unit of commit is
// a TxnBatch, which holds the writes of one or more cross-partition transactions. In this package,
// "batch" always means a TxnBatch.
//
// The leader of partition 0 acts as the coordinator for the whole cluster, and its Raft term is
// called its epoch. The partitions that a batch touches are its participants.
//
//	c := coordinator.New(node, exchange)
//	go c.Run(ctx) // and call c.Changed whenever leaders or partitions change
//	err := c.Commit(ctx, &coordinator.TxnBatch{Parts: parts, Timeout: timeout})
//
// # Protocol
//
// The protocol is two-phase commit, except that the coordinator keeps no log of its own. Package
// txn defines the messages, and docs/design/scripts.md describes the protocol and its failure modes.
//
//  1. Commit sends PREPARE to every participant. Each participant logs the message, validates and
//     locks its keys, and votes.
//  2. The batch is committed as soon as every participant has logged a yes vote, even if the votes
//     never reach the coordinator.
//  3. Commit sends FINISH, which applies the writes and unlocks the keys, and returns without
//     waiting for the replies. A read of a locked key waits for FINISH.
//
// A new coordinator sends FENCE to every partition, after which the partition rejects messages from
// older coordinators. The replies reveal the outcome of every batch that is still pending (see
// recovery.go). FENCE is sent again whenever a partition elects a new leader, because the partition
// may have lost a FINISH in a power failure.
//
// # Invariants
//
//   - Only the coordinator that created a batch may abort it because a vote did not arrive. The
//     abort becomes final once one participant has applied it. Until then, a successor could still
//     find that all participants voted yes.
//   - A partition receives an epoch's batches in ID order, and only after that epoch's FENCE.
//   - No batch begins until partition 0 has been fenced. If partition 0 has never seen an epoch,
//     there is therefore nothing to recover, and the coordinator sends no messages.
//   - At most two FINISH messages are outstanding per partition.
//
// # Goroutines
//
// Run executes on the caller's goroutine. Each FENCE and FINISH is handled by its own goroutine,
// which retries the message until a reply arrives or the epoch ends. Run waits for these goroutines
// before it returns. Coordinator.mu must be acquired before epoch.mu.
package coordinator
