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
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// A serverGroup is a set of servers that can survive the loss of one: either a VegaDB cluster, or
// Redis with a replica and Sentinel. The failover test starts a group, connects job queues to it,
// and calls killRepeatedly to find out whether jobs are lost.
type serverGroup struct {
	name  string
	nodes []*node

	cluster *clustertest.Cluster // nil for Redis
	daemons []*clustertest.Daemon

	leader        func(context.Context) string // the leader's address, or "" if unknown
	target        func() string                // the address for new client connections
	spared        *node                        // if not nil, this node is never killed
	waitForResync bool                         // wait for the Redis replica to resync between kills

	down atomic.Pointer[node] // nil while all nodes are running
}

// A node is one server in a group.
type node struct {
	clustertest.Process
	addr string
}

// stop kills all servers and leaves their logs in dir.
func (g *serverGroup) stop(dir string) error {
	for _, d := range slices.Backward(g.daemons) {
		d.Kill()
	}
	if g.cluster == nil {
		return nil
	}
	return saveLogsAndClose(g.cluster, dir)
}

// version returns a field of the first node's INFO.
func (g *serverGroup) version(ctx context.Context, field string) (string, error) {
	c := redis.NewClient(&redis.Options{Addr: g.nodes[0].addr})
	defer c.Close()
	info, err := c.InfoMap(ctx, "server").Result()
	return info["Server"][field], err
}

// groups maps each group name to the function that starts it. The function returns a group even on
// error, so that the caller can stop the servers that did start.
var groups = map[string]func(ctx context.Context, o options, dir string) (*serverGroup, error){
	"nodes":      startVegaDB,
	"spared":     startSpared,
	"router":     startRouter,
	"redis":      startRedis,
	"redis-calm": startRedisCalm,
}

// startVegaDB starts the cluster described by the options. Clients connect to any running node.
func startVegaDB(ctx context.Context, o options, dir string) (*serverGroup, error) {
	c, err := o.open(ctx, clustertest.Options{Nodes: o.nodes, Partitions: o.partitions, Dir: dir})
	g := &serverGroup{cluster: c}
	if err != nil {
		return g, err
	}
	for _, n := range c.Nodes() {
		g.nodes = append(g.nodes, &node{n, n.Addr})
	}
	version, err := g.version(ctx, "vegadb_version")
	g.name = "VegaDB " + version + ", all nodes"
	g.leader = func(ctx context.Context) string {
		leader, err := c.Leader(ctx, 0)
		if err != nil {
			return ""
		}
		return leader.Addr
	}
	g.target = func() string { return g.randomLiveNode().addr }
	return g, err
}

// startSpared is like startVegaDB, but clients connect to a single node that is never killed. If
// jobs are lost with startVegaDB but not here, they were in a reply that was in flight when the
// client's connection broke.
func startSpared(ctx context.Context, o options, dir string) (*serverGroup, error) {
	g, err := startVegaDB(ctx, o, dir)
	if err != nil {
		return g, err
	}
	g.spared = g.nodes[len(g.nodes)-1]
	g.name = strings.Replace(g.name, "all nodes", "spared node", 1)
	g.target = func() string { return g.spared.addr }
	return g, nil
}

// startRouter is like startVegaDB, but clients connect through a router that runs alongside them
// and is never killed.
func startRouter(ctx context.Context, o options, dir string) (*serverGroup, error) {
	g, err := startVegaDB(ctx, o, dir)
	if err != nil {
		return g, err
	}
	router, err := newRouter(o, g.cluster, dir)
	if err != nil {
		return g, err
	}
	g.daemons = append(g.daemons, router)
	g.name = strings.Replace(g.name, "all nodes", "router", 1)
	g.target = func() string { return router.Addr }
	return g, router.Start(ctx)
}

// newRouter returns a router for a cluster. The caller must start it.
func newRouter(o options, c *clustertest.Cluster, dir string) (*clustertest.Daemon, error) {
	router, err := clustertest.NewDaemon(dir)
	if err != nil {
		return nil, err
	}
	router.Command = []string{
		filepath.Join(o.toolsDir, "vega-router"), "--addr", router.Addr, "--admin-addr", "", "--cluster",
		strings.Join(c.Addrs()[:min(3, o.nodes)], ","),
	}
	return router, nil
}

