//go:build unix

package clustertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/testports"
)

// Options configure a cluster. All fields are optional.
type Options struct {
	Nodes      int         // initial number of nodes; default 1
	Replicas   int         // replicas per partition; default min(3, Nodes)
	Partitions int         // default 8
	Fsync      string      // fsync policy; default "always"
	Network    NetworkKind // default Direct
	DiskBytes  int64       // if positive, each node has its own disk of this size
	FileSystem string      // the type of those disks: "ext4" (the default), "xfs" or "btrfs"
	Faulty     bool        // build the servers with package faultfs to inject disk and clock faults
	// Sessions makes clients use sessions to retry writes safely. Without sessions, a write whose
	// reply is lost has an unknown outcome.
	Sessions bool
	// LossyClients, if positive, makes each connection of a workload's clients break after roughly
	// this duration.
	LossyClients time.Duration

	// Server is the path of the server binary, for example an older release. By default it is built
	// from the current source tree.
	Server string

	Args   []string // extra flags for every node; if a flag is repeated, the last one wins
	Prefix []string // wrapper command for each server, such as strace and its flags
	Dir    string   // parent of the cluster's directory; default os.TempDir()
	// ServerDefaults uses the server's own defaults, rather than the test defaults, for file sizes
	// and for Replicas and Partitions if they are not set.
	ServerDefaults bool
	Standalone     bool // run a single node without a peer port
	Discovery      bool // give each node a sentinel-addr
}

// Timeouts for starting a cluster and for shutting down a node. They are generous because the
// machine may be busy.
const (
	readyTimeout = 60 * time.Second
	stopTimeout  = 30 * time.Second
)

// A Cluster is a group of server processes and the network between them.
type Cluster struct {
	Network Network

	options   Options
	dir       string
	startTime time.Time

	mu     sync.Mutex
	nodes  []*Node  // guarded by mu
	events []string // guarded by mu
}

// Start is like Open, but fails the test on error and closes the cluster when the test finishes. It
// skips the test if the machine does not support the options.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	o.Standalone = o.Standalone || o.Nodes == 0 // a server with default settings is standalone
	if o.Network == Namespaces {
		requireFeature(t, "network namespaces", canUseNamespaces())
	}
	if o.DiskBytes > 0 {
		requireFeature(t, "a file system for each node", canMount())
	}
	c, err := Open(t.Context(), o)
	if err != nil {
		t.Fatalf("clustertest: %v", err)
	}
	t.Cleanup(func() {
		report := c.Report()
		if err := c.Close(); err != nil {
			t.Errorf("clustertest: %v", err)
		}
		if t.Failed() {
			t.Log(report)
		}
	})
	return c
}

// Open starts a cluster and waits until it has settled (see [Cluster.WaitSettled]). The caller must
// call Close.
func Open(ctx context.Context, o Options) (*Cluster, error) {
	c, err := newCluster(o)
	if err != nil {
		return nil, err
	}
	if err := c.Grow(ctx, max(o.Nodes, 1)); err != nil {
		err = fmt.Errorf("%w\n%s", err, c.Report())
		return nil, errors.Join(err, c.Close())
	}
	c.Event("the cluster is ready")
	return c, nil
}

// newCluster applies the test defaults, builds the server if necessary, and creates the cluster's
// network and directory. It does not start any nodes.
func newCluster(o Options) (c *Cluster, err error) {
	if !o.ServerDefaults {
		o.Replicas = cmp.Or(o.Replicas, min(3, o.Nodes), 1)
		o.Partitions = cmp.Or(o.Partitions, 8)
		// Use small files, so that even short tests create new log segments and snapshots.
		smallFiles := strings.Fields("--log-segment-bytes 4MiB --max-value-bytes 1MiB --snapshot-log-bytes 1MiB")
		o.Args = append(smallFiles, o.Args...)
	}
	switch {
	case o.Server != "":
	case o.Faulty:
		o.Server, err = builtFaulty()
	default:
		o.Server, err = builtServer()
	}
	if err != nil {
		return nil, err
	}
	c = &Cluster{options: o, startTime: time.Now()}
	c.Network, err = newNetwork(o.Network)
	if err != nil {
		return nil, err
	}
	c.dir, err = os.MkdirTemp(o.Dir, "vegadb-") // keep it short: Unix socket paths are limited
	return c, err
}

// Grow adds nodes until the cluster has the given number, and then waits for it to settle.
func (c *Cluster) Grow(ctx context.Context, nodes int) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	for len(c.Nodes()) < nodes {
		if _, err := c.Add(ctx); err != nil {
			return err
		}
	}
	if nodes == 1 {
		return nil
	}
	return c.WaitSettled(ctx)
}

// Add starts a new node that joins the cluster, and waits until the node is ready.
func (c *Cluster) Add(ctx context.Context) (*Node, error) {
	n, err := c.newNode()
	if err != nil {
		return nil, err
	}
	c.Event("starting %s", n)
	return n, n.Start(ctx)
}

