package main

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// A server is a node or a router, as its clients and its monitoring see it.
type server struct {
	kind        string // "node" or "router"
	number      int    // starts at 1 for each kind
	addr, admin string
	dataDir     string // empty for a router
	log         func(lines int) string
	redis       *redis.Client // connects only to this server, and does not retry
}

func (s *server) String() string { return fmt.Sprint(s.kind, " ", s.number) }

func (s *server) isRouter() bool { return s.kind == "router" }

// isSpared reports whether the server is never restarted.
func (s *server) isSpared() bool { return s.isRouter() || s.number == sparedNode }

// startServers starts the routers with the given wrapper command, and fills in r.servers. The caller
// must call stop even after an error. It saves the servers' logs and kills the routers.
func (r *run) startServers(ctx context.Context, prefix []string) (stop func(), err error) {
	var daemons []*clustertest.Daemon
	stop = func() {
		for _, s := range r.servers {
			s.redis.Close()
			r.save(fmt.Sprintf("%s-%d.log", s.kind, s.number), s.log(math.MaxInt))
		}
		for _, d := range daemons {
			r.check(d.Close())
		}
	}
	add := func(s *server) {
		s.redis = redis.NewClient(&redis.Options{
			Addr: s.addr, Protocol: 2, ReadTimeout: callTimeout, MaxRetries: -1, PoolSize: 16,
		})
		r.servers = append(r.servers, s)
	}
	for _, n := range r.cluster.Nodes() {
		add(&server{kind: "node", number: n.Number, addr: n.Addr, admin: n.Admin, dataDir: n.DataDir, log: n.Log})
	}
	binary := filepath.Join(filepath.Dir(r.server), "vega-router")
	for i := range routers {
		d, err := clustertest.NewDaemon(r.dir)
		if err != nil {
			return stop, err
		}
		daemons = append(daemons, d)
		admin := fmt.Sprint("127.0.0.1:", d.Port+1)
		d.Command = append(slices.Clone(prefix), binary, "--addr", d.Addr, "--admin-addr", admin,
			"--cluster", strings.Join(r.cluster.Addrs(), ","))
		if err := d.Start(ctx); err != nil {
			return stop, err
		}
		add(&server{kind: "router", number: i + 1, addr: d.Addr, admin: admin, log: d.Log})
	}
	return stop, nil
}

func addrs(servers []*server) (all []string) {
	for _, s := range servers {
		all = append(all, s.addr)
	}
	return all
}
