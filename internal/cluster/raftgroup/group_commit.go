package raftgroup

// Optimisation: under load, proposals stay in the inbox until the running fsync has ended. Without this file,
// each iteration would take all of them.

// groupCommit decides whether new proposals wait until the running sync of the node's own log has ended.
//
// Records that are appended now cannot become durable before the next sync anyway. If the node proposes all
// of them together after the current sync, each group sends one message to each follower, and each follower
// does one append. Otherwise there would be several messages and appends. With many writers this is most of
// the cost of a write. The price is that the followers get the proposals slightly later. A few writers
// would notice this delay, so they do not wait.
type groupCommit struct {
	threshold int // minimum of perSync; fewer proposals never wait
	sinceSync int // proposals since the end of the last sync
	perSync   int // proposals between the ends of two syncs: a peak that decays
}

// perSyncDecay is the part of its excess by which perSync decays with each sync.
const perSyncDecay = 8

// shouldDelay reports whether proposals should wait. syncing means that a sync is running. ticked
// means that the iteration was started by a tick: it releases the proposals even if the sync takes longer.
func (c *groupCommit) shouldDelay(syncing, ticked bool) bool {
	return syncing && !ticked && c.perSync >= c.threshold
}

// proposed adds n proposals.
func (c *groupCommit) proposed(n int) { c.sinceSync += n }

// synced records the end of a sync.
func (c *groupCommit) synced() {
	if c.sinceSync >= c.perSync {
		c.perSync = c.sinceSync
	} else {
		c.perSync -= (c.perSync - c.sinceSync + perSyncDecay - 1) / perSyncDecay
	}
	c.sinceSync = 0
}
