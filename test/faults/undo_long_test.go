//go:build unix && long

package faults

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/background"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests undo, which restores the data to an earlier point in time. Each restored state
// must be a prefix of the history: it contains all writes up to some point and none after it.
//
// That history is recorded by a workload of transactions (package background), whose Await(n) waits
// for n more successful requests. A clustertest.Nemesis injects faults drawn at random from its
// list, Count times or until it is canceled. A split divides a partition, a shard of the keys with
// its own Raft group, in two.

// killAndSplit concurrently kills nodes, splits partitions and triggers snapshots. It runs for
// -lasting, or a few seconds by default, and in any case until at least one kill and one split have
// happened. Splits are skipped for a single node.
func killAndSplit(t *testing.T, c *clustertest.Cluster, seed uint64) {
	t.Helper()
	partitions := func() int {
		s, _ := c.Status(t.Context()) // no partitions if no node responds
		return len(s.Partitions)
	}
	kills := clustertest.Nemesis{Pause: time.Second, Faults: []clustertest.Fault{
		clustertest.Kill(clustertest.AnyNode, 300*time.Millisecond),
	}}
	others := []clustertest.Nemesis{{Faults: []clustertest.Fault{clustertest.Snapshots()}}}
	wantPartitions := 0
	if len(c.Nodes()) > 1 {
		wantPartitions = partitions() + 1
		kills.Faults = append(kills.Faults, clustertest.Kill(clustertest.AnyLeader, 1500*time.Millisecond))
		others = append(others, clustertest.Nemesis{
			Faults: []clustertest.Fault{clustertest.PartitionSplit()}, Pause: max(time.Second, *lasting/20),
		})
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for i, n := range others {
		n.Seed = seed + uint64(i)
		wg.Go(func() {
			if _, err := n.Run(ctx, c); err != nil {
				t.Error(err)
			}
		})
	}
	kills.Count = 1
	end := time.Now().Add(cmp.Or(*lasting, 6*time.Second))
	count := 0
	for ; count == 0 || time.Now().Before(end); count++ {
		kills.Seed = seed + uint64(len(others)+count)
		if _, err := kills.Run(ctx, c); err != nil {
			t.Fatal(err)
		}
	}
	err := clustertest.Poll(waitCtx(t), func() error {
		if partitions() < wantPartitions {
			return errors.New("no partition has been split yet")
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d kills, and %d partitions at the end", count, partitions())
}

// checkRestorePoints runs traffic during kills and splits, and then checks that undo restores a
// consistent prefix of the history at 100 points in time.
func checkRestorePoints(t *testing.T, o clustertest.Options) {
	seed := cmp.Or(*seedFlag, suite.Seed(t))
	t.Logf("go test -tags long ./test/faults -run '^%s$' -seed %d -lasting %s", t.Name(), seed, *lasting)
	c := clustertest.Start(t, o)
	db := c.Client(t)
	// Limit the number of writes, because each restore point is checked against the whole history.
	pause := max(5*time.Millisecond, *lasting/5000)
	work := background.Start(t, db, background.Options{Seed: seed, RESP: c.Addrs(), Pause: pause})
	work.Await(50)
	killAndSplit(t, c, seed)
	work.Await(50)
	work.Stop()
	work.CheckUndo(db, 100)
}

func TestUndo_RestoresPrefixesOfAClusterUnderKillsAndSplits(t *testing.T) {
	t.Parallel()
	checkRestorePoints(t, clustertest.Options{Nodes: 3, Partitions: 3})
}

func TestUndo_RestoresPrefixesOfASingleNodeUnderKills(t *testing.T) {
	t.Parallel()
	checkRestorePoints(t, clustertest.Options{Partitions: 4})
}
