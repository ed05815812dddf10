package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

const diskBytes = "bytes on the disk"

// resources must stay bounded. The first third of a run fills caches and tables. In the last third, no node may use
// more than any node in the second, plus an allowance for the times of snapshots and the places of leaders.
var resources = []struct {
	name         string  // of a metric, or diskBytes
	share, least float64 // the allowance is the larger one
}{
	{"process_resident_memory_bytes", 0.10, 16 << 20},
	{"go_memstats_heap_inuse_bytes", 0.15, 16 << 20},
	{"vegadb_memory_used_bytes", 0.05, 4 << 20},
	{diskBytes, 0.15, 32 << 20},
	{"process_open_fds", 0.10, 8},
	{"go_goroutines", 0.10, 16},
}

// usage has the highest value of each metric in each third of a run.
type usage [3]map[string]float64

// watchUsage samples all nodes until ctx ends.
func watchUsage(ctx context.Context, c *clustertest.Cluster, length time.Duration) usage {
	used := usage{{}, {}, {}}
	for began := time.Now(); timeutil.Sleep(ctx, 5*time.Second); {
		highest := used[min(3*time.Since(began)/length, 2)]
		for _, n := range c.Nodes() {
			asked, cancel := context.WithTimeout(ctx, 2*time.Second)
			page, _ := clustertest.Fetch(asked, n.Admin+"/metrics") // a node that is down has no sample
			cancel()
			for line := range strings.Lines(string(page)) {
				var name string
				var value float64
				if _, err := fmt.Sscan(line, &name, &value); err == nil {
					highest[name] = max(highest[name], value)
				}
			}
			highest[diskBytes] = max(highest[diskBytes], sizeOfFiles(n.DataDir))
		}
	}
	return used
}

// sizeOfFiles ignores errors, because files come and go meanwhile.
func sizeOfFiles(dir string) (sum float64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			sum += float64(info.Size())
		}
		return nil
	})
	return sum
}

// check prints a table of the resources, and returns an error for each that has grown or was not measured.
func (u usage) check(out io.Writer) (err error) {
	fmt.Fprintf(out, "%-30s %12s %12s %12s\n", "the most that any node used", "second third", "last third", "allowed")
	for _, r := range resources {
		second := u[1][r.name]
		last := u[2][r.name]
		allowed := second + max(r.share*second, r.least)
		fmt.Fprintf(out, "%-30s %12.0f %12.0f %12.0f\n", r.name, second, last, allowed)
		if second == 0 || last == 0 {
			err = errors.Join(err, fmt.Errorf("%s: no samples", r.name))
		} else if last > allowed {
			err = errors.Join(err, fmt.Errorf("%s: grown beyond the limit", r.name))
		}
	}
	return err
}
