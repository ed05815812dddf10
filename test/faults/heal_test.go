//go:build unix && long

package faults

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// corruptSnapshots injects a fault: it kills a node and flips a bit in every snapshot of about half
// of its partitions. The returned function restarts the node and waits until its replicas have been
// rebuilt from the other nodes.
func corruptSnapshots(
	ctx context.Context, c *clustertest.Cluster, rng *rand.Rand,
) (func(context.Context) error, error) {
	// Skip the first node, which has the complete log and can recover without a snapshot.
	joined := c.Nodes()[1:]
	n := joined[rng.IntN(len(joined))]
	if r, err := n.Ask(ctx, wire.Request{Op: wire.OpSnapshot, OpFlags: wire.SnapshotWait}); err != nil || r.Status != wire.OK {
		return nil, fmt.Errorf("%s: snapshot request returned %s %s, %w", n, r.Status, r.Body, err)
	}
	n.Kill()
	heal := func(ctx context.Context) error {
		if err := n.Start(ctx); err != nil {
			return err
		}
		return clustertest.Poll(ctx, func() error {
			s, err := n.Status(ctx)
			if err != nil {
				return err
			}
			for _, node := range s.Nodes {
				if len(node.Corrupt) > 0 {
					return fmt.Errorf("%s has corrupt partitions: %v", node.ID, node.Corrupt)
				}
			}
			for _, p := range s.Partitions {
				if p.Moving || len(p.Replicas) < s.Replicas {
					return fmt.Errorf("partition %d has %d replicas (moving: %v)",
						p.Number, len(p.Replicas), p.Moving)
				}
			}
			return nil
		})
	}
	paths, err := filepath.Glob(filepath.Join(n.DataDir, "snapshots", "*.snap"))
	// Each bit of this random mask selects one partition for corruption.
	mask := rng.Uint64()
	for _, path := range paths {
		var partition uint
		if fmt.Sscanf(filepath.Base(path), "p%d-", &partition); partition == 0 || mask>>(partition%64)&1 == 0 {
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return heal, err
		}
		if err := os.WriteFile(path, []byte(corrupted(string(text))), 0o600); err != nil {
			return heal, err
		}
	}
	return heal, err
}

// One node after another loses all snapshots of some of its partitions while clients read and
// write. A partition is a shard of the keys with its own Raft group, so the other two nodes still
// have its data. The node must move the corrupt files to the directory "damaged" and rebuild its
// replicas.
//
// scenario.run starts the servers and records the requests and replies of concurrent clients while
// the faults are injected. It fails the test unless that history is consistent: each key must be
// linearizable, no acknowledged write may be lost, and weaker reads must meet their own guarantees.
// It injects the fault three times, and keeps the node down for 100 ms each time.
func TestHeal_CorruptSnapshotsAreRebuiltFromOtherNodes(t *testing.T) {
	t.Parallel()
	c, _ := scenario{
		options: threeNodes, workload: lincheck.Workload{Levels: allLevels},
		faults: []clustertest.Fault{{Name: "corrupt snapshots",
			For: 100 * time.Millisecond, Inject: corruptSnapshots}},
		count: 3, interval: 200 * time.Millisecond,
	}.run(t)
	quarantined := 0
	for _, n := range c.Nodes() {
		quarantined += len(readFiles(t, n.DataDir).glob("damaged/*.bad"))
	}
	if quarantined == 0 {
		t.Error("no snapshot was quarantined, so the test did not exercise recovery from other nodes")
	}
}
