//go:build linux && long

package faults

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/faultfs"
)

// slowDisk delays every fsync of the log by 200 ms.
var slowDisk = faultfs.Orders{Rules: []faultfs.Rule{{Kinds: []vfs.Kind{vfs.OpSync}, Path: "log/*", Action: faultfs.Delay, DelayMs: 200}}}

// peakBytes returns the peak resident memory of a node's process.
func peakBytes(t *testing.T, n *clustertest.Node) int64 {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.Pid()))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if kib, ok := strings.CutPrefix(line, "VmHWM:"); ok {
			size, err := strconv.ParseInt(strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(kib), "kB")), 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			return size << 10
		}
	}
	t.Fatal("the process status has no VmHWM line")
	return 0
}

// checkOverload floods a cluster that has slow disks with far more writes than it can handle. The
// leader must reject most of them with bounded memory growth, keep the writes that it acknowledged,
// and recover when the load stops.
func checkOverload(t *testing.T, nodes int) {
	t.Parallel()
	const conns, writes, size = 8, 1500, 16 << 10 // about 190 MiB in total, pipelined
	c := clustertest.Start(t, clustertest.Options{Nodes: nodes, Standalone: nodes == 1, Partitions: 1, Faulty: true,
		Args: []string{"--max-value-bytes", "32KiB", "--log-queue-bytes", "1MiB", "--max-pipeline-bytes", "4MiB"}})
	for _, n := range c.Nodes() {
		// Order installs fault rules in the running server. Empty orders remove them again below.
		n.Order(slowDisk)
	}
	leader := c.Node(1)
	if nodes > 1 {
		leader = putAndFindLeader(t, c, c.Client(t), "k")
	}
	before := peakBytes(t, leader)
	value := strings.Repeat("x", size)
	var mu sync.Mutex
	byStatus := map[wire.Status]int{}
	acked := []string(nil)
	var floods sync.WaitGroup
	for i := range conns {
		floods.Go(func() {
			key := func(j int) string { return fmt.Sprintf("flood-%d-%d", i, j) }
			// Flood pipelines the writes on one connection, without retries or throttling. The
			// first function builds request j, and the second receives its reply. The status Busy
			// means that the write was rejected because of overload.
			err := leader.Flood(waitCtx(t), writes, func(j int) wire.Request {
				return wire.Request{Op: wire.OpPut, Body: wire.AppendPut(nil, 0, key(j), value, 0, 0)}
			}, func(j int, r wire.Response) {
				mu.Lock()
				defer mu.Unlock()
				if byStatus[r.Status]++; r.Status == wire.OK {
					acked = append(acked, key(j))
				}
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	floods.Wait()
	growth := peakBytes(t, leader) - before
	t.Logf("replies by status: %v; the leader's memory grew by %d MiB", byStatus, growth>>20)
	if byStatus[wire.Busy] < byStatus[wire.OK] || byStatus[wire.OK] == 0 {
		t.Errorf("replies by status = %v, want some OK and at least as many Busy", byStatus)
	}
	if growth > 100<<20 {
		t.Errorf("the leader's peak memory grew by %d MiB, want at most 100 MiB", growth>>20)
	}
	for _, n := range c.Nodes() {
		n.Order(faultfs.Orders{})
	}
	cl := c.Client(t)
	took := mustPut(t, cl, "after", "after")
	t.Logf("the first write after the overload took %v", took)
	for range 50 {
		if _, err := cl.Put(waitCtx(t), "after", []byte("after")); err != nil {
			t.Errorf("Put after the overload failed: %v", err)
		}
	}
	for _, key := range acked {
		if got, err := cl.Get(waitCtx(t), key); err != nil || len(got) != size {
			t.Fatalf("Get(%s) returned %d bytes, %v; want the acknowledged value", key, len(got), err)
		}
	}
}

func TestOverload_ServerShedsLoadAndRecovers(t *testing.T) { checkOverload(t, 1) }

func TestOverload_ClusterShedsLoadAndRecovers(t *testing.T) { checkOverload(t, 3) }
