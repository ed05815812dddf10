package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// This file detects resource leaks. It samples each server's memory, disk space, file descriptors
// and goroutines between the faults, and fails the run if any of them keeps growing. Resources that
// a restart would reset are checked only on the routers and the spared node, which are never
// restarted.

const (
	// These values are computed from the files in the data directory.
	snapshotBytes  = "snapshot_bytes"
	snapshotAge    = "oldest_snapshot_seconds"
	otherFileBytes = "other_file_bytes"

	// These values are metrics exported by the server.
	residentBytes = "process_resident_memory_bytes"
	usedBytes     = "vegadb_memory_used_bytes"
	limitBytes    = "vegadb_memory_limit_bytes"
	goroutines    = "go_goroutines"
)

// resources lists the resources whose usage must level off. The run is divided into thirds. The
// first third is ignored, because caches and the history are still filling up. A server's median
// usage in the last third may exceed its median in the second third only by a small allowance.
// Medians are compared rather than peaks, because peaks depend on the injected faults and on other
// load on the machine.
//
// Snapshots are created and deleted in cycles of about 100 MiB, and faults shift the timing of
// these cycles, so the median snapshot size may vary by one cycle. A single leaked snapshot is
// still detected through the age of the oldest snapshot.
var resources = []struct {
	name         string
	share, least float64 // relative and absolute allowance; the larger one applies
	durable      bool    // survives a restart, so it is checked on all nodes
}{
	// For example, resident memory may grow by 5% or 16 MiB, whichever is more, and is checked only
	// on the routers and the spared node.
	{residentBytes, 0.05, 16 << 20, false},
	{"go_memstats_heap_inuse_bytes", 0.10, 16 << 20, false},
	{usedBytes, 0.02, 4 << 20, true},
	{snapshotBytes, 0, 120 << 20, true},
	{snapshotAge, 0.50, 60, true},
	{otherFileBytes, 0.10, 64 << 20, true},
	{"process_open_fds", 0.10, 8, false},
	{goroutines, 0.10, 8, false},
}

// sample holds a server's metrics at one point in time.
type sample map[string]float64

func (s sample) fullness() float64 { return s[usedBytes] / s[limitBytes] }

func takeSample(ctx context.Context, from *server) (sample, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	page, err := clustertest.Fetch(ctx, from.admin+"/metrics")
	if err != nil {
		return nil, err
	}
	s := sampleFiles(from.dataDir)
	for line := range strings.Lines(string(page)) {
		var name string
		var value float64
		if _, err := fmt.Sscan(line, &name, &value); err == nil {
			s[name] = value
		}
	}
	return s, nil
}

// sampleFiles measures the files in a data directory. It ignores errors, because the node creates
// and deletes files concurrently.
func sampleFiles(dir string) sample {
	const partitionBytes = 1 << 20 // excludes the meta group's snapshots, which may legitimately be old
	s := sample{}
	_ = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return nil
		}
		if filepath.Ext(path) == ".snap" && info.Size() >= partitionBytes {
			s[snapshotBytes] += float64(info.Size())
			s[snapshotAge] = max(s[snapshotAge], time.Since(info.ModTime()).Seconds())
		} else {
			s[otherFileBytes] += float64(info.Size())
		}
		return nil
	})
	return s
}

// series identifies the samples of one resource on one server during one third (0 to 2) of the run.
type series struct {
	resource string
	server   *server
	third    int
}

// usage holds all samples taken during the run.
type usage map[series][]float64

// watchUsage samples all servers periodically and logs a progress line every minute. When the run
// ends, it checks the resources for growth.
func (r *run) watchUsage(ctx context.Context) error {
	const samplesPerMinute = 12
	file, err := os.Create(filepath.Join(r.dir, "samples.csv"))
	if err != nil {
		return err
	}
	fmt.Fprintln(file, "second,server,resource,value")
	used := usage{}
	var spared sample
	r.repeat(ctx, time.Minute/samplesPerMinute, func(i int) error {
		elapsed := time.Since(r.began)
		for _, n := range r.servers {
			// Almost half of the run is spent in faults, which would make the medians erratic.
			if r.faulty.Load() {
				break
			}
			s, err := takeSample(ctx, n)
			if err != nil {
				continue // a fault has just begun
			}
			if n.number == sparedNode {
				spared = s
			}
			for _, resource := range resources {
				at := series{resource.name, n, int(3 * elapsed / r.length)}
				used[at] = append(used[at], s[resource.name])
				fmt.Fprintf(file, "%.0f,%s,%s,%.0f\n", elapsed.Seconds(), n, resource.name, s[resource.name])
			}
		}
		if (i+1)%samplesPerMinute == 0 {
			log.Printf("minute %.0f: %d failures, %v; node %d: %v",
				elapsed.Minutes(), r.failures.Load(), &r.counts, sparedNode, spared)
		}
		return nil
	})
	return errors.Join(used.check(os.Stdout, r.servers), file.Close())
}

func (s sample) String() string {
	return fmt.Sprintf("%.0f%% full, %.0f MiB resident, %.0f MiB on disk, %.0f goroutines",
		100*s.fullness(), s[residentBytes]/(1<<20), (s[snapshotBytes]+s[otherFileBytes])/(1<<20), s[goroutines])
}

// check prints a table of resource usage. It returns an error for each resource that grew beyond
// its allowance or has no samples.
func (u usage) check(out io.Writer, servers []*server) (err error) {
	fmt.Fprintf(out, "%-34s %-8s %12s %12s %12s %12s\n",
		"median", "server", "first third", "second third", "last third", "allowed")
	for _, r := range resources {
		label := strings.Replace(r.name, "_bytes", " (MiB)", 1)
		unit := 1.0
		if label != r.name {
			unit = 1 << 20
		}
		for _, s := range servers {
			checked := s.isSpared()
			if r.durable {
				checked = !s.isRouter()
			}
			if !checked {
				continue
			}
			first := median(u[series{r.name, s, 0}])
			second := median(u[series{r.name, s, 1}])
			last := median(u[series{r.name, s, 2}])
			baseline := second
			if !s.isSpared() {
				// Use the spared node's usage as a minimum baseline. The other nodes may have
				// unusually low usage in the second third, because a restart postpones snapshots.
				baseline = median(u[series{r.name, servers[sparedNode-1], 1}])
			}
			allowed := max(second, baseline) + max(r.share*baseline, r.least)
			fmt.Fprintf(out, "%-34s %-8s %12.0f %12.0f %12.0f %12.0f\n",
				label, s, first/unit, second/unit, last/unit, allowed/unit)
			if second == 0 || last == 0 {
				err = errors.Join(err, fmt.Errorf("%s on %s: no samples", r.name, s))
			} else if last > allowed {
				err = errors.Join(err, fmt.Errorf("%s on %s: grew beyond the allowed limit", r.name, s))
			}
		}
	}
	return err
}

// median returns the median of values, or 0 if there are none. It sorts values in place.
func median[T float64 | time.Duration](values []T) T {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[len(values)/2]
}
