package vegadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// DevCluster is a cluster of several nodes in this process, on loopback. It is for experiments and tests.
// Its nodes are the same as those of vega-server.
type DevCluster struct {
	cfg DevConfig
	dir string // has the nodes' data directories: cfg.Dir, or else a temporary directory

	mu    sync.Mutex
	nodes []*Node // guarded by mu; nil: stopped
	// stopped has each node's last incarnation, if any, whose ports Restart reuses. Guarded by mu.
	stopped map[int]*Node
}

// DevConfig configures a DevCluster.
type DevConfig struct {
	// Node is the configuration of all nodes. The addresses and the data directory are replaced, and the name
	// gets the node's number: by default node1, node2, … If no setting is given, it is that of DefaultConfig.
	Node Config
	// Dir contains the nodes' data directories, node1, node2, …, and is kept. If it is "", the cluster
	// uses a temporary directory, which Close removes.
	Dir string
	// Port is the client port of the first node. Each further node uses a port ten higher. The HTTP
	// port is the client port plus 1, the peer port that plus 2, the Redis Cluster port that plus 3.
	// If Port is 0, the nodes use any free ports.
	Port int
}

// devPortStep is the distance between the ports of two nodes.
const devPortStep = 10

// StartDevCluster starts n nodes and waits until they form a cluster in which every partition has its
// replicas and a leader.
func StartDevCluster(ctx context.Context, n int, cfg DevConfig) (*DevCluster, error) {
	if cfg.Node.Server == (config.Server{}) {
		cfg.Node.Server = config.Default()
	}
	c := &DevCluster{cfg: cfg, dir: cfg.Dir, stopped: map[int]*Node{}}
	var err error
	if c.dir == "" {
		c.dir, err = os.MkdirTemp("", "vegadb-dev-")
	} else {
		err = os.MkdirAll(c.dir, 0o700)
	}
	if err != nil {
		return nil, err
	}
	if c.cfg.Node.ClusterSecretFile == "" && c.cfg.Node.PeerTLSCert == "" {
		c.cfg.Node.ClusterSecretFile = filepath.Join(c.dir, "cluster.secret") // the first node creates it
	}
	for i := 0; i < n && err == nil; i++ {
		_, err = c.Add()
	}
	if err == nil {
		err = c.WaitSettled(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close(context.Background()))
	}
	return c, nil
}

// Add starts one more node, which joins the others.
func (c *DevCluster) Add() (*Node, error) {
	c.mu.Lock()
	c.nodes = append(c.nodes, nil)
	i := len(c.nodes) - 1
	c.mu.Unlock()
	return c.Restart(i)
}

// Restart starts node i again after Stop or Crash, with its data. The node has the same addresses as
// before, unless Port is 0 and another program has taken one of its ports in the meantime.
func (c *DevCluster) Restart(i int) (*Node, error) {
	cfg := c.cfg.Node
	cfg.InMemory = false
	cfg.Name = fmt.Sprint(cmp.Or(cfg.Name, "node"), i+1)
	cfg.DataDir = filepath.Join(c.dir, fmt.Sprintf("node%d", i+1))
	cfg.Addr = c.addr(i, 0)
	if cfg.AdminAddr != "" {
		cfg.AdminAddr = c.addr(i, 1)
	}
	standalone := i == 0 && cfg.PeerAddr == config.PeerNone // no other node can join it
	if !standalone {
		cfg.PeerAddr = c.addr(i, app.PeerPortOffset)
	}
	if cfg.RedisClusterAddr != config.RedisClusterNone {
		cfg.RedisClusterAddr = config.RedisClusterAuto
	}
	if i > 0 {
		cfg.SentinelAddr = "" // only one node can listen there
		cfg.UnixSocket = ""   // that of the first node has all data
	}
	for j, other := range c.Nodes() {
		if other != nil && j != i {
			cfg.Join = other.PeerAddr()
			break
		}
	}
	node, err := Start(c.atLastAddresses(i, cfg))
	if errors.Is(err, syscall.EADDRINUSE) && c.cfg.Port == 0 {
		node, err = Start(cfg)
	}
	if err != nil {
		return nil, fmt.Errorf("node %d: %w", i+1, err)
	}
	c.mu.Lock()
	c.nodes[i] = node
	c.mu.Unlock()
	return node, nil
}

