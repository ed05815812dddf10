//go:build integration || long

package node

import (
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/healthtest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests check how nodes form a cluster, using a simulated clock and network (bubble.Test).
// Open creates a node, Advertise sets the address that it publishes to clients, and Load founds or
// joins the cluster. startPeers does all that for several nodes, and awaitConverged(3) waits until
// each partition has three replicas. powerOff(i) cuts the power to node i, and start(i) restarts it
// at the same address.

// freeAddrs returns unused loopback addresses.
func freeAddrs(t *testing.T, n int) []string {
	t.Helper()
	var addrs []string
	for range n {
		l, err := bubble.Listen(t, "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		addrs = append(addrs, l.Addr().String())
	}
	return addrs
}

// seedOptions returns the options for a node with an empty disk, the peer address addr and the
// given seed list (the --join addresses).
func seedOptions(t *testing.T, addr string, seeds []string) Options {
	o := peerOptions(t, vfs.NewMem(), wal.Always, seeds...)
	o.Cluster.PeerAddr = addr
	return o
}

// Three nodes that start concurrently with the same seed list must form a single cluster. If the
// partition count is not configured, the cluster starts with one partition.
func TestBootstrap_NodesWithTheSameSeedsCreateOneCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addrs := freeAddrs(t, 3)
		nodes := make([]*Node, len(addrs))
		var wg sync.WaitGroup
		for i, addr := range addrs {
			wg.Go(func() {
				o := seedOptions(t, addr, addrs)
				o.Partitions = 0
				n, err := Open(o)
				if err != nil {
					t.Errorf("node %d: Open failed: %v", i, err)
					return
				}
				nodes[i] = n
				n.network.Advertise(addr, "", "")
				if err := n.Load(t.Context()); err != nil {
					t.Errorf("node %d: Load failed: %v", i, err)
				}
			})
		}
		wg.Wait()
		for i, n := range nodes {
			if n == nil {
				continue
			}
			defer n.Close()
			if n.clusterID != nodes[0].clusterID {
				t.Errorf("node %d is in cluster %s, want %s like node 0", i, n.clusterID, nodes[0].clusterID)
			}
			if len(n.set.Present()) != 1 {
				t.Errorf("node %d has %d partitions, want 1", i, len(n.set.Present()))
			}
		}
	})
}

// This is a regression test. A cluster's first node, which has no seeds, restarted with an empty
// disk, created a second cluster and served it. Such a node must reject writes for as long as the
// old cluster claims its address, that is, keeps connecting to it in search of the lost member.
func TestBootstrap_NodeRejectsWritesWhileAnotherClusterClaimsItsAddress(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		// Restart the first node with an empty disk. The other two still expect its old ID at this
		// address.
		lost := c.ids[0]
		c.powerOff(0)
		c.opts[0].FS = vfs.NewMem()
		c.start(0)
		n := c.nodes[0]
		// The node must explain why it is not serving, naming the old ID by its first eight
		// characters, and must reject writes.
		if why := n.status.Detached(); !strings.Contains(why, lost.String()[:8]) || !strings.Contains(why, "--join") {
			t.Errorf("Detached() = %q, want it to mention the lost ID and --join", why)
		}
		if _, err := n.set.Writer.Submit(n.set.Partitions()[0], n.Now(), nil, nil); !errors.Is(err, partition.ErrAddressClaimed) {
			t.Errorf("Submit() = %v, want ErrAddressClaimed", err)
		}
		// Stop the rest of the old cluster, which ends the claim on the address.
		healthtest.Incident(t, health.AddressClaimed, "", monitor(t, n.status.WriteProbe(idleFrontEnd())), func() {
			c.nodes[1].Close()
			c.nodes[2].Close()
		})
		suite.Eventually(t, "the node serves once its address is no longer claimed", func() bool {
			return n.status.Detached() == ""
		})
	})
}
