package node

import (
	"cmp"

	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// Stats returns the node's part of the statistics. It is fast enough to be called every second.
func (n *Node) Stats() stats.Facts {
	f := stats.Facts{
		Node: stats.Node{
			NodeID:     n.nodeID,
			ClusterID:  n.clusterID,
			StartedAt:  n.startedAt,
			Durability: n.DurabilityName(),
			Partitions: n.Slots().Load().Len(),
			Expired:    n.sweeper.expired.Load(),
			ClockJumps: n.sweeper.clockJumps.Load(),
			Evicted:    n.limit.Evictor.Evicted(),
		},
		Memory: stats.Memory{
			UsedBytes: n.memory.Data(), LimitBytes: n.memory.Limit(), RefusedWrites: n.limit.Refused(),
		},
		Log:      stats.Log{Fsync: stats.Histogram{BoundsSeconds: []float64{}}}, // not null in JSON
		Snapshot: n.snapshots.Status(),
		Cluster:  n.ClusterStats(),
	}
	st := &f.Node
	if s := n.standby.Status(n.Now()); s != nil {
		st.StandbyLag = new(float64(max(n.Now()-cmp.Or(s.CompleteMs, n.startedAt.UnixMilli()), 0)) / 1000)
	}
	if !n.Ready() {
		return f // Load is still using the tables and the log
	}
	st.Types = map[string]int64{}
	for _, p := range n.Present() {
		table := p.Table.Stats()
		st.Keys += int64(table.Entries - table.Staging)
		st.Expiring += int64(table.Expiring - table.Staging)
		for _, typ := range n.opts.Commands.Types() {
			st.Types[typ.Name] += int64(table.Kinds[typ.Kind])
		}
		if n.Leads(p) {
			st.Led++
		}
		if n.Holds(p) {
			st.Replicated++
		}
	}
	f.ChangeLog = n.changeLog.Stats()
	st.Unusable = n.unusableNets(f.ChangeLog)
	st.Watched, st.WatchBytes = n.watchStats()
	if n.log != nil {
		f.Log = n.log.Stats()
		if n.network != nil {
			_, noSpace := n.Refused()
			f.Log.RefusedNoSpace += noSpace
		}
	}
	return f
}

// unusableNets returns stats.Node.Unusable.
func (n *Node) unusableNets(history *stats.ChangeLog) map[string]int64 {
	nets := map[string]int64{}
	add := func(net string, unusable bool) {
		nets[net] = 0
		if unusable {
			nets[net] = 1
		}
	}
	if history != nil {
		add("undo", history.WithoutBaseSnapshot > 0)
	}
	if c := n.opts.Cluster; c != nil && c.Archiver != nil {
		if s := c.Archiver.Status(); s != nil {
			add("archive", s.Problem != "")
		}
	}
	if s := n.standby.Status(n.Now()); s != nil {
		add("standby", s.Problem != "")
	}
	return nets
}

// Keys returns the number of entries, including expired ones that are not deleted yet.
func (n *Node) Keys() (keys int64) {
	if !n.Ready() {
		return 0
	}
	for _, p := range n.Present() {
		keys += int64(p.Table.Len())
	}
	return keys
}

// DurabilityName returns the name of the fsync policy.
func (n *Node) DurabilityName() string {
	if n.opts.Dir == "" {
		return "in-memory"
	}
	return n.opts.Durability.String()
}

// watchStats returns the number of watched keys and prefixes in all partitions, and the memory for
// their changes in bytes.
func (n *Node) watchStats() (watches, bytes int) {
	for _, p := range n.Present() {
		p.Locked(func(g *statemachine.Group) {
			w, b := g.WatchStats()
			watches, bytes = watches+w, bytes+b
		})
	}
	return watches, bytes
}
