package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// A server is a deployment that the test programs run against: a single node, a cluster, a router
// in front of a cluster, or an external server given with --addr.
type server struct {
	name         string
	addr         string               // the client port
	redisCluster string               // the Redis Cluster port of the same node
	client       *redis.Client        // connected to addr
	cluster      *clustertest.Cluster // nil for a single node or with --addr
	router       string               // if set, programs connect here instead of addr
}

// These are the servers' names in the results.
const (
	oneNode = "one node"
	cluster = "cluster"
	router  = "router"
)

// replicas is the default number of replicas per partition.
const replicas = 3

func connect(name, addr string) *server {
	return &server{name: name, addr: addr, redisCluster: addr, client: redis.NewClient(&redis.Options{Addr: addr})}
}

// open starts nodes with the server's default settings.
func (o options) open(ctx context.Context, c clustertest.Options) (*clustertest.Cluster, error) {
	c.Server = filepath.Join(o.toolsDir, "vega-server")
	c.ServerDefaults = true
	return clustertest.Open(ctx, c)
}

// withServers calls use with a single node and with the cluster described by the options. If --addr
// is set, it calls use with only that server.
func withServers(ctx context.Context, o options, use func(...*server) error) (err error) {
	if o.addr != "" {
		s := connect(o.addr, o.addr)
		if err := s.checkEmpty(ctx); err != nil {
			return err
		}
		return use(s)
	}
	var all []*clustertest.Cluster
	for _, kind := range []clustertest.Options{
		{Standalone: true}, {Partitions: o.partitions, Nodes: o.nodes},
	} {
		c, openErr := o.open(ctx, kind)
		if openErr != nil {
			return openErr
		}
		defer func() { err = errors.Join(err, c.Close()) }()
		all = append(all, c)
	}
	one := connect(oneNode, all[0].Node(1).Addr)
	one.redisCluster = all[0].Node(1).RedisCluster
	return use(one, connectToCluster(all[1], all[1].Node(1)))
}

// connectToCluster returns a server that reaches the cluster c through the node n.
func connectToCluster(c *clustertest.Cluster, n *clustertest.Node) *server {
	s := connect(cluster, n.Addr)
	s.cluster = c
	s.redisCluster = n.RedisCluster
	return s
}

// checkEmpty returns an error if the server contains data, which the programs would delete.
func (s *server) checkEmpty(ctx context.Context) error {
	keyspace, err := s.client.InfoMap(ctx, "keyspace").Result()
	if err == nil && len(keyspace["Keyspace"]) > 0 {
		err = errors.New("the database is not empty, and the programs would delete its contents")
	}
	if err != nil {
		return fmt.Errorf("server %s: %w", s.addr, err)
	}
	return nil
}

// settle waits until the cluster has settled and returns the leader of the first partition, which
// is also the transaction coordinator.
func (s *server) settle(ctx context.Context) (*clustertest.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := s.cluster.WaitSettled(ctx); err != nil {
		return nil, err
	}
	return s.cluster.Leader(ctx, 0)
}

// killLeader points s at a node other than the leader, and kills the leader in the background as
// soon as the program has written a key. The returned function restarts the leader.
func (s *server) killLeader(ctx context.Context) (restart func() error, err error) {
	leader, err := s.settle(ctx)
	if err != nil {
		return nil, err
	}
	survivor := s.cluster.Others(leader)[0]
	s.addr = survivor.Addr
	s.redisCluster = survivor.RedisCluster
	s.client = redis.NewClient(&redis.Options{Addr: survivor.Addr})
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			if keys, err := s.client.DBSize(ctx).Result(); err == nil && keys > 0 {
				leader.Kill()
				return
			}
			time.Sleep(time.Millisecond)
		}
	}()
	return func() error {
		cancel()
		<-done
		if leader.Running() {
			return nil
		}
		return restartServer(leader)
	}, nil
}

// wait polls ready until it returns nil, for at most a minute.
func wait(ctx context.Context, what string, ready func() error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := clustertest.Poll(ctx, ready); err != nil {
		return fmt.Errorf("%s is not ready: %w", what, err)
	}
	return nil
}

// restartServer restarts a killed server. It uses its own context, so that it still works after the
// caller's context has expired.
func restartServer(p clustertest.Process) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return p.Start(ctx)
}

// saveLogsAndClose saves the nodes' logs in dir and shuts down the cluster.
func saveLogsAndClose(c *clustertest.Cluster, dir string) (err error) {
	for _, n := range c.Nodes() {
		name := fmt.Sprintf("%s/node-%d.log", dir, n.Number)
		err = errors.Join(err, os.WriteFile(name, []byte(n.Log(math.MaxInt)), 0o600))
	}
	return errors.Join(err, c.Close())
}
