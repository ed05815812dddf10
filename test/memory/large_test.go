//go:build linux && memory

package memory

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// The test in this file builds on row, a set of real servers that each run in a memory-limited
// cgroup. A row's writers each store keys of one data type: add writes a batch of about 512 KiB,
// remove deletes a batch, and verify reads back every acknowledged key. r.settle waits until all
// nodes are ready and have caught up.

var (
	largeSize = flag.Int("container", 4608, "size of each cgroup in the large test, in `MiB`")
	largeFill = flag.Int("fill", 95, "`percentage` of the memory limit that the large test fills")
	largeRate = flag.Int("rate", 2, "write rate during the steps of the large test, in `MiB` per second")
)

// A largeRun is a nearly full cluster under a steady write load. All clients connect through a
// router, so that their connections survive node restarts.
type largeRun struct {
	*row
	dataBytes int // size of the data set in bytes
	mu        sync.Mutex
	counters  map[string]float64 // the last value of each counter; guarded by mu
	step      stepReport         // the current step; guarded by mu
}

// A stepReport records the cost of one step.
type stepReport struct {
	// bytes counts the bytes received by all nodes, under the keys "peer" and "raft_snapshot".
	bytes        map[string]float64
	longestStall time.Duration
	errors       []string // error replies to the small writes
}

// The test takes a cluster with gigabytes of data through a rolling restart, a paused leader, a
// node replacement, growth to five nodes, and a backup. It limits how much data each step may copy,
// and checks that no acknowledged write is lost.
func TestLarge_OperationsStayCheapAndLoseNothing(t *testing.T) {
	r := &largeRun{
		row:      startRow(t, *largeSize*mib, 3, dataType{}),
		counters: map[string]float64{},
		step:     stepReport{bytes: map[string]float64{}},
	}
	r.startRouter(t)
	r.writers = nil
	for i, d := range dataTypes[:len(dataTypes)-1] { // skip the cache workload
		// Start each writer 2^32 keys after the previous one, so that their keys never collide.
		r.writers = append(r.writers, &writer{dataType: d, next: i << 32})
	}
	c := resptest.Dial(t, r.Node(1).Addr)
	r.dataBytes = memoryInfo(c)["maxmemory"] / 100 * *largeFill
	for memoryInfo(c)["used_memory"] < r.dataBytes {
		must(t, r.startWriters(stepContext(t), t, r.dataBytes/64, false)())
	}
	c.Close()
	t.Logf("each node holds %d MiB", r.dataBytes/mib)
	r.settle(t)

	stop := r.writeSteadily(t)
	// The limit of 0 copies means that a node that was briefly away must catch up from the log,
	// without a snapshot.
	r.measure(t, "rolling-restart", 0, func(t *testing.T) {
		for _, n := range r.Nodes() {
			must(t, n.Terminate(stepContext(t)))
			timeutil.Sleep(t.Context(), 10*time.Second)
			must(t, n.Start(stepContext(t)))
			r.settle(t)
		}
	})
	r.measure(t, "paused-leader", 0, func(t *testing.T) {
		leader, err := r.Leader(stepContext(t), 0)
		must(t, err)
		must(t, leader.Pause())
		timeutil.Sleep(t.Context(), 15*time.Second)
		must(t, leader.Resume())
	})
	// A wiped node needs one full copy of the data. The limit allows 10% more.
	r.measure(t, "replacement", 1.1, func(t *testing.T) {
		n := r.follower(t)
		n.Kill()
		must(t, n.Wipe())
		must(t, n.Start(stepContext(t)))
	})
	// Three replicas spread over five nodes leave each node with about 3/5 of the data.
	r.measure(t, "growth", 2, func(t *testing.T) {
		for range 2 {
			_, err := r.Add(stepContext(t))
			must(t, err)
		}
		r.client(t, "cluster", "status", "--wait", "--within", stepTimeout.String())
		for _, n := range r.Nodes() {
			share := float64(memoryInfo(resptest.Dial(t, n.Addr))["used_memory"]) / float64(r.dataBytes)
			if share < 0.45 || share > 0.8 {
				t.Errorf("%v holds %.2f of the data, want about 3/5", n, share)
			}
			t.Logf("%v holds %.2f of the data", n, share)
		}
	})
	r.measure(t, "backup", 0, func(t *testing.T) { r.client(t, "backup", filepath.Join(t.TempDir(), "backup")) })
	stop()

	r.client(t, "cluster", "verify")
	for _, w := range r.writers {
		w.verify(t, r.dial(t))
	}
}

