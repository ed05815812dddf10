package partition

import "cmp"

// Leads is Partition.Leads, for callers whose tests replace the Reader.
func (r *Reader) Leads(p *Partition) bool { return p.Leads() }

// HasReplica reports whether this node has a readable replica of p.
func (r *Reader) HasReplica(p *Partition) bool {
	mode := p.Mode()
	return mode == ModeStandalone || (mode == ModeRaft && p.raft.Readable())
}

// Leader returns nil if this node leads p. Otherwise it returns a *NotLeaderError with the leader's
// address, or ErrNoLeader.
func (r *Reader) Leader(p *Partition) error {
	if p.Leads() {
		return nil
	}
	if p.transferringLeadership() {
		return ErrTransferring
	}
	s := r.set
	leader, _ := s.Leaders.Get(GroupID(p.Number))
	view := s.View()
	if leader.IsZero() || leader == s.Leaders.Self() || view == nil {
		return NoLeaderError(p.Number)
	}
	m := view.Member(leader)
	if m == nil {
		return NoLeaderError(p.Number)
	}
	return &NotLeaderError{Partition: p.Number, Leader: leader, Addr: m.Addr, RedisClusterAddr: m.RedisClusterAddr}
}

// Refusal returns the error for a request that a group on this node could not execute. It implements that method
// of raftgroup.Supervisor.
func (r *Reader) Refusal(group uint32) error {
	if group == 0 {
		return ErrNoLeader
	}
	return cmp.Or(r.Leader(r.set.all[group-1]), ErrNoLeader)
}
