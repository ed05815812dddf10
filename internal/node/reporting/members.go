package reporting

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// SeesAsDown implements nodeapi.Admin. It reports whether this node considers the given node to be
// down. It returns false unless this node is in contact with a majority of the members, because
// otherwise this node may be the one that is isolated.
func (c *Collector) SeesAsDown(nodeID string) bool {
	k := c.Cluster
	if k == nil || k.Meta.View() == nil {
		return false
	}
	members, reachable := 0, 0
	for _, m := range k.Meta.View().Members {
		if m.State == meta.Removed {
			continue
		}
		members++
		if m.ID == k.Network.Self() || k.Peers.Alive(m.ID, m.Boot) {
			if m.ID.String() == nodeID {
				return false
			}
			reachable++
		}
	}
	// The node was not among the reachable members. That counts only if they form a majority.
	return 2*reachable > members
}

// MemberNames returns this node's name, and a map from node ID to name for the other members. Both
// results are empty if the node has no cluster state.
func (c *Collector) MemberNames() (self string, others map[string]string) {
	if c.Cluster == nil || c.Cluster.Meta.View() == nil {
		return "", nil
	}
	view := c.Cluster.Meta.View()
	others = map[string]string{}
	for _, m := range view.Members {
		if m.ID == c.Cluster.Leaders.Self() {
			self = view.NameOf(&m)
		} else if m.State != meta.Removed {
			others[m.ID.String()] = view.NameOf(&m)
		}
	}
	return self, others
}

// addMembers adds the cluster's members to the statistics s, using only this node's knowledge:
// o.view is the cluster's replicated metadata, and o.peers records when each peer was last heard
// from. The leaders are taken from t, the topology that this node reports to its clients.
//
// It also counts the unhealthy partitions. With three replicas, for example, a partition with two
// live voters is degraded, and a partition with one is both degraded and without a majority.
func (o observer) addMembers(s *stats.Cluster, t *wire.Topology) {
	assigned := assignmentsOf(o.view)
	up := map[ring.NodeID]bool{}
	for _, m := range o.view.Members {
		self := m.ID == o.leaders.Self()
		member := stats.Member{
			ID:        m.ID.String(),
			Name:      o.view.NameOf(&m),
			Self:      self,
			Addr:      m.Addr,
			PeerAddr:  m.PeerAddr,
			AdminAddr: m.AdminAddr,
			Zone:      m.Zone,
			Version:   m.Version,
			LastHeard: fromUnixMs(o.peers.LastHeardUnix(m.ID)),
			Meta:      assigned.metaRoles[m.ID],
			Replicas:  assigned.replicas[m.ID],
			State:     memberState(&m, assigned.replicas[m.ID], self || o.peers.Alive(m.ID, m.Boot)),
		}
		up[m.ID] = member.State != wire.NodeDown && member.State != wire.NodeRemoved
		for k := range s.Peers {
			if s.Peers[k].ID != member.ID {
				continue
			}
			s.Peers[k].LastHeard = member.LastHeard
			if member.State == wire.NodeDown && s.Peers[k].Refused {
				member.State = wire.NodeUnqueryable
			}
		}
		if member.State == wire.NodeDown && (self || !o.peers.Silent(m.ID)) {
			member.State = wire.NodeReturning
		}
		s.Members = append(s.Members, member)
	}
	// A partition cannot have more voters than the cluster has active members.
	wantVoters := min(o.view.Replicas, max(o.view.ActiveMembers(), 1))
	leads := map[string]int{} // by node ID
	for p, pl := range o.view.Placements {
		if p >= len(t.Partitions) || t.Partitions[p].Leader == wire.NoLeader {
			s.Partitions.WithoutLeader++
		} else {
			leads[t.Nodes[t.Partitions[p].Leader].ID]++
		}
		// Count the partitions in which verification found a replica whose data differs from the
		// others.
		if len(pl.Suspects()) > 0 {
			s.Partitions.Differing++
		}
		voters := pl.Voters()
		alive := 0
		for _, node := range voters {
			if up[node] {
				alive++
			}
		}
		if alive < wantVoters {
			s.Partitions.Degraded++
		}
		if 2*alive <= len(voters) {
			s.Partitions.WithoutMajority++
		}
	}
	for i := range s.Members {
		s.Members[i].Leads = leads[s.Members[i].ID]
	}
}

// fromUnixMs converts Unix milliseconds to a UTC time. It maps 0 to the zero Time.
func fromUnixMs(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}
