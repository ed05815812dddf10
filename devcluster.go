package vegadb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/syserr"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A DevCluster is a cluster whose nodes all run in the current process and listen on the loopback
// interface. It is intended for experiments and tests. The nodes run the same code as vega-server.
//
// Methods that operate on a single node identify it by its index in [DevCluster.Nodes], starting at 0.
// They panic if the index is out of range.
type DevCluster struct {
	cfg DevConfig
	// dir is the parent of the nodes' data directories. It is cfg.Dir, or a temporary directory if
	// that is empty.
	dir string

	mu    sync.Mutex
	nodes []*Node // guarded by mu; the entry for a stopped node is nil
	// stopped maps a node's index to the instance that was stopped most recently, so that Restart
	// can reuse its ports. Guarded by mu.
	stopped map[int]*Node
}

// DevConfig configures a [DevCluster]. The zero value runs nodes with the default settings on free
// ports, and stores their data in a temporary directory.
type DevConfig struct {
	// Node is the configuration template for every node. The cluster overrides the addresses and
	// the data directory, and appends the node's number to the name, which gives node1, node2 and
	// so on by default. If Node.Settings is the zero value, the settings from DefaultConfig are used.
	Node Config
	// Dir is the directory in which the nodes' data directories (node1, node2 and so on) are
	// created. Close leaves it in place. If Dir is empty, the cluster uses a temporary directory,
	// which Close removes.
	Dir string
	// Port is the client port of the first node. The client port of each subsequent node is 10
	// higher. A node's HTTP, peer and Redis Cluster ports are its client port plus 1, 2 and 3,
	// respectively. If Port is zero, free ports are chosen automatically.
	Port int
}

// devPortStep is the difference between the client ports of consecutive nodes.
const devPortStep = 10

