package node

import (
	"cmp"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Stats holds the present state and statistics of a node, for INFO, the admin API and metrics.
type Stats struct {
	NodeID     string           `json:"node_id"`
	ClusterID  string           `json:"cluster_id"`
	StartedAt  time.Time        `json:"started_at"`
	Ready      bool             `json:"ready"`
	Durability string           `json:"durability"` // always, everysec, never, or in-memory
	Partitions int              `json:"partitions"`
	Keys       int64            `json:"keys"`
	Types      map[string]int64 `json:"types"` // keys by type, as the command TYPE names it
	Expiring   int64            `json:"expiring"`
	UsedBytes  int64            `json:"used_bytes"`
	LimitBytes int64            `json:"limit_bytes"` // 0: no limit
	Expired    uint64           `json:"expired"`
	ClockJumps uint64           `json:"clock_jumps"`
	Refused    uint64           `json:"refused_over_memory_limit"`

	// entries that this node has deleted because of the memory limit
	Evicted uint64 `json:"evicted"`

	Watched    int                    `json:"watched"`     // keys and prefixes whose changes are remembered
	WatchBytes int                    `json:"watch_bytes"` // memory for these changes
	Log        wal.Stats              `json:"log"`
	Snapshot   nodeapi.SnapshotStatus `json:"snapshot"`
	Cluster    *ClusterStats          `json:"cluster"` // nil: no peer address
	History    *HistoryStats          `json:"history"` // nil: the node records none, or is not ready
	// StandbyLag is in seconds; nil: the cluster is no standby.
	StandbyLag *float64 `json:"standby_lag_seconds,omitempty"`
}

// Stats returns the statistics. It is fast enough to be called every second.
func (n *Node) Stats() Stats {
	st := Stats{
		NodeID:     n.nodeID,
		ClusterID:  n.clusterID,
		StartedAt:  n.startedAt,
		Ready:      n.Ready(),
		Durability: n.DurabilityName(),
		Partitions: n.slots.Load().Len(),
		UsedBytes:  n.memory.Data(),
		LimitBytes: n.memory.Limit(),
		Expired:    n.sweeper.expired.Load(),
		ClockJumps: n.sweeper.clockJumps.Load(),
		Refused:    n.limit.refused.Load(),
		Evicted:    n.evictor.evicted.Load(),
		Snapshot:   n.SnapshotStatus(),
		Cluster:    n.ClusterStats(),
	}
	if s := n.standby.status(); s != nil {
		st.StandbyLag = new(float64(max(n.Now()-cmp.Or(s.CompleteMs, n.startedAt.UnixMilli()), 0)) / 1000)
	}
	if !st.Ready {
		return st // Load is still using the tables and the log
	}
	st.Types = map[string]int64{}
	for _, p := range n.present() {
		table := p.Table.Stats()
		st.Keys += int64(table.Entries)
		st.Expiring += int64(table.Expiring)
		for _, typ := range n.opts.Commands.Types() {
			st.Types[typ.Name] += int64(table.Kinds[typ.Kind])
		}
	}
	st.History = n.historyStats()
	st.Watched, st.WatchBytes = n.watchStats()
	if n.log != nil {
		st.Log = n.log.Stats()
		if n.cluster != nil {
			st.Log.NoSpaceRefused += n.cluster.noSpace.Load()
		}
	}
	return st
}

// Keys returns the number of entries, including expired ones that are not deleted yet.
func (n *Node) Keys() (keys int64) {
	if !n.Ready() {
		return 0
	}
	for _, p := range n.present() {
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
