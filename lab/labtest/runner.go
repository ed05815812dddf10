package labtest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/seeded"
)

// Runner executes orders (descriptions of simulated runs) with the laboratory's simulator, which it
// builds on first use. The zero value is ready to use. Call Remove when the Runner is no longer
// needed.
type Runner struct {
	once sync.Once
	dir  string
	err  error
}

func (r *Runner) binaryPath() string { return filepath.Join(r.dir, "runner") }

// build compiles the simulator into a temporary directory, and stores any error in r.err. The
// "mutants" build tag includes the known bugs that some experiments enable.
func (r *Runner) build() {
	r.dir, r.err = os.MkdirTemp("", "vegadb-lab-")
	if r.err == nil {
		r.err = seeded.Build(context.Background(), r.binaryPath(), lab.RunnerPackage, "mutants")
	}
}

// Execute executes an order in a new process, which may take at most a minute. If the simulator
// rejects the order, the error is of type lab.Problems.
func (r *Runner) Execute(ctx context.Context, o *lab.Order) (*Run, error) {
	r.once.Do(r.build)
	if r.err != nil {
		return nil, r.err
	}
	order, err := json.Marshal(o)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var stderr bytes.Buffer
	cmd := seeded.Command(ctx, 0, r.binaryPath(), "-events", string(order))
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err != nil {
		var rejected struct{ Problems lab.Problems }
		if json.Unmarshal(stdout, &rejected) == nil && rejected.Problems != nil {
			return nil, rejected.Problems
		}
		return nil, fmt.Errorf("the simulator failed on the order %s: %w\n%s", order, err, &stderr)
	}
	return decodeRun(o, json.NewDecoder(bytes.NewReader(stdout)))
}

// Observe is like Execute, but fails the test on any error.
func (r *Runner) Observe(t testing.TB, o *lab.Order) *Run {
	t.Helper()
	run, err := r.Execute(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	return run
}

// Run is like Observe, but returns only the story.
func (r *Runner) Run(t testing.TB, o *lab.Order) *lab.Story {
	t.Helper()
	return r.Observe(t, o).Story
}

// Remove deletes the simulator binary.
func (r *Runner) Remove() { os.RemoveAll(r.dir) }
