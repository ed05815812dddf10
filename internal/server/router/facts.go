package router

import (
	"fmt"
	"net"
	"runtime"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/server/admin"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// Facts is everything that is known about a router at one moment. It is the body of /api/v1/stats and of
// STATS in the native protocol. Counters start with the process. Fields may be added, but never renamed.
type Facts struct {
	State    stats.State     `json:"state"`
	Router   Self            `json:"router"`
	Cluster  *Cluster        `json:"cluster,omitempty"` // nil before the first contact with the cluster
	Server   stats.Server    `json:"server"`
	Forwards proxy.Stats     `json:"forwards"`
	Commands []stats.Command `json:"commands"` // only commands that were called
}

// Self describes the router.
type Self struct {
	Version   string    `json:"version"`
	ID        string    `json:"id"` // new at each start
	Addr      string    `json:"addr"`
	StartedAt time.Time `json:"started_at"`
}

// Cluster describes the cluster as the router knows it.
type Cluster struct {
	ID            string `json:"id"`
	Epoch         uint64 `json:"epoch"`
	Nodes         int    `json:"nodes"`
	NodesDown     int    `json:"nodes_down"`
	Partitions    int    `json:"partitions"`
	WithoutLeader int    `json:"partitions_without_leader"`
	LastError     string `json:"last_error,omitempty"` // why the last attempt to reach it has failed
}

// Facts returns the router's statistics.
func (r *Router) Facts() Facts {
	st := r.server.Stats()
	f := Facts{
		State:    r.State(),
		Router:   Self{Version: r.opts.Version, ID: r.server.ID(), Addr: st.Addr, StartedAt: st.StartedAt},
		Server:   st.Server,
		Forwards: r.cluster.Stats(),
		Commands: st.Commands,
	}
	if v := r.cluster.View(); v != nil {
		f.Cluster = &Cluster{
			ID:            v.ClusterID,
			Epoch:         v.Epoch,
			Nodes:         v.Nodes,
			NodesDown:     v.NodesDown,
			Partitions:    v.Slots.Len(),
			WithoutLeader: v.Leaderless,
		}
		if err := r.cluster.Err(); err != nil {
			f.Cluster.LastError = firstLine(err)
		}
	}
	return f
}

// serveAdmin starts the admin server on ln.
func (r *Router) serveAdmin(ln net.Listener) *admin.HTTP {
	return admin.Serve(ln, admin.Options{
		Program: &admin.Program{
			State: r.State, Stats: func() any { return r.Facts() }, Rows: r.indexRows,
			Commands: func() []stats.Command { return r.Facts().Commands },
			Metrics:  admin.Collector{Prefix: "vegadb_router_", Report: r.report},
		},
		Hosts: r.opts.Settings.Front.AdminNames(), Users: r.users, Limiter: r.server.LoginLimiter(),
		DebugEndpoints: r.opts.Settings.Front.DebugEndpoints, Logger: r.opts.Logger,
	})
}

// indexRows returns the rows of the page for people.
func (r *Router) indexRows() (rows [][2]string) {
	f := r.Facts()
	row := func(name, format string, args ...any) {
		rows = append(rows, [2]string{name, fmt.Sprintf(format, args...)})
	}
	row("program", "vega-router %s", f.Router.Version)
	row("data port", "%s", f.Router.Addr)
	row("up for", "%s", r.opts.Clock().Sub(f.Router.StartedAt).Round(time.Second))
	if c := f.Cluster; c != nil {
		row("cluster", "%s, epoch %d", c.ID, c.Epoch)
		row("nodes", "%d, of them %d down", c.Nodes, c.NodesDown)
		row("partitions", "%d, of them %d without a leader", c.Partitions, c.WithoutLeader)
	}
	open := int64(0)
	for _, n := range f.Server.Connections {
		open += n
	}
	row("connections", "%d", open)
	row("requests under way", "%d", f.Server.InFlight)
	row("requests forwarded", "%d", f.Forwards.Total)
	return rows
}

// report turns Facts into Prometheus metrics.
func (r *Router) report(s admin.Scrape) {
	f := r.Facts()
	s.Gauge("build_info", "Always 1; the labels say which version runs.", 1,
		"version", f.Router.Version, "go_version", runtime.Version())
	s.Gauge("ready", "1 while the cluster answers.", admin.Truth(f.State.Ready))
	var c Cluster
	if f.Cluster != nil {
		c = *f.Cluster
		s.Gauge("cluster_info", "Always 1, once the cluster was reached; the label says which it is.", 1,
			"cluster_id", c.ID)
	}
	s.Counter("connections_accepted_total", "Connections accepted.", float64(f.Server.Accepted))
	s.Counter("received_bytes_total", "Bytes received from clients.", float64(f.Server.ReceivedBytes))
	s.Counter("sent_bytes_total", "Bytes sent to clients.", float64(f.Server.SentBytes))
	s.Gauge("output_bytes", "Replies held in memory.", float64(f.Server.OutputBytes))
	s.Gauge("requests_in_flight", "Requests of clients that wait for the cluster.", float64(f.Server.InFlight))
	s.Counter("auth_failures_total", "Failed logins.", float64(f.Server.AuthFailures))
	s.Counter("forwards_total", "Requests sent to the cluster.", float64(f.Forwards.Total))
	s.Counter("commands_cut_total", "Commands and batches that were cut by partition.", float64(f.Forwards.Cut))
	s.Counter("reads_together_total", "Reads that were answered by an equal one.", float64(f.Forwards.Together))
	s.Gauge("cluster_epoch", "Version of the topology, 0 until the cluster was reached.", float64(c.Epoch))
	s.Gauge("cluster_nodes", "Nodes of the cluster.", float64(c.Nodes))
	s.Gauge("cluster_nodes_down", "Nodes that the others have not heard of for a while.", float64(c.NodesDown))
	s.Gauge("cluster_partitions", "Partitions of the cluster.", float64(c.Partitions))
	s.Gauge("cluster_partitions_without_leader", "Partitions without a known leader.", float64(c.WithoutLeader))
	for protocol, n := range f.Server.Connections {
		s.Gauge("connections", "Open connections of clients by protocol.", float64(n), "protocol", protocol)
	}
	for reason, n := range f.Server.Closed {
		s.Counter("connections_closed_total", "Connections of clients ended, by reason.", float64(n), "reason", reason)
	}
	for status, n := range f.Forwards.Failed {
		s.Counter("forward_failures_total", "Requests to the cluster that ended with a failure, by status.", float64(n),
			"status", status)
	}
	s.Fields(f.Commands)
}
