package local

import (
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func (a admin) Stats() nodeapi.Stats {
	st := a.node.Stats()
	out := nodeapi.Stats{
		Ready: st.Ready, Durability: st.Durability, Keys: st.Keys,
		UsedBytes: st.UsedBytes, LimitBytes: st.LimitBytes,
		Expired: st.Expired, Evicted: st.Evicted, Refused: st.Refused,
		Log: nodeapi.LogStats{
			Segments: st.Log.Segments, DiskBytes: st.Log.DiskBytes, RecordBytes: st.Log.RecordBytes,
			Fsyncs: st.Log.Fsyncs, NoSpace: st.Log.NoSpace,
		},
		Snapshot: st.Snapshot,
		Cluster:  clusterStats(st.Cluster),
	}
	for _, p := range a.node.Partitions()[:st.Partitions] {
		if a.node.Leads(p) {
			out.Led++
		}
		if a.node.Holds(p) {
			out.Replicated++
		}
	}
	return out
}

func (s snapshots) Unsaved() (entries uint64) {
	if !s.node.Ready() {
		return 0
	}
	for _, p := range s.node.Partitions()[:s.node.Slots().Load().Len()] {
		if s.node.Holds(p) {
			entries += p.SinceSnapshot()
		}
	}
	return entries
}

func clusterStats(c *node.ClusterStats) *nodeapi.ClusterStats {
	if c == nil {
		return nil
	}
	out := &nodeapi.ClusterStats{
		Clustered: c.Clustered, Detached: c.Detached, MetaLeader: c.MetaLeader,
		Replicas: c.Replicas, Sessions: c.Sessions,
		Leaderless: c.Leaderless, Degraded: c.Degraded, Endangered: c.Endangered, Moving: len(c.Moves),
		GroupsLed: c.Worker.Leaders, GroupsFollowed: c.Worker.Followers + c.Worker.Learners,
		GroupsLeaderless: c.Worker.Leaderless, ApplyLag: c.Worker.ApplyLag, Laggards: c.Worker.Laggards,
		LogMemoryBytes: c.HeldBytes,
	}
	for i := range c.Transport.Peers {
		if c.Transport.Peers[i].Connected {
			out.PeersConnected++
		}
	}
	for i := range c.Members {
		if c.Members[i].State == wire.NodeDown {
			out.NodesDown++
		}
	}
	return out
}
