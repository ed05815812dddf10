package node

import "github.com/prakashpandey/vegadb/internal/node/peers"

// With the setting busy-reply-threshold, clients notice a slow script by the error BUSY. The clients of a
// proxy cannot know which node runs the script, so the nodes tell each other in their frames of leaders.

// CountOverdueScripts adds delta to the number of this node's scripts that have exceeded the threshold.
func (n *Node) CountOverdueScripts(delta int32) {
	if c := n.cluster; c != nil {
		c.overdueScripts.Add(delta)
		c.loop.Wake() // see broadcastOwnState
	}
}

// PeerHasOverdueScript reports whether another node has reported such a script, and is not silent.
func (n *Node) PeerHasOverdueScript() bool { return n.peers.AnyAliveHasFlag(peers.ScriptOverdue) }

// broadcastOwnState informs the peers when the state of this node's memory or scripts changes. The
// worker calls it in each turn.
func (c *cluster) broadcastOwnState() {
	c.loop.Host().SetTotalKeepBytes(c.limit.LogBytes(c.worker.n.opts.keepTotal()))
	flags := c.limit.Flags()
	if c.overdueScripts.Load() > 0 {
		flags |= peers.ScriptOverdue
	}
	const mask = peers.OverMemory | peers.Strained | peers.MemoryStep | peers.RepliesFull | peers.ScriptOverdue
	if c.gossip.SetFlags(mask, flags) {
		c.limit.Evictor.Wake()
	}
}
