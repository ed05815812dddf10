package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// replicated is a group of nodes that survives the loss of one: VegaDB, or Redis with a replica and Sentinel.
type replicated struct {
	name   string
	nodes  []*node
	stop   func()
	leader func(context.Context) string // data address; "": nobody knows
	target func() string                // where clients connect
	spared *node                        // is never killed; nil: none
	whole  func(context.Context) error  // an error: wait before the next node is killed; nil: never wait

	mu   sync.Mutex
	down *node // guarded by mu
}

// groups are the kinds of groups by name.
var groups = map[string]func(ctx context.Context, o options, dir string) (*replicated, error){
	"proxy":      startVegaDB,
	"spared":     startSpared,
	"router":     startRouter,
	"redis":      startRedis,
	"redis-calm": startRedisCalm,
}

// startVegaDB starts the cluster of the options. Clients use the proxy port of any running node.
func startVegaDB(ctx context.Context, o options, dir string) (*replicated, error) {
	servers, stop, err := start(ctx, o, dir)
	g := &replicated{stop: stop}
	if err != nil {
		return g, err
	}
	info, err := servers[1].client.InfoMap(ctx, "server").Result()
	g.name, g.nodes = "VegaDB "+info["Server"]["vegadb_version"]+", proxy ports", servers[1].nodes
	g.leader = func(ctx context.Context) string {
		c := redis.NewClient(&redis.Options{Addr: g.running().data})
		defer c.Close()
		slots, err := c.ClusterSlots(ctx).Result()
		if err != nil || len(slots) == 0 || len(slots[0].Nodes) == 0 {
			return ""
		}
		return slots[0].Nodes[0].Addr
	}
	g.target = func() string { return g.running().proxy }
	return g, err
}

// startSpared is startVegaDB with clients that use the proxy port of one node, which is not killed. A job that
// is lost only at the other proxy ports was therefore in a reply when its connection ended.
func startSpared(ctx context.Context, o options, dir string) (*replicated, error) {
	g, err := startVegaDB(ctx, o, dir)
	if err != nil {
		return g, err
	}
	g.spared = g.nodes[len(g.nodes)-1]
	g.name = strings.Replace(g.name, "proxy ports", "spared node", 1)
	g.target = func() string { return g.spared.proxy }
	return g, nil
}

// startRouter is startVegaDB with clients that use a router, which runs beside them and is not killed.
func startRouter(ctx context.Context, o options, dir string) (*replicated, error) {
	g, err := startVegaDB(ctx, o, dir)
	if err != nil {
		return g, err
	}
	router := &node{program: filepath.Join(o.tools, "vega-router"), dir: filepath.Join(dir, "router")}
	if err := router.address(); err != nil {
		return g, err
	}
	router.args = []string{
		"--addr", router.data, "--admin-addr", "", "--cluster",
		g.nodes[0].data + "," + g.nodes[1].data + "," + g.nodes[2].data,
	}
	stop := g.stop
	g.stop = func() {
		router.kill()
		stop()
	}
	g.name = strings.Replace(g.name, "proxy ports", "router", 1)
	g.target = func() string { return router.data }
	return g, router.start(ctx)
}

