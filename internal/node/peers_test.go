//go:build integration || long

package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// A testCluster is an in-process cluster with in-memory disks, for tests that run in a synctest
// bubble with simulated time. Unlike vegadbtest, which imports this package, it exposes the
// internals of each node. The slices are indexed by node number, and nodes[i] is nil while node i
// is stopped.
//
// A cluster divides its keys among partitions, each of which is a Raft group. One more group, the
// meta group, stores the cluster's configuration. bubble.Test and bubble.Run provide the simulated
// time and network, and suite.Eventually polls a condition for up to a minute.
type testCluster struct {
	t     *testing.T
	nodes []*Node
	disks []*vfs.Mem
	hooks []*switchableHook // called before each file operation
	opts  []Options
	ids   []ring.NodeID
	// fatal reports whether a node's fatal error is expected. If fatal is nil, any fatal error
	// fails the test.
	fatal func(node int, err error) bool
	// version is the newest peer protocol version that added nodes support. Zero means this build's
	// version.
	version uint8
	// beforeDrop is passed to added nodes as ClusterOptions.BeforeDrop.
	beforeDrop func(context.Context)
	// history is passed to added nodes as Options.History.
	history time.Duration
	// partitions is the initial number of partitions. Zero means the number in smallOptions.
	partitions int
}

// peerOptions returns the options for a cluster node on the test's simulated network. join lists
// the peer addresses of the cluster to join, if any.
func peerOptions(t *testing.T, fs vfs.FS, policy wal.SyncPolicy, join ...string) Options {
	o := smallOptions(fs, policy)
	o.LogSegmentBytes = 256 << 10
	o.LogQueueBytes = 1 << 20
	o.Network = bubble.Network(t)
	o.Cluster = &ClusterOptions{PeerAddr: "127.0.0.1:0", Join: join, Replicas: 3, Version: "test"}
	return o
}

// startPeers starts a cluster of n nodes with the given fsync policy, without waiting for it to
// converge. The cluster has four partitions and aims for three replicas of each.
func startPeers(t *testing.T, n int, policy wal.SyncPolicy) *testCluster {
	c := &testCluster{t: t}
	for range n {
		c.add(policy)
	}
	return c
}

// add starts a new node. The first node founds the cluster, and later nodes join it.
func (c *testCluster) add(policy wal.SyncPolicy) *Node {
	disk := vfs.NewMem()
	hook := new(switchableHook)
	o := peerOptions(c.t, hook.wrap(disk), policy)
	o.Partitions = cmp.Or(c.partitions, o.Partitions)
	if len(c.nodes) > 0 {
		o.Cluster.Join = []string{c.nodes[0].network.PeerAddr()}
		// A joining node learns the partition count from the cluster.
		o.Partitions = 0
	}
	o.Cluster.NewestVersion = c.version
	o.Cluster.BeforeDrop = c.beforeDrop
	o.History = c.history
	o.HistoryDiskPercent = 50
	i := len(c.nodes)
	c.disks = append(c.disks, disk)
	c.hooks = append(c.hooks, hook)
	c.opts = append(c.opts, o)
	c.nodes = append(c.nodes, nil)
	c.start(i)
	c.ids = append(c.ids, c.nodes[i].dir.Node)
	c.t.Cleanup(func() {
		if c.nodes[i] != nil {
			c.nodes[i].Close()
		}
	})
	return c.nodes[i]
}

// start opens and loads node i with its current options and disk.
func (c *testCluster) start(i int) {
	c.t.Helper()
	o := c.opts[i]
	o.OnFatal = func(err error) {
		if !errors.Is(err, vfs.ErrPowerCut) && (c.fatal == nil || !c.fatal(i, err)) {
			c.t.Errorf("node %d: OnFatal called with %v", i, err)
		}
	}
	if path := os.Getenv("VEGA_TEST_LOG"); path != "" { // for debugging
		f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
		if err != nil {
			c.t.Fatal(err)
		}
		c.t.Cleanup(func() { f.Close() })
		o.Logger = slog.New(slog.NewTextHandler(f, &slog.HandlerOptions{Level: raftgroup.LevelTrace})).With("node", i)
	}
	n, err := Open(o)
	if err != nil {
		c.t.Fatal(err)
	}
	n.network.Advertise(fmt.Sprintf("client-%d:1", i), "", "")
	if err := n.Load(c.t.Context()); err != nil {
		n.Close()
		c.t.Fatal(err)
	}
	c.nodes[i] = n
}