// atLastAddresses returns cfg with the ports that node i had before it stopped.
func (c *DevCluster) atLastAddresses(i int, cfg Config) Config {
	c.mu.Lock()
	last := c.stopped[i]
	c.mu.Unlock()
	if last == nil || c.cfg.Port != 0 {
		return cfg
	}
	cfg.Addr = last.Addr()
	cfg.AdminAddr = last.AdminAddr()
	cfg.PeerAddr = cmp.Or(last.PeerAddr(), cfg.PeerAddr)
	cfg.RedisClusterAddr = cmp.Or(last.RedisClusterAddr(), cfg.RedisClusterAddr)
	return cfg
}

// addr returns the address of a port of node i, which is offset above its client port.
func (c *DevCluster) addr(i, offset int) string {
	if c.cfg.Port == 0 {
		return "127.0.0.1:0"
	}
	return fmt.Sprintf("127.0.0.1:%d", c.cfg.Port+i*devPortStep+offset)
}

// Stop stops node i in an orderly way; Restart starts it again with its data.
func (c *DevCluster) Stop(ctx context.Context, i int) error {
	if node := c.take(i); node != nil {
		return node.Close(ctx)
	}
	return nil
}

// Crash stops node i as if its process had been killed. The node drops all connections without
// replying and does not hand over its partitions, so the other nodes have to elect new leaders.
// Its files remain, as after kill -9 and unlike after a power cut. Restart recovers from them.
func (c *DevCluster) Crash(i int) error {
	if node := c.take(i); node != nil {
		return node.app.Crash()
	}
	return nil
}

// take marks node i as stopped and returns it. It returns nil if the node was not running.
func (c *DevCluster) take(i int) *Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	node := c.nodes[i]
	if node != nil {
		c.nodes[i] = nil
		c.stopped[i] = node
	}
	return node
}

// Nodes returns the nodes in the order in which they were added. A stopped node is nil.
func (c *DevCluster) Nodes() []*Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.nodes)
}

// Addrs returns the client addresses of the running nodes.
func (c *DevCluster) Addrs() []string { return c.addrsOf((*Node).Addr) }

// RedisClusterAddrs is Addrs for clients of Redis Cluster.
func (c *DevCluster) RedisClusterAddrs() []string { return c.addrsOf((*Node).RedisClusterAddr) }

func (c *DevCluster) addrsOf(addr func(*Node) string) (addrs []string) {
	for _, node := range c.Nodes() {
		if node != nil && addr(node) != "" {
			addrs = append(addrs, addr(node))
		}
	}
	return addrs
}

// WaitSettled waits until, according to every node, the cluster plans no further change: the splits that the
// number of nodes causes are done, and every partition has its replicas and the leader that it will keep. A
// partition with keys is split only after 10 seconds of observation.
//
// While a node is stopped, it only waits until every partition has a leader and a majority of its replicas.
func (c *DevCluster) WaitSettled(ctx context.Context) error {
	for {
		err := c.converged(ctx)
		if err == nil {
			return nil
		}
		if !timeutil.Sleep(ctx, 50*time.Millisecond) {
			return fmt.Errorf("the cluster has not converged: %w: %w", err, ctx.Err())
		}
	}
}

func (c *DevCluster) converged(ctx context.Context) error {
	nodes := c.Nodes()
	for _, node := range nodes {
		if node == nil {
			continue
		}
		st := node.app.ClusterStatus(ctx)
		for _, addr := range c.Addrs() {
			addr = cmp.Or(c.cfg.Node.AdvertiseAddr, addr)
			if !slices.ContainsFunc(st.Nodes, func(n wire.NodeStatus) bool { return n.Addr == addr }) {
				return fmt.Errorf("the node at %s does not know the one at %s", node.Addr(), addr)
			}
		}
		if health := status.Judge(st); health.Verdict == status.Unavailable {
			return errors.New(health.Line())
		}
		if err := status.Converged(st); err != nil && !slices.Contains(nodes, nil) {
			return err
		}
	}
	return nil
}

// Close stops all nodes, and removes their data if it was temporary.
func (c *DevCluster) Close(ctx context.Context) error {
	errs := make([]error, len(c.Nodes()))
	var all sync.WaitGroup
	for i := range errs {
		all.Go(func() { errs[i] = c.Stop(ctx, i) })
	}
	all.Wait()
	if c.cfg.Dir == "" {
		errs = append(errs, os.RemoveAll(c.dir))
	}
	return errors.Join(errs...)
}