// startRedis starts a Redis master, a replica, and a Sentinel that promotes the replica when the
// master has been unresponsive for one second. Clients connect to the master that Sentinel reports.
func startRedis(ctx context.Context, o options, dir string) (*serverGroup, error) {
	g := new(serverGroup)
	// Make Redis sync every write to disk, as VegaDB does by default.
	const synced = "appendonly yes\nappendfsync always\n"
	var sentinel *clustertest.Daemon
	for _, config := range []string{
		synced,
		synced + "replicaof MASTER\n",
		"sentinel monitor queue MASTER 1\nsentinel down-after-milliseconds queue 1000\n" +
			"sentinel failover-timeout queue 3000\n",
	} {
		d, err := clustertest.NewDaemon(dir)
		if err != nil {
			return g, err
		}
		g.daemons = append(g.daemons, d)
		file := filepath.Join(d.Dir, "redis.conf") // a failover rewrites it
		d.Command = []string{o.redis, file}
		if strings.HasPrefix(config, "sentinel") {
			sentinel = d
			d.Command = append(d.Command, "--sentinel")
		} else {
			g.nodes = append(g.nodes, &node{Process: d, addr: d.Addr})
		}
		config = strings.Replace(config, "MASTER", fmt.Sprint("127.0.0.1 ", g.daemons[0].Port), 1)
		text := fmt.Appendf(nil, "bind 127.0.0.1\nport %d\ndir %s\n%s", d.Port, d.Dir, config)
		if err := errors.Join(os.WriteFile(file, text, 0o600), d.Start(ctx)); err != nil {
			return g, err
		}
	}
	sentinelClient := redis.NewSentinelClient(&redis.Options{Addr: sentinel.Addr})
	g.leader = func(ctx context.Context) string {
		addr, err := sentinelClient.GetMasterAddrByName(ctx, "queue").Result()
		if err != nil {
			return ""
		}
		return net.JoinHostPort(addr[0], addr[1])
	}
	g.target = func() string { return g.leader(ctx) }
	version, err := g.version(ctx, "redis_version")
	g.name = "Redis " + version
	return g, err
}

// startRedisCalm is like startRedis, but each kill waits until the replica has resynchronized.
func startRedisCalm(ctx context.Context, o options, dir string) (*serverGroup, error) {
	g, err := startRedis(ctx, o, dir)
	g.name += ", rare failures"
	g.waitForResync = true
	return g, err
}

// checkReplicaOnline returns an error until the Redis master reports a fully synchronized replica.
func (g *serverGroup) checkReplicaOnline(ctx context.Context) error {
	c := redis.NewClient(&redis.Options{Addr: g.leader(ctx)})
	defer c.Close()
	info, err := c.Info(ctx, "replication").Result()
	if err == nil && !strings.Contains(info, "state=online") {
		err = errors.New("the master has no online replica")
	}
	return err
}

// randomLiveNode returns a random node that is not down.
func (g *serverGroup) randomLiveNode() *node {
	for {
		if n := g.nodes[rand.IntN(len(g.nodes))]; n != g.down.Load() {
			return n
		}
	}
}

// A killed node stays down for downTime. After it restarts, all nodes run for upTime before the
// next kill.
const (
	downTime = 3 * time.Second // long enough for a failover
	upTime   = 3 * time.Second
)

// killRepeatedly kills one node at a time with SIGKILL and restarts it, until ctx is done. Two out
// of three kills target the leader. It returns the number of kills and how many of them hit the
// leader. All nodes are running when it returns successfully.
func (g *serverGroup) killRepeatedly(ctx context.Context, log io.Writer) (kills, leaderKills int, err error) {
	for ctx.Err() == nil {
		leader := g.leader(ctx)
		victim := g.randomLiveNode()
		if i := slices.IndexFunc(g.nodes, func(n *node) bool { return n.addr == leader }); i >= 0 && kills%3 < 2 {
			victim = g.nodes[i]
		}
		// The spared node is never killed, even if it is the leader.
		for victim == g.spared {
			victim = g.randomLiveNode()
		}
		if victim.addr == leader {
			leaderKills++
		}
		kills++
		g.down.Store(victim)
		fmt.Fprintf(log, "%s kill %s, leader %s\n", time.Now().UTC().Format(time.StampMilli), victim.addr, leader)
		victim.Kill()
		time.Sleep(downTime)
		if err := restartServer(victim); err != nil {
			return kills, leaderKills, err
		}
		g.down.Store(nil)
		if g.waitForResync {
			ctx := context.WithoutCancel(ctx)
			if err := wait(ctx, g.name, func() error { return g.checkReplicaOnline(ctx) }); err != nil {
				return kills, leaderKills, err
			}
		}
		timeutil.Sleep(ctx, upTime)
	}
	return kills, leaderKills, nil
}
