//go:build unix

package clustertest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// artifactsEnv names the environment variable that sets the directory for histories that fail the
// check.
const artifactsEnv = "VEGADB_TEST_ARTIFACTS"

// minSuccesses is the number of operations that must succeed during a Torment. With fewer, passing
// the check would prove little.
const minSuccesses = 100

// Torment runs a workload for the given duration while each [Nemesis] injects faults in parallel.
// Every client operation is recorded in a history. Torment then heals all faults, reads every key
// once more, and fails the test unless the history is legal, that is, free of consistency
// violations. It returns the checker's report for further inspection.
//
// If every nemesis has a Count, the workload stops early, once the nemeses have finished and
// minSuccesses operations have succeeded. The second condition allows for a busy machine.
func (c *Cluster) Torment(
	t testing.TB, w lincheck.Workload, duration time.Duration, nemeses ...Nemesis,
) lincheck.Report {
	t.Helper()
	rec := lincheck.NewRecorder(lincheck.Monotonic())
	ctx, cancel := context.WithTimeout(t.Context(), duration)
	defer cancel()
	stores := c.stores(t, w.Clients)
	var work sync.WaitGroup
	work.Go(func() { w.Run(ctx, rec, func(i int) lincheck.Store { return stores[i%len(stores)] }) })
	injected := c.runNemeses(ctx, t, nemeses)
	// A Count of zero means no limit. If every nemesis has a limit, stop as soon as enough
	// operations have succeeded.
	if !slices.ContainsFunc(nemeses, func(n Nemesis) bool { return n.Count == 0 }) {
		for countSuccesses(rec) < minSuccesses && timeutil.Sleep(ctx, 20*time.Millisecond) {
		}
		cancel()
	}
	work.Wait()
	c.Event("the workload has finished")
	if n := countSuccesses(rec); n < minSuccesses {
		t.Errorf("clustertest: %d operations succeeded, want at least %d", n, minSuccesses)
	}
	c.ReadAll(t, rec)
	r := c.Check(t, rec)
	t.Logf("%d faults; %s", injected, r)
	return r
}

// countSuccesses returns the number of recorded operations that have succeeded.
func countSuccesses(rec *lincheck.Recorder) (n int) {
	for _, op := range rec.History() {
		if op.Outcome == lincheck.OK {
			n++
		}
	}
	return n
}

// runNemeses runs the nemeses concurrently and returns the total number of faults injected.
func (c *Cluster) runNemeses(ctx context.Context, t testing.TB, nemeses []Nemesis) int {
	var wg sync.WaitGroup
	var injected atomic.Int64
	for _, n := range nemeses {
		wg.Go(func() {
			count, err := n.Run(ctx, c)
			injected.Add(int64(count))
			if err != nil {
				t.Errorf("clustertest: %v", err)
			}
		})
	}
	wg.Wait()
	return int(injected.Load())
}

// stores returns one lincheck.Store for each client of a workload. Each store has its own
// connections.
func (c *Cluster) stores(t testing.TB, clients int) []lincheck.Store {
	t.Helper()
	var stores []lincheck.Store
	for i := range cmp.Or(clients, 8) {
		o := c.ClientOptions()
		if c.options.LossyClients > 0 {
			o.Dial = lossyDial(rand.New(rand.NewPCG(uint64(i), 0x1055)), c.options.LossyClients)
		}
		stores = append(stores, checker.Store(openClient(t, o)))
	}
	return stores
}

// ReadAll reads every key in the history once more, so that the history includes the final state.
func (c *Cluster) ReadAll(t testing.TB, rec *lincheck.Recorder) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), healTimeout)
	defer cancel()
	if unread := lincheck.ReadAll(ctx, rec, checker.Store(c.Client(t))); unread > 0 {
		t.Errorf("clustertest: %d keys could not be read at the end", unread)
	}
}

// Check checks the recorded history for consistency violations, and fails the test unless the
// verdict is lincheck.Legal.
func (c *Cluster) Check(t testing.TB, rec *lincheck.Recorder) lincheck.Report {
	t.Helper()
	h := rec.History()
	// Slack lets a bounded-staleness read be slightly older than its limit, to allow for clock
	// inaccuracy.
	r := lincheck.Check(h, lincheck.Options{Slack: 50 * time.Millisecond})
	if r.Verdict != lincheck.Legal {
		t.Errorf("clustertest: the history check did not pass: %s", r)
		saveProblems(t, r)
	}
	return r
}

// saveProblems writes the report as JSON, and each of its problems as HTML, to the directory set by
// artifactsEnv.
func saveProblems(t testing.TB, r lincheck.Report) {
	dir := os.Getenv(artifactsEnv)
	if dir == "" {
		t.Logf("set %s to a directory to save these histories as JSON and HTML", artifactsEnv)
		return
	}
	base := filepath.Join(dir, fmt.Sprintf("%s-%d", filepath.Base(t.Name()), time.Now().Unix()))
	data, err := r.JSON()
	err = errors.Join(err, os.WriteFile(base+".json", data, 0o600))
	for i, p := range r.Problems {
		var page bytes.Buffer
		err = errors.Join(err, p.WriteHTML(&page))
		err = errors.Join(err, os.WriteFile(fmt.Sprintf("%s-%d.html", base, i+1), page.Bytes(), 0o600))
	}
	if err != nil {
		t.Errorf("clustertest: %v", err)
	}
	t.Logf("see %s.json", base)
}
