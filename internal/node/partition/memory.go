package partition

import (
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
)

// Replicas implements memory.Group.
func (p *Partition) Replicas() []raftgroup.Replica {
	if p.Mode() != ModeRaft {
		return nil
	}
	return p.raft.Configuration().Replicas()
}

// OverMemoryLimitIn is memory.Limiter.Refuses for all replicas of p. If p is nil, or another node leads it,
// only this node counts.
//
// A caller that builds a command.Commit must decide with it whether a script or transaction may add
// data. Submit cannot: the entry does not show whether a script has the flag allow-oom.
func (w *Writer) OverMemoryLimitIn(p *Partition) bool {
	leadsGroup := p != nil && p.Mode() == ModeRaft && p.raft.Leads()
	return w.set.Limiter.Refuses() || (leadsGroup && w.set.Limiter.FollowersRefuse(p))
}

// endReservations calls end with the lock of p.admission, if there are reservations.
func (p *Partition) endReservations(end func()) {
	if !p.HasReservations() {
		return
	}
	p.proposing.Lock()
	defer p.proposing.Unlock()
	end()
}

// HasWatches reports whether p records the changes of some keys for clients.
func (p *Partition) HasWatches() bool { return p.Clients.Keeps(statemachine.KeptChanges) }

// UpdateMemory counts the memory that the replica keeps for clients, and ends the reservations of lost proposals.
// The sweeper calls it, because the replica may have been loaded, replaced or removed.
func (p *Partition) UpdateMemory() {
	p.Locked(func(g *statemachine.Group) { p.Clients.Update(g.Kept()) })
	p.endReservations(func() { p.admission.Expire(p.set.Now(), p.Leads()) })
}

// HasReservations reports whether proposals that are not applied yet have reserved memory.
func (p *Partition) HasReservations() bool { return p.admission.HasReservations() }