// powerOff simulates a power failure on node i, which keeps its address for the next startup. The
// disk loses power before the node is closed, so the node cannot acknowledge records that would be
// missing after the restart.
func (c *testCluster) powerOff(i int) {
	n := c.nodes[i]
	c.nodes[i] = nil
	disk := c.disks[i].CutPower(nil)
	c.opts[i].Cluster.PeerAddr = n.network.PeerAddr()
	n.Close()
	c.disks[i], c.opts[i].FS = disk, c.hooks[i].wrap(disk)
}

// awaitConverged waits until every running node reports that the cluster has converged with the
// given number of replicas.
func (c *testCluster) awaitConverged(replicas int) {
	c.t.Helper()
	suite.EventuallySucceeds(c.t, func() error {
		for _, n := range c.nodes {
			if n == nil {
				continue
			}
			st := n.status.ClusterStatus(c.t.Context())
			if err := status.Converged(st); err != nil {
				return err
			}
			if have := len(st.Partitions[0].Replicas); have != replicas {
				return fmt.Errorf("partition 0 has %d replicas, want %d", have, replicas)
			}
		}
		return nil
	})
}

// leadsItsShare reports whether n leads every partition whose preferred leader it is, and at least
// one partition.
func leadsItsShare(n *Node) bool {
	led := 0
	for i, pl := range n.meta.View().Placements {
		// The first replica in the target placement is the preferred leader.
		if pl.Target[0].Node != n.dir.Node {
			continue
		}
		if !n.set.Reader.Leads(n.set.Partitions()[i]) {
			return false
		}
		led++
	}
	return led > 0
}

// leader waits until the partition has a leader and returns that node.
func (c *testCluster) leader(partition int) (n *Node) {
	c.t.Helper()
	suite.Eventually(c.t, fmt.Sprintf("partition %d has a leader", partition), func() bool {
		for _, n = range c.nodes {
			if n != nil && n.set.Reader.Leads(n.set.Partitions()[partition]) {
				return true
			}
		}
		return false
	})
	return n
}

// outcome is a result callback that records the result of one write or read.
type outcome struct {
	done   chan error
	result command.Result
}

func newOutcome() *outcome                         { return &outcome{done: make(chan error, 1)} }
func (o *outcome) Result(_ int, r *command.Result) { o.result = *r }
func (o *outcome) Done()                           { o.done <- nil }
func (o *outcome) Failed(err error)                { o.done <- err }

// put writes key on its partition's leader, retrying until the write is acknowledged.
func (c *testCluster) put(key, value string) {
	c.t.Helper()
	c.submit(key, command.AppendPut(command.Begin(nil), []byte(key), []byte(value), command.PutOp{}))
}

// submit is like put, but accepts any entry that writes key.
func (c *testCluster) submit(key string, entry []byte) {
	c.t.Helper()
	suite.Eventually(c.t, "put "+key, func() bool {
		n := c.leader(c.partitionOf(key))
		p := n.set.Partition([]byte(key))
		o := newOutcome()
		pos, err := n.set.Writer.Submit(p, n.Now(), slices.Clone(entry), o)
		if err != nil {
			return false
		}
		if pos != 0 { // already applied
			return n.set.Log.AwaitSafe(c.t.Context(), pos) == nil
		}
		select {
		case err := <-o.done:
			return err == nil
		case <-time.After(20 * time.Second):
			return false
		}
	})
}

func (c *testCluster) partitionOf(key string) int {
	for _, n := range c.nodes {
		if n != nil {
			return n.set.Partition([]byte(key)).Number
		}
	}
	panic("no node is running")
}

// get performs a linearizable read of key on its partition's leader.
func (c *testCluster) get(key string) (value string) {
	c.t.Helper()
	suite.Eventually(c.t, "get "+key, func() bool {
		n := c.leader(c.partitionOf(key))
		p := n.set.Partition([]byte(key))
		o := newOutcome()
		g, err := n.set.Reader.BeginRead(p, wire.Linearizable, 0, o)
		if err != nil {
			return false
		}
		if g.Wait {
			if err := <-o.done; err != nil {
				return false
			}
		}
		value = lookUp(p, key)
		// Retry if a transaction is writing the key, or if a split has moved it.
		if l := p.Locks(); (l != nil && l.Writes([]byte(key))) || value != lookUp(p, key) {
			return false
		}
		return n.set.Partition([]byte(key)) == p
	})
	return value
}

// lookUp returns the value of key in p's local table, or "" if there is none. It does not confirm
// that the replica is up to date, so the value may be stale.
func lookUp(p *partition.Partition, key string) string {
	h := p.Table.Hash([]byte(key))
	s := p.Table.Stripe(h)
	s.Lock()
	defer s.Unlock()
	var e store.Entry
	if !s.Find(h, []byte(key), &e) {
		return ""
	}
	return string(e.Value)
}

