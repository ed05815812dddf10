package node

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
func (n *Node) PeerHasOverdueScript() bool {
	if n.cluster == nil || !n.cluster.peers.AnyHasFlag(scriptOverdue) {
		return false
	}
	peers := &n.cluster.peers
	peers.mu.Lock()
	defer peers.mu.Unlock()
	for node, flags := range peers.flags {
		if flags&scriptOverdue != 0 && !peers.Silent(node) {
			return true
		}
	}
	return false
}
