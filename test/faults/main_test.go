//go:build unix && (integration || long)

// Package faults tests real vega-server processes under injected faults, such as kills, pauses,
// network failures, and full or stalled disks. The tests record the replies that clients receive
// during the faults and check them for consistency.
//
// "make test-integration" runs the single-node tests and a few cluster tests. The others require
// the build tag "long". "go test -tags long ./..." injects a few faults in each test, and "make
// test-cluster TIME=10m" keeps injecting them for the given time (see -lasting).
//
// All random choices are derived from a seed, which each test logs. Pass it to -seed to replay a
// run, as closely as the machine's timing allows.
package faults

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

var (
	lasting     = flag.Duration("lasting", 0, "how long each test injects faults; if 0, each test injects only a few")
	olderServer = flag.String("older", "",
		"path to an older vega-server binary to upgrade from (see make test-upgrade)")
	seedFlag = flag.Uint64("seed", 0, "seed for all random choices; if 0, suite.Seed chooses it")
)

func TestMain(m *testing.M) {
	holdLockIfAsked()
	suite.SetParallelism(suite.Size(8, 4)) // most long tests run three servers
	os.Exit(clustertest.Main(m))
}

// A scenario describes the typical test in this package: clients run a workload while a nemesis (a
// goroutine that injects randomly chosen faults) disrupts the cluster. The recorded history of
// requests and replies is then checked for consistency.
type scenario struct {
	options    clustertest.Options
	workload   lincheck.Workload
	faults     []clustertest.Fault
	concurrent []clustertest.Fault // injected concurrently by a second nemesis
	count      int                 // faults per nemesis, unless -lasting is set
	interval   time.Duration       // pause between faults
}

// defaultDuration limits how long faults are injected when -lasting is not set.
const defaultDuration = 2 * time.Minute

// run starts a cluster and runs the scenario on it, failing the test if the history is
// inconsistent. It returns the cluster and the checker's report, for further checks.
func (s scenario) run(t *testing.T) (*clustertest.Cluster, lincheck.Report) {
	t.Helper()
	seed := cmp.Or(*seedFlag, suite.Seed(t))
	replay := fmt.Sprintf("go test -tags long ./test/faults -run '^%s$' -seed %d -lasting %s", t.Name(), seed, *lasting)
	t.Log(replay)
	c := clustertest.Start(t, s.options)
	s.workload.Seed = seed
	if s.workload.Pause == 0 {
		s.workload.Pause = 2 * time.Millisecond
	}
	nemesis := clustertest.Nemesis{Seed: seed, Faults: s.faults, Pause: s.interval, Count: s.count}
	duration := defaultDuration
	if *lasting > 0 {
		nemesis.Count = 0
		duration = *lasting
	}
	nemeses := []clustertest.Nemesis{nemesis}
	if len(s.concurrent) > 0 {
		nemesis.Seed = seed + 1
		nemesis.Faults = s.concurrent
		nemeses = append(nemeses, nemesis)
	}
	return c, c.Torment(t, s.workload, duration, nemeses...)
}

// waitLimit is the timeout for anything that a test waits for. It is long, because the machine may be busy.
const waitLimit = 2 * time.Minute

// waitCtx returns a context that times out after waitLimit.
func waitCtx(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	t.Cleanup(cancel)
	return ctx
}

// skipUnlessLongRun skips a test unless the flag -lasting is set. Use it where a smaller or faster
// test checks the same guarantee.
func skipUnlessLongRun(t *testing.T) {
	t.Helper()
	if *lasting == 0 {
		t.Skip("only with -lasting: see make test-cluster")
	}
}
