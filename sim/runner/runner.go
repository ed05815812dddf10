package runner

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/sim/seeded"
	"github.com/prakashpandey/vegadb/sim/world"
)

// timeout is the wall-clock time after which a run is considered hung. Most runs take less than a
// second.
const timeout = 3 * time.Minute

// scaleTimeout replaces timeout for runs with the -scale flag, which take minutes.
const scaleTimeout = time.Hour

// Program is a simulator binary. Call Build before running it, and Remove when it is no longer
// needed.
type Program struct {
	// Path is the location of the binary. If it is empty, Build creates the binary in a temporary
	// directory.
	Path string
	// Tags is a comma-separated list of build tags.
	Tags string
	// Replace maps source files to modified copies that are compiled in their place. See
	// seeded.BuildReplacing.
	Replace map[string]string

	temporary string // the temporary directory created by Build, if any
}

// Build compiles the simulator to p.Path, unless the binary there is already up to date.
func (p *Program) Build(ctx context.Context) (err error) {
	if p.Path == "" {
		p.temporary, err = os.MkdirTemp("", "vegadb-world-")
		if err != nil {
			return err
		}
		p.Path = filepath.Join(p.temporary, "world")
	}
	// Use an absolute path, because a bare file name would be looked up in PATH.
	p.Path, err = filepath.Abs(p.Path)
	if err != nil {
		return err
	}
	return seeded.BuildReplacing(ctx, p.Path, "github.com/prakashpandey/vegadb/sim/run", p.Replace, p.Tags)
}

// Remove deletes the binary if Build created it in a temporary directory. Call it even if Build
// failed.
func (p *Program) Remove() { os.RemoveAll(p.temporary) }

// Run is the result of running one seed.
type Run struct {
	Seed    uint64
	Figures world.Figures
	Report  string        // after a failure, ends with the command that reproduces the run
	CPU     time.Duration // the CPU time used by the process
}

// Failed reports whether the run violated a guarantee or exited without a result.
func (r *Run) Failed() bool { return r.Figures.Failed > 0 }

// Why returns the first line of the report that describes a failure, or "" if there is none.
func (r *Run) Why() string {
	for line := range strings.Lines(r.Report) {
		if strings.HasPrefix(line, "BROKEN ") || strings.HasPrefix(line, "panic: ") {
			return strings.TrimSpace(strings.TrimPrefix(line, "BROKEN "))
		}
	}
	return ""
}

// Run runs one seed in a new process and waits for the result. flags are the command-line flags
// defined by world.Config.
func (p *Program) Run(ctx context.Context, seed uint64, flags ...string) *Run {
	limit := timeout
	if slices.Contains(flags, "-scale") || slices.Contains(flags, "-scale=true") {
		limit = scaleTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	flags = append([]string{"-seed", strconv.FormatUint(seed, 10)}, flags...)
	var figures, report bytes.Buffer
	cmd := seeded.Command(ctx, seed, p.Path, flags...)
	cmd.Stdout = &figures
	cmd.Stderr = &report
	err := cmd.Run()
	r := &Run{Seed: seed}
	if state := cmd.ProcessState; state != nil {
		r.CPU = state.UserTime() + state.SystemTime()
	}
	if json.Unmarshal(figures.Bytes(), &r.Figures) != nil {
		r.Figures = world.Figures{Seeds: 1, Failed: 1}
		fmt.Fprintf(&report, "BROKEN the process for seed %d exited without a result: %v\n", seed, err)
	}
	if r.Failed() {
		fmt.Fprintf(&report, "to view it: go run ./lab/serve, then open %s\n", world.Link(flags...))
		fmt.Fprintf(&report, "to reproduce it: go run ./sim -tags=%s %s -v\n",
			p.Tags, strings.Join(flags, " "))
	}
	r.Report = report.String()
	return r
}

// Seeds specifies a range of consecutive seeds and how to run them.
type Seeds struct {
	First   uint64
	Count   int           // the number of seeds, or 0 for no limit
	Time    time.Duration // how long to keep starting new runs, or 0 for no limit
	Workers int           // the number of concurrent runs; values below 1 mean 1
}

// Runs runs the seeds in s and yields each result as it completes, which may be out of order if
// there are several workers. It cancels the remaining runs when the caller stops iterating or ctx
// is done.
func (p *Program) Runs(ctx context.Context, s Seeds, flags ...string) iter.Seq[*Run] {
	return func(yield func(*Run) bool) {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		start := time.Now()
		runs := make(chan *Run)
		var started atomic.Uint64
		var workers sync.WaitGroup
		for range max(s.Workers, 1) {
			workers.Go(func() {
				for ctx.Err() == nil && (s.Time == 0 || time.Since(start) < s.Time) {
					n := started.Add(1)
					if s.Count > 0 && n > uint64(s.Count) {
						return
					}
					runs <- p.Run(ctx, s.First+n-1, flags...)
				}
			})
		}
		go func() { workers.Wait(); close(runs) }()
		// Keep draining the channel after cancellation, so that no worker stays blocked on its
		// send.
		for r := range runs {
			if ctx.Err() == nil && !yield(r) {
				stop()
			}
		}
	}
}
