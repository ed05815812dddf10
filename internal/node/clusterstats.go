package node

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// ClusterStats returns the statistics, or nil if the node has no peer address.
func (n *Node) ClusterStats() *stats.Cluster {
	if n.network == nil {
		return nil
	}
	topology, _ := n.Topology()
	s := n.status.stats(topology, n.Ready())
	s.Detached = n.Detached()
	return s
}

// stats returns the statistics. ready reports whether the partitions can be used.
func (c *statusCollector) stats(topology *wire.Topology, ready bool) *stats.Cluster {
	leader, term := c.leaders.Get(0)
	s := &stats.Cluster{
		Clustered:  c.set.Clustered(),
		MetaLeader: nodeName(leader), MetaTerm: term, MetaContact: fromUnixMs(c.member.LastContact()),
		Members: []stats.Member{}, Moves: []stats.Move{},
		Raft: c.loop.Stats(), Peers: c.network.Stats(), Transactions: c.transactions.Stats(),
	}
	s.Partitions.Total = c.set.Slots().Load().Len()
	s.Raft.LogMemoryBytes = c.loop.LogBytes()
	s.Raft.Busy, _ = c.set.Writer.Refused()
	s.Snapshots.Damaged = len(c.lost.DamagedGroups())
	c.sender.AddStats(&s.Snapshots)
	c.receiver.AddStats(&s.Snapshots)
	s.Snapshots.Dropped, s.Snapshots.Replaced = c.lost.Counts()
	s.Reads.ByLevel = map[string]uint64{}
	for _, p := range c.set.Present() {
		p.AddReadStats(&s.Reads)
		if ready {
			p.Locked(func(g *statemachine.Group) { s.Sessions += int64(g.Sessions()) })
		}
	}
	if view := c.meta.View(); view != nil {
		c.addView(s, view, topology)
	}
	return s
}

// addView adds the data of the meta state.
func (c *statusCollector) addView(s *stats.Cluster, view *meta.State, t *wire.Topology) {
	s.Member = view.Member(c.self) != nil && !c.member.Removed()
	s.Epoch = view.Epoch
	s.Replicas = view.Replicas
	s.MovesPaused = view.Paused
	at := make(map[ring.NodeID]int, len(view.Members))
	s.Members = make([]stats.Member, len(view.Members))
	for i := range view.Members {
		m := &view.Members[i]
		at[m.ID] = i
		s.Members[i] = stats.Member{
			ID:        m.ID.String(),
			Self:      m.ID == c.self,
			Addr:      m.Addr,
			PeerAddr:  m.PeerAddr,
			AdminAddr: m.AdminAddr,
			Zone:      m.Zone,
			Version:   m.Version,
			LastHeard: fromUnixMs(c.peers.LastHeardUnix(m.ID)),
		}
		for k := range s.Peers {
			if s.Peers[k].ID == s.Members[i].ID {
				s.Peers[k].LastHeard = s.Members[i].LastHeard
			}
		}
	}
	for _, r := range view.Meta.Actual {
		if i, ok := at[r.Node]; ok {
			s.Members[i].Meta = r.Role.String()
		}
	}
	for p := range view.Placements {
		for _, r := range view.Placements[p].Actual {
			if i, ok := at[r.Node]; ok {
				s.Members[i].Replicas++
			}
		}
		leader := uint16(wire.NoLeader)
		if p < len(t.Partitions) {
			leader = t.Partitions[p].Leader
		}
		if leader == wire.NoLeader {
			s.Partitions.WithoutLeader++
		} else if i := int(leader); i < len(s.Members) { // a single node has only one member
			s.Members[i].Leads++
		}
	}
	for i := range view.Members {
		m := &view.Members[i]
		s.Members[i].State = memberState(m, s.Members[i].Replicas, m.ID == c.self || c.peers.Alive(m.ID, m.Boot))
	}
	addPlacements(s, view)
	for _, m := range meta.Moves(view) {
		move := stats.Move{Partition: m.Partition, From: nodeName(m.From), To: nodeName(m.To), Step: string(m.Step)}
		if m.Step == meta.Copying {
			move.SentBytes, move.TotalBytes = c.sender.ProgressOf(partition.GroupID(m.Partition), m.To)
		}
		s.Moves = append(s.Moves, move)
	}
}

// addPlacements counts partitions with too few replicas on nodes that are up.
func addPlacements(s *stats.Cluster, view *meta.State) {
	up := make(map[ring.NodeID]bool, len(s.Members))
	for i, m := range s.Members {
		up[view.Members[i].ID] = m.State != wire.NodeDown && m.State != wire.NodeRemoved
	}
	wanted := possibleReplicas(view)
	for p := range view.Placements {
		voters, alive := 0, 0
		for _, r := range view.Placements[p].Actual {
			if r.Role != meta.Voter {
				continue
			}
			voters++
			if up[r.Node] {
				alive++
			}
		}
		if alive < wanted {
			s.Partitions.Degraded++
		}
		if 2*alive <= voters {
			s.Partitions.WithoutMajority++
		}
	}
}

// possibleReplicas returns the wanted replicas of a partition, or fewer if too few nodes are active.
func possibleReplicas(view *meta.State) int {
	active := 0
	for i := range view.Members {
		if view.Members[i].State == meta.Active {
			active++
		}
	}
	return min(view.Replicas, max(active, 1))
}

// nodeName returns a node's id as shown to people, or "" for the zero id.
func nodeName(id ring.NodeID) string {
	if id.IsZero() {
		return ""
	}
	return id.String()
}

// fromUnixMs returns the zero time for 0.
func fromUnixMs(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}
