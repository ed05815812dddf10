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

// timeout is the real time after which a run counts as hanging. Most take less than a second.
const timeout = 3 * time.Minute

// scaleTimeout replaces it for a run with the flag -scale, which takes minutes.
const scaleTimeout = time.Hour

// Program is the built simulator.
type Program struct {
	Path string // "": Build chooses a temporary directory
	Tags string // its build tags, with commas
	// Replace has changed copies of source files for the build: see seeded.BuildReplacing.
	Replace map[string]string

	temporary string // the directory that Build has created; "": none
}

// Build writes the program to p.Path, unless it is up to date.
func (p *Program) Build(ctx context.Context) (err error) {
	if p.Path == "" {
		p.temporary, err = os.MkdirTemp("", "vegadb-world-")
		if err != nil {
			return err
		}
		p.Path = filepath.Join(p.temporary, "world")
	}
	p.Path, err = filepath.Abs(p.Path) // a bare name would be looked up in PATH
	if err != nil {
		return err
	}
	return seeded.BuildReplacing(ctx, p.Path, "github.com/prakashpandey/vegadb/sim/run", p.Replace, p.Tags)
}

// Remove removes the program if it is in a temporary directory. Call it also if Build has failed.
func (p *Program) Remove() { os.RemoveAll(p.temporary) }

// Run is the result of one seed.
type Run struct {
	Seed    uint64
	Figures world.Figures
	Report  string        // after a failure, it ends with the command that repeats the run
	CPU     time.Duration // of the process
}

// Failed reports whether a promise was broken.
func (r *Run) Failed() bool { return r.Figures.Failed > 0 }

// Why returns the first line of the report that names a failure.
func (r *Run) Why() string {
	for line := range strings.Lines(r.Report) {
		if strings.HasPrefix(line, "BROKEN ") || strings.HasPrefix(line, "panic: ") {
			return strings.TrimSpace(strings.TrimPrefix(line, "BROKEN "))
		}
	}
	return ""
}

// Run runs one seed with flags of world.Config.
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
		fmt.Fprintf(&report, "BROKEN the process of seed %d has ended without a result: %v\n", seed, err)
	}
	if r.Failed() {
		fmt.Fprintf(&report, "see it: go run ./lab/serve, then %s\n", world.Link(flags...))
		fmt.Fprintf(&report, "repeat it: go run ./sim -tags=%s %s -v\n",
			p.Tags, strings.Join(flags, " "))
	}
	r.Report = report.String()
	return r
}

// Seeds are consecutive seeds.
type Seeds struct {
	First   uint64
	Count   int           // 0: no limit
	Time    time.Duration // no run begins after this time; 0: no limit
	Workers int           // runs at the same time; at least 1
}

// Runs yields the runs as they end. It ends the remaining ones when the caller stops or ctx ends.
func (p *Program) Runs(ctx context.Context, s Seeds, flags ...string) iter.Seq[*Run] {
	return func(yield func(*Run) bool) {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		began := time.Now()
		runs := make(chan *Run)
		var taken atomic.Uint64
		var workers sync.WaitGroup
		for range max(s.Workers, 1) {
			workers.Go(func() {
				for ctx.Err() == nil && (s.Time == 0 || time.Since(began) < s.Time) {
					n := taken.Add(1)
					if s.Count > 0 && n > uint64(s.Count) {
						return
					}
					runs <- p.Run(ctx, s.First+n-1, flags...)
				}
			})
		}
		go func() { workers.Wait(); close(runs) }()
		for r := range runs {
			if ctx.Err() == nil && !yield(r) {
				stop()
			}
		}
	}
}