// awaitReplicated waits until every key in want has the expected value on all running replicas of
// its partition.
func (c *testCluster) awaitReplicated(want map[string]string) {
	c.t.Helper()
	suite.EventuallySucceeds(c.t, func() error {
		for _, n := range c.nodes {
			if n == nil {
				continue
			}
			for key, value := range want {
				p := n.set.Partition([]byte(key))
				if n.set.Reader.HasReplica(p) && lookUp(p, key) != value {
					return fmt.Errorf("%s does not have the expected value on %s", key, n.nodeID.String())
				}
			}
		}
		return nil
	})
}

func TestPeers_NodesJoinAndEveryWriteIsOnAllReplicas(t *testing.T) {
	t.Parallel()
	for _, policy := range policies {
		bubble.Run(t, policy.String(), func(t *testing.T) {
			c := startPeers(t, 1, policy)
			want := map[string]string{}
			for i := range 50 {
				key := fmt.Sprint("before-", i)
				want[key] = strings.Repeat("x", i)
				c.put(key, want[key])
			}
			c.add(policy)
			c.add(policy)
			c.awaitConverged(3)
			for i := range 50 {
				key := fmt.Sprint("after-", i)
				want[key] = strings.Repeat("y", i)
				c.put(key, want[key])
			}
			c.awaitReplicated(want)
			for key, value := range want {
				if got := c.get(key); got != value {
					t.Errorf("get(%q) = %q, want %q", key, got, value)
				}
			}
		})
	}
}

func TestPeers_KilledLeaderIsReplacedAndRejoins(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		want := map[string]string{}
		put := func(prefix string) {
			for i := range 20 {
				key := fmt.Sprint(prefix, i)
				want[key] = key
				c.put(key, key)
			}
		}
		put("one-")
		// Simulate a power failure on node 1. The other nodes must take over its partitions and
		// accept writes.
		dead := c.nodes[1]
		c.nodes[1] = nil
		disk := c.disks[1].CutPower(nil)
		dead.Close()
		put("two-")
		// Restart the node. It must catch up on the writes that it missed.
		c.opts[1].FS = disk
		c.start(1)
		put("three-")
		c.awaitReplicated(want)
	})
}

func TestPeers_FollowerRedirectsToTheLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		p := c.partitionOf("k")
		leader := c.leader(p)
		for i, n := range c.nodes {
			if n == leader {
				continue
			}
			suite.Eventually(t, fmt.Sprintf("node %d redirects to the leader", i), func() bool {
				var notLeader *partition.NotLeaderError
				_, err := n.set.Writer.Submit(n.set.Partitions()[p], n.Now(), command.AppendPut(command.Begin(nil), []byte("k"), nil, command.PutOp{}), newOutcome())
				return errors.As(err, &notLeader) && notLeader.Leader == leader.dir.Node &&
					strings.HasPrefix(notLeader.Addr, "client-")
			})
		}
	})
}

func TestFlushAll_RemovesTheKeysOfAllNodes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		for round := range c.nodes {
			flushed := map[string]string{}
			for i := range 30 {
				key := fmt.Sprint(round, "-", i)
				c.put(key, "value")
				flushed[key] = ""
			}
			if err := c.nodes[round].Keyspace().Flush(t.Context(), database.All, nil); err != nil {
				t.Fatalf("node %d: Flush failed: %v", round, err)
			}
			for key := range flushed {
				if got := c.get(key); got != "" {
					t.Errorf("after Flush on node %d, get(%s) = %q, want no value", round, key, got)
				}
			}
		}
	})
}

func TestPeers_MetaGroupWritesSurvivePowerLossUnderEveryPolicy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// Never is the weakest fsync policy, so a write that survives here also survives under the
		// others.
		c := startPeers(t, 1, wal.Never)
		suite.Eventually(t, "the setting is stored", func() bool {
			r, err := c.nodes[0].meta.Propose(t.Context(), &meta.SetSetting{Key: metagroup.SettingMoveRate, Value: "7"})
			return err == nil && r.Code == meta.OK
		})
		c.powerOff(0)
		c.start(0)
		suite.Eventually(t, "the meta group has applied its log", func() bool {
			// This proposal only serves as a barrier: once it is applied, so are all earlier
			// entries.
			_, err := c.nodes[0].meta.Propose(t.Context(), &meta.UpdateMember{Node: c.nodes[0].network.Describe()})
			return err == nil
		})
		if got := c.nodes[0].meta.View().Setting(metagroup.SettingMoveRate); got != "7" {
			t.Errorf("after the power failure, the setting = %q, want %q", got, "7")
		}
	})
}
