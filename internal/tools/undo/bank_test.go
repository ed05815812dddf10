package undo_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/verify/traffic"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func connect(t *testing.T, addrs ...string) *client.Client {
	db := must(client.Open(t.Context(), client.Options{Addresses: addrs, Timeout: time.Minute}))
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func onDisk(t *testing.T, partitions int) func(*vegadb.Config) {
	dir := t.TempDir()
	return func(c *vegadb.Config) { c.InMemory, c.DataDir, c.Fsync, c.Partitions = false, dir, "never", partitions }
}

func startTraffic(t *testing.T, db *client.Client) *traffic.Traffic {
	seed := rand.Uint64()
	t.Log("seed", seed)
	work := traffic.Start(t, db, traffic.Options{Seed: seed})
	work.Await(20)
	return work
}

func TestRestore_TearsNoTransferOnASingleNode(t *testing.T) {
	t.Parallel()
	node := vegadbtest.Start(t, onDisk(t, 3))
	db := connect(t, node.Addr())
	work := startTraffic(t, db)
	for range 3 {
		must(0, node.Snapshot(t.Context()))
		work.Await(40)
	}
	work.Stop()
	work.CheckUndo(db, 10)
}

// split splits a partition, and waits until the cluster has so many.
func split(t *testing.T, db *client.Client, partition, partitions int) {
	for deadline := time.Now().Add(3 * time.Minute); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if _, err := db.Admin(t.Context(), fmt.Appendf(nil, `{"op":"split","partition":%d,"force":true}`, partition)); err == nil {
			break
		}
	}
	for deadline := time.Now().Add(3 * time.Minute); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if topology, _ := db.Topology(t.Context()); len(topology.Partitions) >= partitions {
			return
		}
	}
	t.Fatalf("partition %d is not split", partition)
}

func TestRestore_TearsNoTransferInAClusterThatSplits(t *testing.T) {
	t.Parallel()
	cluster := vegadbtest.StartCluster(t, 2, func(c *vegadb.Config) { c.Partitions = 2 })
	db := connect(t, cluster.Addrs()...)
	work := startTraffic(t, db)
	must(0, cluster.Nodes()[0].Snapshot(t.Context()))
	split(t, db, 1, 3)
	work.Await(20)
	must(0, cluster.Nodes()[1].Snapshot(t.Context()))
	work.Await(20)
	work.Stop()
	work.CheckUndo(connect(t, cluster.Nodes()[1].ProxyAddr()), 6)
}