// client runs vega-client, and fails the test unless it succeeds.
func (r *row) client(t *testing.T, args ...string) {
	args = append([]string{"--addr", r.Node(1).Addr}, args...)
	if output, err := exec.CommandContext(stepContext(t), clustertest.Client(t), args...).CombinedOutput(); err != nil {
		t.Fatalf("vega-client %v failed: %v: %s", args, err, output)
	}
}

// writeSteadily replaces keys of all types at a fixed rate until stop is called. It also sends
// small writes to measure stalls.
func (r *largeRun) writeSteadily(t *testing.T) (stop func()) {
	load := r.dial(t)
	probe := r.dial(t)
	load.Timeout = *stepTimeout
	probe.Timeout = *stepTimeout
	batches := 0
	// A batch is about half a MiB, so write two batches per second for each MiB of -rate.
	stopLoad := timeutil.Every(time.Second/time.Duration(2**largeRate), func() {
		batches++
		w := r.writers[batches%len(r.writers)]
		if _, err := w.add(load); err != nil {
			t.Error(err)
		}
		w.remove(load)
	})
	lastSuccess := time.Now()
	stopProbe := timeutil.Every(10*time.Millisecond, func() {
		reply := probe.Do(fmt.Sprint("SET probe:", lastSuccess.Nanosecond()%100, " v"))
		r.mu.Lock()
		defer r.mu.Unlock()
		r.step.longestStall = max(r.step.longestStall, time.Since(lastSuccess))
		if resptest.Match(reply, "+OK") {
			lastSuccess = time.Now()
		} else {
			r.step.errors = append(r.step.errors, reply)
		}
	})
	return func() {
		stopLoad()
		stopProbe()
	}
}

// measure runs a step, waits until the cluster has settled, and logs the step's cost. maxCopies
// limits the snapshot bytes that the step may transfer, as a multiple of the data size.
func (r *largeRun) measure(t *testing.T, name string, maxCopies float64, step func(*testing.T)) {
	r.sampleCounters(t.Context())
	r.mu.Lock()
	r.step = stepReport{bytes: map[string]float64{}}
	r.mu.Unlock()
	t.Run(name, func(t *testing.T) {
		defer r.logPeak(t)()
		stop := timeutil.Every(500*time.Millisecond, func() { r.sampleCounters(t.Context()) })
		defer stop()
		step(t)
		r.settle(t)
		r.sampleCounters(t.Context())
		r.mu.Lock()
		defer r.mu.Unlock()
		t.Logf("copied: %.0f MiB of snapshots and %.0f MiB of messages; longest write stall: %v; failed writes: %d %.80q",
			r.step.bytes["raft_snapshot"]/mib, r.step.bytes["peer"]/mib,
			r.step.longestStall.Round(10*time.Millisecond), len(r.step.errors), slices.Compact(r.step.errors))
		if copies := r.step.bytes["raft_snapshot"] / float64(r.dataBytes); copies > maxCopies {
			t.Errorf("the step copied the data %.2f times, want at most %.2f", copies, maxCopies)
		}
	})
}

var receivedBytes = regexp.MustCompile(`(?m)^(vegadb_(peer|raft_snapshot)_received_bytes_total\S*) (\S+)$`)

// sampleCounters adds the bytes that the nodes have received since the last call to the current step.
func (r *largeRun) sampleCounters(ctx context.Context) {
	for _, n := range r.Nodes() {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		page, _ := clustertest.Fetch(ctx, n.Admin+"/metrics") // the node may be down
		cancel()
		r.mu.Lock()
		for _, match := range receivedBytes.FindAllStringSubmatch(string(page), -1) {
			counter := fmt.Sprint(n.Pid(), match[1]) // include the PID, because a restart resets counters
			value, _ := strconv.ParseFloat(match[3], 64)
			r.step.bytes[match[2]] += max(value-r.counters[counter], 0)
			r.counters[counter] = max(value, r.counters[counter])
		}
		r.mu.Unlock()
	}
}
