package app

import (
	"runtime"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/server/adminport"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// RouterFacts holds a router's statistics. It is the response body of /api/v1/stats and of the
// native protocol's STATS operation, and the source of the router's metrics. Package stats
// documents the struct tags.
type RouterFacts struct {
	State  stats.State `json:"state"`
	Router struct {
		Version   string    `json:"version"`
		ID        string    `json:"id"` // regenerated at every startup
		Addr      string    `json:"addr"`
		StartedAt time.Time `json:"started_at"`
	} `json:"router"`
	Cluster  *routerCluster  `json:"cluster,omitempty"` // nil until the cluster is first reached
	Server   stats.Server    `json:"server"`
	Forwards proxy.Stats     `json:"forwards"`
	Commands []stats.Command `json:"commands"` // omits commands that were never called
	Health   *health.Report  `json:"health"`
}

// routerCluster describes the router's view of the cluster.
type routerCluster struct {
	ID            string `json:"id"`
	Epoch         uint64 `json:"epoch" metric:"cluster_epoch" help:"Version of the cluster topology."`
	Nodes         int    `json:"nodes" metric:"cluster_nodes" help:"Number of nodes in the cluster."`
	NodesDown     int    `json:"nodes_down" metric:"cluster_nodes_down" help:"Number of nodes that show no sign of running."`
	Unreachable   int    `json:"nodes_unreachable" metric:"cluster_nodes_unreachable" help:"Number of nodes that are running, but cannot take part in the cluster."`
	Partitions    int    `json:"partitions" metric:"cluster_partitions" help:"Number of partitions in the cluster."`
	WithoutLeader int    `json:"partitions_without_leader" metric:"cluster_partitions_without_leader" help:"Number of partitions with no known leader."`
}

// State reports whether the router is ready to execute requests and, if it is not, why.
func (r *Router) State() stats.State {
	s := stats.State{Stopping: r.server.Connections.Draining()}
	if err := r.proxy.Err(); err != nil {
		firstLine, _, _ := strings.Cut(err.Error(), "\n")
		s.What = "waiting for the cluster: " + strings.TrimSpace(firstLine)
	} else if !r.users.Known() {
		s.What = "waiting for the cluster's users; see the log for details"
	} else if address := r.proxy.UnreachableLeader(); address != "" {
		s.Reason = "this router cannot reach the node at " + address + ", which leads a partition"
	} else if r.proxy.SinceLastProbe() > nodeapi.IsolatedAfter {
		s.Reason = "this router is isolated: it cannot reach any partition leader; see vega-client cluster status"
	}
	s.Ready = s.What == "" && s.Reason == ""
	return s
}

// Facts returns the router's statistics.
func (r *Router) Facts() RouterFacts {
	st := r.server.Stats.Snapshot()
	f := RouterFacts{State: r.State(), Server: st.Server, Forwards: r.proxy.Stats(), Commands: st.Commands}
	f.Health = r.monitor.Report()
	f.Router.Version = version.Build()
	f.Router.ID, _ = r.server.Identity()
	f.Router.Addr = st.Addr
	f.Router.StartedAt = st.StartedAt
	f.Server.CertificateExpiry = r.certificateExpiry()
	// Resident memory varies between runs, and simulations must be deterministic.
	if !r.simulated {
		f.Server.Resident = r.server.Resident(stats.Memory{})
	}
	if v := r.proxy.View(); v != nil {
		f.Cluster = &routerCluster{
			ID: v.ClusterID, Epoch: v.Epoch, Nodes: v.Nodes, NodesDown: v.NodesDown, Unreachable: v.NodesUnreachable,
			Partitions: v.Slots.Len(), WithoutLeader: v.Leaderless,
		}
	}
	return f
}

// report exports the router's statistics as Prometheus metrics.
func (r *Router) report(s adminport.Scrape) {
	f := r.Facts()
	s.Fields(f)
	s.Health(f.Health)
	s.Gauge("build_info", "Always 1. The labels identify the running version.", 1,
		"version", f.Router.Version, "go_version", runtime.Version())
	if f.Cluster != nil {
		s.Gauge("cluster_info", "Always 1. The label identifies the cluster.", 1, "cluster_id", f.Cluster.ID)
	}
}
