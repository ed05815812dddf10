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

// server is where programs run.
type server struct {
	name         string
	addr         string               // the client port
	redisCluster string               // the Redis Cluster port of the same node
	client       *redis.Client        // at addr
	cluster      *clustertest.Cluster // nil: a single node, or the server of --addr
	router       string               // if set, programs use this router instead of addr
}

// The servers' names in the docs.
const (
	oneNode = "one node"
	cluster = "cluster"
	router  = "router"
)

// replicas is the number of replicas of a partition, by default.
const replicas = 3

func connect(name, addr string) *server {
	return &server{name: name, addr: addr, redisCluster: addr, client: redis.NewClient(&redis.Options{Addr: addr})}
}

// open starts nodes with the server's default settings.
func (o options) open(ctx context.Context, c clustertest.Options) (*clustertest.Cluster, error) {
	c.Server = filepath.Join(o.tools, "vega-server")
	c.ServerDefaults = true
	return clustertest.Open(ctx, c)
}

// withServers calls use with a single node and with the cluster that the options describe, or only with the
// server of --addr.
func withServers(ctx context.Context, o options, use func(...*server) error) (err error) {
	if o.addr != "" {
		s := connect(o.addr, o.addr)
		if err := s.empty(ctx); err != nil {
			return err
		}
		return use(s)
	}
	var all []*clustertest.Cluster
	for _, kind := range []clustertest.Options{
		{Standalone: true}, {Partitions: o.partitions, Nodes: o.nodes},
	} {
		c, failed := o.open(ctx, kind)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, c.Close()) }()
		all = append(all, c)
	}
	one := connect(oneNode, all[0].Node(1).Addr)
	one.redisCluster = all[0].Node(1).RedisCluster
	return use(one, connectToCluster(all[1], all[1].Node(1)))
}

func connectToCluster(c *clustertest.Cluster, n *clustertest.Node) *server {
	s := connect(cluster, n.Addr)
	s.cluster = c
	s.redisCluster = n.RedisCluster
	return s
}

// empty returns an error if the server has data, which the programs would delete.
func (s *server) empty(ctx context.Context) error {
	keyspace, err := s.client.InfoMap(ctx, "keyspace").Result()
	if err == nil && len(keyspace["Keyspace"]) > 0 {
		err = errors.New("it has data, and the programs would delete it")
	}
	if err != nil {
		return fmt.Errorf("server %s: %w", s.addr, err)
	}
	return nil
}

// settle waits until the cluster has settled, and returns the leader of the first partition. That is the
// coordinator, too.
func (s *server) settle(ctx context.Context) (*clustertest.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := s.cluster.WaitSettled(ctx); err != nil {
		return nil, err
	}
	return s.cluster.Leader(ctx, 0)
}

// killLeader makes the programs use another node than the leader, and kills the leader as soon as
// the program has written a key. The returned function starts the leader again.
func (s *server) killLeader(ctx context.Context) (restart func() error, err error) {
	leader, err := s.settle(ctx)
	if err != nil {
		return nil, err
	}
	other := s.cluster.Others(leader)[0]
	s.addr = other.Addr
	s.redisCluster = other.RedisCluster
	s.client = redis.NewClient(&redis.Options{Addr: other.Addr})
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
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
		<-ended
		if leader.Running() {
			return nil
		}
		return startAgain(leader)
	}, nil
}

// wait calls ready until it returns nil, for a minute at most.
func wait(ctx context.Context, what string, ready func() error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := clustertest.Poll(ctx, ready); err != nil {
		return fmt.Errorf("%s is not ready: %w", what, err)
	}
	return nil
}

// startAgain starts a killed server, also when the time of the kills is over.
func startAgain(p clustertest.Process) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return p.Start(ctx)
}

// saveLogsAndClose ends a cluster, and leaves the logs of its nodes in dir.
func saveLogsAndClose(c *clustertest.Cluster, dir string) (err error) {
	for _, n := range c.Nodes() {
		name := fmt.Sprintf("%s/node-%d.log", dir, n.Number)
		err = errors.Join(err, os.WriteFile(name, []byte(n.Log(math.MaxInt)), 0o600))
	}
	return errors.Join(err, c.Close())
}
