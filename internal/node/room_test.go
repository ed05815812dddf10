//go:build integration || long

package node

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/healthtest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// nearlyFullCluster returns four nodes that are 85% full.
func nearlyFullCluster(t *testing.T) *testCluster {
	c := &testCluster{t: t}
	for range 4 {
		c.add(wal.Always)
	}
	c.awaitConverged(3)
	for i := range 200 {
		c.put(fmt.Sprint("key", i), strings.Repeat("v", 8000))
	}
	c.setLevel(85)
	return c
}

// setLevel sets each running node's memory limit so that its data uses the given percentage of it.
func (c *testCluster) setLevel(percent int64) {
	for _, n := range c.nodes {
		if n != nil {
			n.set.Limiter.SetMemoryLimit(n.set.Limiter.Usage.Data() * 100 / percent)
		}
	}
}

// request executes an admin request on node 0.
func (c *testCluster) request(r wire.AdminRequest) error {
	_, err := c.nodes[0].Admin(c.t.Context(), r.Append(nil))
	return err
}

// awaitEmpty waits until no partition has a replica on node i.
func (c *testCluster) awaitEmpty(i int) {
	c.t.Helper()
	suite.Eventually(c.t, "the node has no replicas", func() bool {
		st := c.nodes[0].status.ClusterStatus(c.t.Context())
		return status.New(st).Node(c.ids[i].String()).Replicas == 0
	})
}

// loseLastNode stops node 3, and lets the cluster replace it soon.
func (c *testCluster) loseLastNode() {
	if err := c.request(wire.AdminRequest{Op: wire.AdminSettings, Key: "replace-after", Value: "1s"}); err != nil {
		c.t.Fatal(err)
	}
	c.powerOff(3)
}

func TestIncident_NoRoomToReplaceANode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := nearlyFullCluster(t)
		healthtest.Incident(t, health.NoSpareRoom, "of memory", c.findings(0), func() { c.setLevel(50) })
		c.setLevel(85)
		c.loseLastNode()
		healthtest.Incident(t, health.NoRoomForRepair, "needs another 1 MiB of memory", c.findings(0), func() {
			for i := range 20 {
				c.put(fmt.Sprint("later", i), "v")
			}
			c.setLevel(50)
		})
		c.awaitEmpty(3)
	})
}

func TestIncident_NoRoomToDrainANode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := nearlyFullCluster(t)
		for _, op := range []wire.AdminOp{wire.AdminDrain, wire.AdminRemove} {
			err := c.request(wire.AdminRequest{Op: op, Node: c.ids[3].String()})
			if !strings.Contains(fmt.Sprint(err), "could not finish") {
				t.Fatalf("%s returned %v, want a rejection", op, err)
			}
		}
		// Now there is enough memory, but the disks are too small. Placement is random, so any of the other
		// nodes may be the one that has to receive a replica.
		var free atomic.Uint64
		for _, n := range c.nodes[:3] {
			n.opts.DiskSpace = func(string) (vfs.Space, error) {
				return vfs.Space{Free: free.Load(), Size: 1 << 30}, nil
			}
		}
		setFreeDisk := func(bytes uint64) {
			free.Store(bytes)
			for _, n := range c.nodes[:3] {
				n.measureVolume()
			}
		}
		setFreeDisk(100 << 10)
		c.setLevel(50)
		if err := c.request(wire.AdminRequest{Op: wire.AdminDrain, Node: c.ids[3].String(), Force: true}); err != nil {
			t.Fatal(err)
		}
		healthtest.Incident(t, health.NoRoomForDrain, "of disk space", c.findings(0), func() {
			setFreeDisk(100 << 20)
		})
		c.awaitEmpty(3)
	})
}

func TestRoom_AFullCacheEvictsKeysToRegainItsReplicas(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := nearlyFullCluster(t)
		for _, n := range c.nodes {
			n.set.Limiter.Evictor.SetEviction("allkeys-lru")
		}
		c.setLevel(100)
		if found := c.findings(0)(); len(found) > 0 {
			t.Errorf("a full cache has the findings %+v", found)
		}
		c.loseLastNode()
		c.awaitEmpty(3)
		c.put("later", "v")
	})
}
