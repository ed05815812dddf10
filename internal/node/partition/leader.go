package partition

import "cmp"

// This file tells requests where to go: it determines whether this node leads a partition or has a
// replica of it, and builds the error that redirects a client otherwise.

// Leads is like p.Leads, but also notices that a node with a hung disk has been deposed. Its Raft loop
// may be blocked and unable to step down, and requests that wait for a change would never be woken.
func (r *Reader) Leads(p *Partition) bool {
	return p.Leads() && (!r.diskStalled.Load() || r.set.Leaders.NoOther(GroupID(p.Number)))
}

// SetDiskStalled records whether the disk of a cluster member has stopped responding.
func (r *Reader) SetDiskStalled(stalled bool) { r.diskStalled.Store(stalled) }

// HasReplica reports whether this node has a readable replica of p.
func (r *Reader) HasReplica(p *Partition) bool {
	mode := p.Mode()
	return mode == ModeStandalone || (mode == ModeRaft && p.raft.Readable())
}

// Leader returns nil if this node leads p. Otherwise it returns a *NotLeaderError with the leader's
// address or, if the leader is unknown, an error that matches ErrNoLeader.
func (r *Reader) Leader(p *Partition) error {
	if r.Leads(p) {
		return nil
	}
	if p.transferringLeadership() {
		return ErrTransferring
	}
	s := r.set
	leader, _ := s.Leaders.Get(GroupID(p.Number))
	view := s.View()
	// A hint that names this node is stale, because Leads returned false above.
	if leader.IsZero() || leader == s.Leaders.Self() || view == nil {
		return NoLeaderError(p.Number)
	}
	m := view.Member(leader)
	if m == nil {
		return NoLeaderError(p.Number)
	}
	return &NotLeaderError{Partition: p.Number, Leader: leader, Addr: m.Addr, RedisClusterAddr: m.RedisClusterAddr}
}

// RoutingError implements raftgroup.Supervisor. It returns the error for a request that the given
// Raft group could not execute on this node, and never returns nil. Group 0 is the meta group,
// whose requests are not redirected.
func (r *Reader) RoutingError(group uint32) error {
	if group == 0 {
		return ErrNoLeader
	}
	return cmp.Or(r.Leader(r.set.all[group-1]), ErrNoLeader)
}