// newNode sets up the next node's directory, disk, network and flags, and adds the node to the
// cluster without starting it.
func (c *Cluster) newNode() (*Node, error) {
	n := &Node{Number: len(c.Nodes()) + 1, cluster: c, binary: c.options.Server}
	n.dir = filepath.Join(c.dir, fmt.Sprintf("node-%d", n.Number))
	if err := os.Mkdir(n.dir, 0o700); err != nil {
		return nil, err
	}
	n.DataDir = filepath.Join(n.dir, "data")
	if c.options.DiskBytes > 0 {
		var err error
		n.disk, err = newDisk(n.dir, cmp.Or(c.options.FileSystem, "ext4"), c.options.DiskBytes)
		if err != nil {
			return nil, err
		}
		n.DataDir = filepath.Join(n.disk.dir, "data")
	}
	if err := c.Network.prepare(n.Number); err != nil {
		return nil, err
	}
	if err := errors.Join(c.configure(n), c.listenForOrders(n)); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = append(c.nodes, n)
	return n, nil
}

// configure reserves the node's ports and builds its command-line flags.
func (c *Cluster) configure(n *Node) error {
	// Reserve five consecutive ports: client, admin, peer, Redis Cluster and discovery.
	first, release, err := testports.Claim(5)
	if err != nil {
		return err
	}
	n.releasePorts = release
	addr := func(i int) string { return net.JoinHostPort(c.Network.host(n.Number), strconv.Itoa(first+i)) }
	n.Addr = addr(0)
	n.Admin = addr(1)
	n.Peer = addr(2)
	n.RedisCluster = addr(3) // the server's default, so no flag is needed
	n.args = []string{"--addr", n.Addr, "--admin-addr", n.Admin}
	if c.options.Discovery {
		n.Sentinel = addr(4)
		n.args = append(n.args, "--sentinel-addr", n.Sentinel)
	}
	if !slices.Contains(c.options.Args, "--in-memory") {
		n.args = append(n.args, "--data-dir", n.DataDir, "--fsync", cmp.Or(c.options.Fsync, "always"))
	}
	if c.options.Partitions > 0 {
		n.args = append(n.args, "--partitions", strconv.Itoa(c.options.Partitions))
	}
	if !c.options.Standalone {
		err = c.addPeerFlags(n)
	}
	// The test's flags come last, so that they override the flags above.
	n.args = append(n.args, c.options.Args...)
	return err
}

// addPeerFlags adds the flags that let n connect to the other nodes.
func (c *Cluster) addPeerFlags(n *Node) (err error) {
	n.args = append(n.args, "--peer-addr", n.Peer, "--replicas", strconv.Itoa(cmp.Or(c.options.Replicas, 3)))
	if c.options.Network == Direct {
		n.args = append(n.args, "--cluster-secret-file", filepath.Join(c.dir, "cluster.secret"))
	} else {
		// Run without the cluster secret. Proxies need to read the caller's ID from each
		// connection, and namespaces already keep other processes out.
		n.args = append(n.args, "--allow-no-auth")
	}
	n.advertised, err = c.Network.advertise(n)
	if err != nil {
		return err
	}
	if n.advertised != n.Peer {
		n.args = append(n.args, "--advertise-peer-addr", n.advertised)
	}
	var seeds []string
	for _, other := range c.Nodes() {
		seeds = append(seeds, other.advertised)
	}
	if len(seeds) > 0 {
		n.args = append(n.args, "--join", strings.Join(seeds, ","))
	}
	return nil
}

// Nodes returns all nodes, ordered by number.
func (c *Cluster) Nodes() []*Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.nodes)
}

// Node returns the node with the given number. Numbers start at 1.
func (c *Cluster) Node(number int) *Node { return c.Nodes()[number-1] }

// Event adds an entry to the timeline that Report returns, to help diagnose failures.
func (c *Cluster) Event(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events,
		fmt.Sprintf("%9.3f s  %s", time.Since(c.startTime).Seconds(), fmt.Sprintf(format, args...)))
}

// Close kills all nodes and deletes their files. It returns an error if any node had exited
// unexpectedly.
func (c *Cluster) Close() (err error) {
	for _, n := range c.Nodes() {
		err = errors.Join(err, n.unexpectedExit())
		if n.disk != nil {
			err = errors.Join(err, n.disk.thaw()) // a process blocked on a frozen disk cannot be killed
		}
		n.Kill()
		if n.commander != nil {
			n.commander.Close() // ignore errors; the socket is deleted below anyway
		}
		if n.disk != nil {
			err = errors.Join(err, runCommand("umount", n.disk.dir))
		}
		defer n.releasePorts() // deferred until no node can still connect to these ports
	}
	c.Network.close()
	return errors.Join(err, os.RemoveAll(c.dir))
}

// Report returns the timeline of events and the last lines of each server's log. It must be called
// before Close.
func (c *Cluster) Report() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	text := "timeline of events:\n" + strings.Join(c.events, "\n")
	for _, n := range c.nodes {
		text += fmt.Sprintf("\nlast lines of output from %s:\n%s", n, n.Log(logLines))
	}
	return text
}
