package labtest

import (
	"bytes"
	"context"
	"encoding/json"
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

// Run executes an order in a new process and returns the story of the run. It fails the test on any
// error, or if the run takes longer than a minute.
func (r *Runner) Run(t testing.TB, o *lab.Order) *lab.Story {
	t.Helper()
	r.once.Do(r.build)
	if r.err != nil {
		t.Fatal(r.err)
	}
	order, err := json.Marshal(o)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var stderr bytes.Buffer
	cmd := seeded.Command(ctx, 0, r.binaryPath(), string(order))
	cmd.Stderr = &stderr
	story := new(lab.Story)
	stdout, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(stdout, story)
	}
	if err != nil {
		t.Fatalf("the simulator failed on the order %s: %v\n%s", order, err, &stderr)
	}
	return story
}

// Remove deletes the simulator binary.
func (r *Runner) Remove() { os.RemoveAll(r.dir) }