// StartDevCluster starts a cluster of n nodes and waits until it has settled, meaning that every
// partition has all of its replicas and a leader (see [DevCluster.WaitSettled]).
//
// If a node fails to start, or if ctx is done before the cluster settles, StartDevCluster stops the
// nodes that it has started and returns an error. Otherwise, the caller should call
// [DevCluster.Close] when finished.
func StartDevCluster(ctx context.Context, n int, cfg DevConfig) (*DevCluster, error) {
	if cfg.Node.Settings == (Settings{}) {
		cfg.Node.Settings = config.Default()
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
		c.cfg.Node.ClusterSecretFile = filepath.Join(c.dir, "cluster.secret") // created by the first node
	}
	for i := 0; i < n && err == nil; i++ {
		if ctx.Err() != nil {
			err = fmt.Errorf("node %d was not started: %w", i+1, ctx.Err())
			break
		}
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

// Add starts a new node and joins it to the cluster. It does not wait for replicas to move to the
// new node; use [DevCluster.WaitSettled] for that.
func (c *DevCluster) Add() (*Node, error) {
	c.mu.Lock()
	c.nodes = append(c.nodes, nil)
	i := len(c.nodes) - 1
	c.mu.Unlock()
	return c.Restart(i)
}

// Restart starts node i again with its existing data after [DevCluster.Stop] or [DevCluster.Crash].
// The node listens on the same addresses as before, unless [DevConfig.Port] is zero and another
// process has since taken one of its ports.
func (c *DevCluster) Restart(i int) (*Node, error) {
	cfg := c.cfg.Node
	cfg.InMemory = false
	cfg.Name = fmt.Sprint(cmp.Or(cfg.Name, "node"), i+1)
	if cfg.Logger != nil { // the nodes share one log
		cfg.Logger = cfg.Logger.With("server", cfg.Name)
	}
	cfg.DataDir = filepath.Join(c.dir, fmt.Sprintf("node%d", i+1))
	cfg.Addr = c.addr(i, 0)
	if cfg.AdminAddr != "" {
		cfg.AdminAddr = c.addr(i, 1)
	}
	standalone := i == 0 && cfg.PeerAddr == config.PeerNone // no peer port, so no other node can join
	if !standalone {
		cfg.PeerAddr = c.addr(i, app.PeerPortOffset)
	}
	if cfg.RedisClusterAddr != config.RedisClusterNone {
		cfg.RedisClusterAddr = config.RedisClusterAuto
	}
	if host, _, err := net.SplitHostPort(cfg.TLSAddr); err == nil && i > 0 {
		cfg.TLSAddr = net.JoinHostPort(host, "0") // only the first node can use the configured port
	}
	if i > 0 {
		cfg.SentinelAddr = "" // only the first node can listen on this address
		cfg.UnixSocket = ""   // the first node's socket serves all the data
	}
	// Join the cluster through any other running node.
	for j, other := range c.Nodes() {
		if other != nil && j != i {
			cfg.Join = other.PeerAddr()
			break
		}
	}
	// Try the node's previous ports first, and fall back to free ports if one of them is in use.
	node, err := Start(c.withLastAddresses(i, cfg))
	if syserr.Is(err, syserr.AddressInUse) && c.cfg.Port == 0 {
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

// withLastAddresses returns cfg with the addresses that node i was using when it was last stopped.
// It returns cfg unchanged if the node has never been stopped or if the cluster uses fixed ports.
func (c *DevCluster) withLastAddresses(i int, cfg Config) Config {
	c.mu.Lock()
	last := c.stopped[i]
	c.mu.Unlock()
	if last == nil || c.cfg.Port != 0 {
		return cfg
	}
	cfg.Addr = last.Addr()
	cfg.TLSAddr = last.TLSAddr()
	cfg.AdminAddr = last.AdminAddr()
	cfg.PeerAddr = cmp.Or(last.PeerAddr(), cfg.PeerAddr)
	cfg.RedisClusterAddr = cmp.Or(last.RedisClusterAddr(), cfg.RedisClusterAddr)
	return cfg
}

// addr returns the listen address for the port of node i that is offset above the node's client
// port.
func (c *DevCluster) addr(i, offset int) string {
	if c.cfg.Port == 0 {
		return "127.0.0.1:0"
	}
	return fmt.Sprintf("127.0.0.1:%d", c.cfg.Port+i*devPortStep+offset)
}

// Stop gracefully shuts down node i, as [Node.Close] does. It does nothing if the node is not
// running. Use [DevCluster.Restart] to start the node again with its data.
func (c *DevCluster) Stop(ctx context.Context, i int) error {
	if node := c.take(i); node != nil {
		return node.Close(ctx)
	}
	return nil
}

// Crash stops node i as if its process had been killed. The node closes all connections without
// replying and does not transfer leadership of its partitions, so the remaining nodes have to elect
// new leaders. Crash does nothing if the node is not running.
//
// Everything that the node has written to its files is preserved, as it would be after kill -9 but
// not after a power failure. [DevCluster.Restart] recovers the node from those files.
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

// Nodes returns the cluster's nodes in the order in which they were added. The element for a
// stopped node is nil.
func (c *DevCluster) Nodes() []*Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.nodes)
}

// Addrs returns the client addresses of the running nodes.
func (c *DevCluster) Addrs() []string { return c.collect((*Node).Addr) }

// RedisClusterAddrs returns the addresses on which the running nodes accept Redis Cluster clients.
func (c *DevCluster) RedisClusterAddrs() []string { return c.collect((*Node).RedisClusterAddr) }

// collect calls get for each running node and returns the results that are not empty.
func (c *DevCluster) collect(get func(*Node) string) (results []string) {
	for _, node := range c.Nodes() {
		if node != nil && get(node) != "" {
			results = append(results, get(node))
		}
	}
	return results
}

// WaitSettled blocks until every node reports that the cluster has no more changes planned. At that
// point, any partition splits prompted by the number of nodes are complete, and every partition has
// all of its replicas and its final leader. A partition that contains keys is split only after it
// has been observed for 10 seconds.
//
// If any node is stopped, or a member that joined from another process is down, WaitSettled waits
// only until every partition has a leader and a majority of its replicas.
//
// If ctx is done first, WaitSettled returns an error that wraps ctx.Err() and describes the
// condition that was not met.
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

// converged returns nil if the cluster has settled, as defined by WaitSettled. Otherwise, it
// returns an error that describes the first unmet condition.
func (c *DevCluster) converged(ctx context.Context) error {
	nodes := c.Nodes()
	ids := c.collect(func(n *Node) string { return n.Facts().Node.NodeID })
	for _, node := range nodes {
		if node == nil {
			continue
		}
		st := node.app.ClusterStatus(ctx)
		for _, addr := range c.Addrs() {
			addr = cmp.Or(c.cfg.Node.AdvertiseAddr, addr)
			if !slices.ContainsFunc(st.Nodes, func(n wire.NodeStatus) bool { return n.Addr == addr }) {
				return fmt.Errorf("the node at %s has not yet discovered the node at %s", node.Addr(), addr)
			}
		}
		if health := status.Evaluate(st); health.Verdict == status.Unavailable {
			return errors.New(health.Line())
		}
		// The cluster cannot fully converge while a member is missing, so in that case the
		// availability check above is sufficient. The missing member is either a stopped node, whose
		// element is nil, or a node that joined from another process.
		isMissing := slices.Contains(nodes, nil) || slices.ContainsFunc(st.Nodes, func(n wire.NodeStatus) bool {
			return n.Absent() && !slices.Contains(ids, n.ID)
		})
		if err := status.Converged(st); err != nil && !isMissing {
			return err
		}
	}
	return nil
}

// Close gracefully shuts down all nodes in parallel. If the cluster uses a temporary directory,
// Close then removes it.
func (c *DevCluster) Close(ctx context.Context) error {
	errs := make([]error, len(c.Nodes()))
	var wg sync.WaitGroup
	for i := range errs {
		wg.Go(func() { errs[i] = c.Stop(ctx, i) })
	}
	wg.Wait()
	if c.cfg.Dir == "" {
		errs = append(errs, os.RemoveAll(c.dir))
	}
	return errors.Join(errs...)
}
