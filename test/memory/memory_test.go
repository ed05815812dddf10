//go:build linux && memory

package memory

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

const mib = 1 << 20

var (
	sizes       = flag.String("sizes", "256,512", "comma-separated cgroup sizes in `MiB`")
	settings    = flag.String("settings", "", "additional `flags` to pass to the servers")
	stepTimeout = flag.Duration("step-timeout", 5*time.Minute, "timeout for each step")
)

func TestMain(m *testing.M) { os.Exit(clustertest.Main(m)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// stepContext returns a context that expires after the -step-timeout.
func stepContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), *stepTimeout)
	t.Cleanup(cancel)
	return ctx
}

// The test runs every row that the package comment describes, once for each cgroup size.
func TestFullContainer_SurvivesAndLosesNothing(t *testing.T) {
	rows := 0
	for size := range strings.SplitSeq(*sizes, ",") {
		mebibytes, err := strconv.Atoi(size)
		must(t, err)
		onNodes := func(nodes int) func(*testing.T) {
			return func(t *testing.T) {
				for _, d := range dataTypes {
					t.Run(d.name, func(t *testing.T) {
						rows++
						startRow(t, mebibytes*mib, nodes, d).run(t, events...)
					})
				}
			}
		}
		t.Run(size+"MiB", func(t *testing.T) {
			t.Run("one", onNodes(1))
			t.Run("three", onNodes(3))
			for _, e := range splitEvents {
				t.Run("split-"+e.name, func(t *testing.T) {
					rows++
					startRow(t, mebibytes*mib, 3, cache).run(t, e)
				})
			}
			onEmptyNodes := func(name string, run func(*row, *testing.T)) {
				for i, label := range []string{"one", "three"} {
					t.Run(name+"/"+label, func(t *testing.T) {
						rows++
						// 1+2*i is the number of nodes that the label names.
						run(startRow(t, mebibytes*mib, 1+2*i, dataType{}), t)
					})
				}
			}
			for _, h := range hugeTypes {
				onEmptyNodes("huge-"+h.name, func(r *row, t *testing.T) { r.hugeCollections(t, h) })
			}
			onEmptyNodes("burst-jobs", func(r *row, t *testing.T) { r.burst(t, 1) })
			onEmptyNodes("burst-batches", func(r *row, t *testing.T) { r.burst(t, 100) })
			for _, route := range []string{"node", "follower", "router"} {
				t.Run("crowds/"+route, func(t *testing.T) {
					rows++
					checkCrowds(t, mebibytes*mib, route)
				})
			}
			t.Run("catch-up-crash", func(t *testing.T) {
				rows++
				startRow(t, mebibytes*mib, 3, dataType{}, "--partitions", "2").crashAfterCatchUp(t)
			})
		})
	}
	t.Run("backlog", func(t *testing.T) {
		rows++
		checkBacklogMove(t)
	})
	if rows == 0 {
		t.Error("the -run pattern does not match any row")
	}
}

// A row is the node or cluster of one test case, together with its writers.
type row struct {
	*clustertest.Cluster
	cgroupBytes  int      // memory limit of each cgroup
	cgroupPrefix []string // see inCgroups
	addr         string   // address that the clients connect to
	writers      []*writer
}

// startRow starts the given number of empty nodes, each in its own cgroup with a limit of bytes,
// and creates four writers for keys of type d. The writers use disjoint ranges of key numbers.
func startRow(t *testing.T, bytes, nodes int, d dataType, flags ...string) *row {
	args := append(strings.Fields(*settings), flags...)
	if d.evicts() {
		args = append(args, "--eviction", "allkeys-lru")
	}
	if d == compressed {
		args = append(args, "--compression")
	}
	r := &row{cgroupBytes: bytes, cgroupPrefix: inCgroups(t, bytes)}
	r.Cluster = clustertest.Start(t, clustertest.Options{
		Nodes: nodes, Standalone: nodes == 1, ServerDefaults: true, Args: args, Prefix: r.cgroupPrefix,
	})
	r.addr = r.Node(1).Addr
	for i := range 4 {
		r.writers = append(r.writers, &writer{dataType: d, next: i << 32})
	}
	return r
}

