package router

import (
	"fmt"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/prakashpandey/vegadb/internal/server/admin"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// Facts is everything that is known about a router at one moment. It is the body of /api/v1/stats and of
// STATS in the native protocol. Counters start with the process. Fields may be added, but never renamed.
type Facts struct {
	State    admin.State     `json:"state"`
	Router   Self            `json:"router"`
	Cluster  *Cluster        `json:"cluster,omitempty"` // nil before the first contact with the cluster
	Server   admin.Server    `json:"server"`
	Forwards proxy.Stats     `json:"forwards"`
	Commands []admin.Command `json:"commands"` // only commands that were called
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
		Server:   admin.ServerOf(&st),
		Forwards: r.cluster.Stats(),
		Commands: admin.CommandsOf(&st),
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
			Commands: func() []admin.Command { return r.Facts().Commands },
			Metrics:  []prometheus.Collector{newCollector(r)},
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
