package raftgroup

// This file implements group commit. Proposals (writes to be replicated) wait in an inbox, which
// the node's Raft event loop normally empties on every iteration. Under load, they are instead held
// there until the current fsync completes.

// groupCommit decides whether new proposals should wait for the local log's current fsync to
// complete.
//
// Records that are appended during an fsync cannot become durable until the next fsync anyway.
// Proposing them together afterward means that each group sends one message to each follower and
// each follower performs one append, instead of several. With many writers, these messages and
// appends account for most of the cost of a write.
//
// The drawback is that followers receive the proposals slightly later. That extra latency would be
// noticeable with only a few writers, so proposals are not delayed under light load.
type groupCommit struct {
	threshold int // proposals wait only if perSync is at least this
	sinceSync int // proposals since the last fsync completed
	perSync   int // decaying peak of the number of proposals per fsync
}

// perSyncDecay controls how quickly perSync decays. Each fsync removes 1/perSyncDecay of its excess
// over the latest count. For example, after a peak of 80, two fsyncs without proposals lower it to
// 70 and then 61. A brief lull therefore does not turn group commit off, while a single busy fsync
// turns it on.
const perSyncDecay = 8

// shouldDelay reports whether proposals should stay in the inbox. syncing indicates that an fsync
// is in progress. ticked indicates that a tick is due, which releases the proposals so that a slow
// fsync cannot hold them indefinitely.
func (c *groupCommit) shouldDelay(syncing, ticked bool) bool {
	return syncing && !ticked && c.perSync >= c.threshold
}

// proposed records the arrival of n proposals.
func (c *groupCommit) proposed(n int) { c.sinceSync += n }

// synced records that an fsync has completed.
func (c *groupCommit) synced() {
	if c.sinceSync >= c.perSync {
		c.perSync = c.sinceSync
	} else {
		// The division rounds up, so that perSync eventually falls all the way to the latest count.
		c.perSync -= (c.perSync - c.sinceSync + perSyncDecay - 1) / perSyncDecay
	}
	c.sinceSync = 0
}
