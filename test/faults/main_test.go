//go:build unix && (integration || long)

// Package faults holds the tests of built servers under faults: kills, pauses, cut networks, full and stalled disks. The
// tests record the replies that clients get meanwhile, and check them.
//
// `make test-integration` runs the tests of single nodes and a few of clusters. The others have the build tag long:
// `go test -tags long ./...` runs each for a few faults, and `make test-cluster TIME=10m` for a given time (-lasting).
// Every random choice follows from a seed, which is printed; -seed replays it, as far as the machine's timing allows.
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
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

var (
	lasting = flag.Duration("lasting", 0, "how long each test of this package injects faults; 0: for a few faults")
	older   = flag.String("older", "", "path of an older vega-server, from which a cluster is upgraded: see make test-upgrade")
	seedSet = flag.Uint64("seed", 0, "seed of every random choice; 0: that of suite.Seed")
)

func TestMain(m *testing.M) {
	holdLockIfAsked()
	suite.Overlap(suite.Size(8, 4)) // most long tests have three servers each
	os.Exit(clustertest.Main(m))
}

// scenario is the form of most tests in this package: clients work during faults, and their history must be legal.
type scenario struct {
	options  clustertest.Options
	workload history.Workload
	faults   []clustertest.Fault
	beside   []clustertest.Fault // of a second nemesis, which runs concurrently
	count    int                 // of faults of each nemesis, without -lasting
	calm     time.Duration       // between two faults
}

// shortest is the time limit of a test without -lasting.
const shortest = 2 * time.Minute

func (s scenario) run(t *testing.T) (*clustertest.Cluster, history.Report) {
	t.Helper()
	seed := cmp.Or(*seedSet, suite.Seed(t))
	replay := fmt.Sprintf("go test -tags long ./test/faults -run '^%s$' -seed %d -lasting %s", t.Name(), seed, *lasting)
	t.Log(replay)
	c := clustertest.Start(t, s.options)
	s.workload.Seed = seed
	if s.workload.Pause == 0 {
		s.workload.Pause = 2 * time.Millisecond
	}
	nemesis := clustertest.Nemesis{Seed: seed, Faults: s.faults, Pause: s.calm, Count: s.count}
	during := shortest
	if *lasting > 0 {
		nemesis.Count = 0
		during = *lasting
	}
	nemeses := []clustertest.Nemesis{nemesis}
	if len(s.beside) > 0 {
		nemesis.Seed = seed + 1
		nemesis.Faults = s.beside
		nemeses = append(nemeses, nemesis)
	}
	return c, c.Torment(t, s.workload, during, nemeses...)
}

// waitLimit is the timeout for anything that a test waits for. It is long, because the machine may be busy.
const waitLimit = 2 * time.Minute

// within returns a context that ends after waitLimit.
func within(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	t.Cleanup(cancel)
	return ctx
}

// onlyLasting skips a test unless the flag -lasting is set. A smaller or faster test checks the same guarantee.
func onlyLasting(t *testing.T) {
	t.Helper()
	if *lasting == 0 {
		t.Skip("only with -lasting: see make test-cluster")
	}
}