// startRedis starts a Redis with a replica, and a Sentinel that makes the replica the master when
// the master does not answer for a second. Clients use the master that Sentinel names.
func startRedis(ctx context.Context, o options, dir string) (*replicated, error) {
	var all []*node
	g := &replicated{stop: func() {
		for _, n := range slices.Backward(all) {
			n.kill()
		}
	}}
	write := func(name, config string) (*node, error) {
		n := &node{program: o.redis, dir: filepath.Join(dir, name)}
		if err := n.address(); err != nil {
			return nil, err
		}
		_, port, _ := net.SplitHostPort(n.data)
		file := filepath.Join(n.dir, "redis.conf")
		n.args = []string{file}
		if err := os.Mkdir(n.dir, 0o700); err != nil {
			return nil, err
		}
		return n, os.WriteFile(file,
			fmt.Appendf(nil, "bind 127.0.0.1\nport %s\ndir %s\n%s", port, n.dir, config), 0o600)
	}
	var master string // its host and port, as Redis writes them
	for i := range 2 {
		config := "appendonly yes\nappendfsync always\n"
		if i > 0 {
			config += "replicaof " + master + "\n"
		}
		n, err := write(fmt.Sprint("redis", i), config)
		if err != nil {
			return g, err
		}
		if i == 0 {
			host, port, _ := net.SplitHostPort(n.data)
			master = host + " " + port
		}
		g.nodes = append(g.nodes, n)
	}
	sentinel, err := write("sentinel", "sentinel monitor queue "+master+
		" 1\nsentinel down-after-milliseconds queue 1000\nsentinel failover-timeout queue 3000\n")
	if err != nil {
		return g, err
	}
	sentinel.args = append(sentinel.args, "--sentinel")
	all = append(slices.Clone(g.nodes), sentinel)
	for _, n := range all {
		if err := n.start(ctx); err != nil {
			return g, err
		}
	}
	watch := redis.NewSentinelClient(&redis.Options{Addr: sentinel.data})
	g.leader = func(ctx context.Context) string {
		addr, err := watch.GetMasterAddrByName(ctx, "queue").Result()
		if err != nil {
			return ""
		}
		return net.JoinHostPort(addr[0], addr[1])
	}
	g.target = func() string { return g.leader(ctx) }
	c := redis.NewClient(&redis.Options{Addr: g.nodes[0].data})
	defer c.Close()
	info, err := c.InfoMap(ctx, "server").Result()
	g.name = "Redis " + info["Server"]["redis_version"]
	return g, err
}

// startRedisCalm is startRedis with the next failure only when the replica has all data again.
func startRedisCalm(ctx context.Context, o options, dir string) (*replicated, error) {
	g, err := startRedis(ctx, o, dir)
	g.name += ", rare failures"
	g.whole = g.hasReplica
	return g, err
}

// hasReplica returns an error until the replica of a Redis has all data.
func (g *replicated) hasReplica(ctx context.Context) error {
	c := redis.NewClient(&redis.Options{Addr: g.leader(ctx)})
	defer c.Close()
	info, err := c.Info(ctx, "replication").Result()
	if err == nil && !strings.Contains(info, "state=online") {
		err = errors.New("the master has no replica")
	}
	return err
}

// running is a random node that is not down.
func (g *replicated) running() *node {
	g.mu.Lock()
	defer g.mu.Unlock()
	for {
		if n := g.nodes[rand.IntN(len(g.nodes))]; n != g.down {
			return n
		}
	}
}

// Times between the kills.
const (
	downTime = 3 * time.Second // long enough for a failover
	upTime   = 3 * time.Second
)

// killAgain kills one node after the other with SIGKILL, mostly the leader, and starts it again,
// until ctx ends. Then all nodes run.
func (g *replicated) killAgain(ctx context.Context, log io.Writer) (kills, leaders int, err error) {
	for ctx.Err() == nil {
		leader := g.leader(ctx)
		victim := g.running()
		if i := slices.IndexFunc(g.nodes, func(n *node) bool { return n.data == leader }); i >= 0 && kills%3 < 2 {
			victim = g.nodes[i]
		}
		for victim == g.spared {
			victim = g.running()
		}
		if victim.data == leader {
			leaders++
		}
		kills++
		g.mu.Lock()
		g.down = victim
		g.mu.Unlock()
		fmt.Fprintf(log, "%s kill %s, leader %s\n", time.Now().UTC().Format(time.StampMilli), victim.data, leader)
		victim.kill()
		time.Sleep(downTime)
		if err := victim.start(context.WithoutCancel(ctx)); err != nil {
			return kills, leaders, err
		}
		g.mu.Lock()
		g.down = nil
		g.mu.Unlock()
		if g.whole != nil {
			calm := context.WithoutCancel(ctx)
			if err := wait(calm, g.name, func() error { return g.whole(calm) }); err != nil {
				return kills, leaders, err
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(upTime):
		}
	}
	return kills, leaders, nil
}
