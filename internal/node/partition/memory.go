package partition

import (
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
)

// This file connects a partition to package memory. A partition accounts for two things besides its
// data: reservations, which set memory aside for writes that have been proposed but not yet
// applied, and the memory that it holds for clients, such as stored replies and changes to watched
// keys.

// Replicas implements memory.Group.
func (p *Partition) Replicas() []raftgroup.Replica {
	if p.Mode() != ModeRaft {
		return nil
	}
	return p.raft.Configuration().Replicas()
}

// OverMemoryLimitIn is like memory.Limiter.Full, but considers all replicas of p. If p is
// nil or is led by another node, it considers only this node.
//
// A caller that builds a command.Commit must use this method to decide whether a script or
// transaction may add data. Submit cannot make that decision, because the entry does not show
// whether a script has the allow-oom flag.
func (w *Writer) OverMemoryLimitIn(p *Partition) bool {
	leadsGroup := p != nil && p.Mode() == ModeRaft && p.raft.Leads()
	return w.set.Limiter.Full() || (leadsGroup && w.set.Limiter.FollowerFull(p))
}

// releaseReservations calls release while holding the lock that guards p.admission. It does nothing
// if there are no reservations.
func (p *Partition) releaseReservations(release func()) {
	if !p.HasReservations() {
		return
	}
	p.proposing.Lock()
	defer p.proposing.Unlock()
	release()
}

// HasWatches reports whether p is recording changes to any keys on behalf of clients.
func (p *Partition) HasWatches() bool { return p.Clients.Retains(statemachine.KeptChanges) }

// UpdateMemory recounts the memory that the replica holds for clients, and releases the
// reservations of lost proposals. The sweeper calls it periodically, because the replica may have
// been loaded, replaced or removed without applying an entry.
func (p *Partition) UpdateMemory() {
	p.Locked(func(g *statemachine.Group) { p.Clients.Update(g.Kept()) })
	p.releaseReservations(func() { p.admission.Expire(p.set.Now(), p.Leads()) })
}

// HasReservations reports whether any memory is reserved for proposals that have not been applied
// yet.
func (p *Partition) HasReservations() bool { return p.admission.HasReservations() }