// run fills the nodes, runs the events in order, and verifies all acknowledged writes. It also
// checks that the breakdown in INFO memory adds up to the resident size, within 10%.
func (r *row) run(t *testing.T, events ...event) {
	bytes := r.cgroupBytes
	if r.writers[0].dataType == compressed {
		// Compressed values shrink, so it takes more input to fill the node.
		bytes *= compression.MaxRatio
	}
	must(t, r.startWriters(stepContext(t), t, bytes, false)())
	if info := memoryInfo(r.dial(t)); info["used_memory"] < info["maxmemory"]/10*9 {
		t.Fatalf("writes stopped before the data reached nine tenths of maxmemory: %v", info)
	}
	for _, e := range events {
		if t.Failed() || (e.needsCluster && len(r.Nodes()) == 1) {
			continue
		}
		t.Run(e.name, func(t *testing.T) {
			defer r.logPeak(t)()
			// After the event, the nodes must accept another 8 MiB of writes.
			e.run(r, t)
			r.replace(t, 8*mib)
			r.settle(t)
		})
	}
	for _, w := range r.writers {
		w.verify(t, r.dial(t))
	}
	info := memoryInfo(r.dial(t))
	sum := 0
	for name, bytes := range info {
		if strings.HasPrefix(name, "resident_") {
			sum += bytes
		}
	}
	if resident := info["used_memory_rss"]; sum < resident/10*9 || sum > resident/10*11 {
		t.Errorf("the resident_* fields add up to %d bytes, want approximately used_memory_rss: %v", sum, info)
	}
}

func (r *row) dial(t *testing.T) *resptest.Client { return resptest.Dial(t, r.addr) }

// startWriters calls writer.run for each writer in its own goroutine, dividing bytes evenly among
// them. The returned function waits for the writers and returns their errors.
func (r *row) startWriters(ctx context.Context, t *testing.T, bytes int, replace bool) (wait func() error) {
	var wg sync.WaitGroup
	errs := make([]error, len(r.writers))
	for i, w := range r.writers {
		c := r.dial(t)
		wg.Go(func() {
			defer c.Close()
			w.lastError = ""
			errs[i] = w.run(ctx, c, bytes/len(r.writers), replace)
			if w.lastError != "" {
				t.Log("last error seen by a writer:", w.lastError)
			}
		})
	}
	return func() error {
		wg.Wait()
		return errors.Join(errs...)
	}
}

// replace deletes about the given number of bytes and writes as many new ones.
func (r *row) replace(t *testing.T, bytes int) {
	t.Helper()
	must(t, r.startWriters(stepContext(t), t, bytes, true)())
}

// load replaces about half of the data in the background, or less if stop is called first. Errors
// are ignored, because the writers may lose their connections.
func (r *row) load(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	wait := r.startWriters(ctx, t, r.cgroupBytes/3, true)
	return func() {
		cancel()
		_ = wait()
	}
}

// settle waits until all nodes are ready and have caught up.
func (r *row) settle(t *testing.T) {
	for _, n := range r.Nodes() {
		must(t, n.WaitReady(stepContext(t)))
	}
	if len(r.Nodes()) > 1 {
		must(t, r.WaitSettled(stepContext(t)))
	}
}

// logPeak samples the memory of each node that the kernel cannot reclaim. Calling stop ends the
// sampling and logs the peak.
func (r *row) logPeak(t *testing.T) (stop func()) {
	peak := 0
	stopSampling := timeutil.Every(20*time.Millisecond, func() {
		for _, n := range r.Nodes() {
			var mapped, resident, fromFiles int
			statm, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", n.Pid())) // the node may be restarting
			// The fields are counted in pages. File-backed pages are excluded, because the kernel
			// can reclaim them.
			fmt.Sscan(string(statm), &mapped, &resident, &fromFiles)
			peak = max(peak, (resident-fromFiles)*os.Getpagesize())
		}
	})
	return func() {
		stopSampling()
		t.Logf("peak: %d MiB", peak/mib)
	}
}
