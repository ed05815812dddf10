package node

import (
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Tables implements memory.Tables.
func (n *Node) Tables() (tables []*store.Table) {
	for _, p := range n.present() {
		if !p.Stalled() {
			tables = append(tables, p.Table)
		}
	}
	return tables
}

// Replicas implements memory.Group.
func (p *Partition) Replicas() []raftgroup.Replica {
	if p.mode.Load() != modeRaft {
		return nil
	}
	return p.reading.Configuration().Replicas()
}

// OverMemoryLimitIn is memory.Limiter.Refuses for all replicas of p. If p is nil, or another node leads it,
// only this node counts.
//
// A caller that builds a command.Commit must decide with it whether a script or transaction may add
// data. Submit cannot: the entry does not show whether a script has the flag allow-oom.
func (n *Node) OverMemoryLimitIn(p *Partition) bool {
	return n.limit.Refuses() || p != nil && p.mode.Load() == modeRaft && p.reading.Leads() && n.limit.FollowersRefuse(p)
}

// admitToMemory returns an error if a write to standalone partitions must wait for memory or is refused.
// The partitions are locked.
func (n *Node) admitToMemory(parts []Part) error {
	if !parts[0].Partition.admission.NeedsEstimate(parts[0].Entry, len(parts)) {
		return nil
	}
	var sum command.Growth
	for i := range parts {
		p := parts[i].Partition
		p.admission.Estimate(&sum, p.Table, parts[i].Entry)
	}
	return n.limit.Admit(sum)
}

// endReservations calls end with the lock of p.admission, if there are reservations.
func (p *Partition) endReservations(end func()) {
	if !p.admission.HasReservations() {
		return
	}
	p.proposing.Lock()
	defer p.proposing.Unlock()
	end()
}

// HasWatches reports whether p records the changes of some keys for clients.
func (p *Partition) HasWatches() bool { return p.clients.Keeps(statemachine.KeptChanges) }
