package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/sim/runner"
	"github.com/prakashpandey/vegadb/sim/world"
)

// The number of runs without a bug, for each configuration and for single groups.
const (
	controlSeeds  = 2
	controlGroups = 20
)

// control runs the clusters and tests without a mutant.
func control(chosen []entry, tests *tests) error {
	for _, e := range chosen {
		if flags := world.MutantFlags(e.bug); flags != nil {
			for r := range tests.world.Runs(context.Background(),
				runner.Seeds{First: 1, Count: controlSeeds}, flags...) {
				if r.Failed() {
					return fmt.Errorf("the clusters of %v fail without it:\n%s", e.bug, r.Report)
				}
			}
		}
		if failed, out, err := tests.fails(e.pkg, e.test, mutant.None, testTimeout); err != nil || failed {
			return fmt.Errorf("%s fails without a mutant (%v):\n%s", e.test, err, out)
		}
		fmt.Printf("  %-22s %s\n", e.bug, "its clusters and its test keep their promises")
	}
	failed, out, err := tests.fails("cluster/raftgroup", histories,
		mutant.None, testTimeout, fmt.Sprint("-seeds=", controlGroups))
	if err != nil || failed {
		return fmt.Errorf("histories of a group fail without a mutant (%v):\n%s", err, out)
	}
	return nil
}

// search is the result of a search for a seed.
type search struct {
	tried  int // 0: there was no search
	caught bool
	why    string
}

func (s search) String() string {
	switch {
	case s.tried == 0:
		return "–"
	case s.caught:
		return fmt.Sprint(s.tried)
	}
	return fmt.Sprintf("not in %d", s.tried)
}

// row is the result for one mutant.
type row struct {
	entry
	clusters, groups search
	byTest           bool
	took             time.Duration
}

func (r row) caught() bool { return r.clusters.caught || r.groups.caught || r.byTest }

func (r row) String() string {
	line := fmt.Sprintf("%-22s clusters: %-12v groups: %-12v", r.bug, r.clusters, r.groups)
	if r.byTest {
		line += r.test
	}
	if !r.caught() {
		line += "NOT CAUGHT"
	}
	if r.clusters.why != "" {
		line += "\n    " + r.clusters.why
	}
	return line
}

// try runs a mutant in each way until it is found.
func try(e entry, tests *tests, limit time.Duration) (r row, err error) {
	began := time.Now()
	r.entry = e
	r.clusters, err = clusters(tests.world, e.bug, limit)
	if err != nil {
		return r, err
	}
	if slices.Contains(inGroups, e.bug) {
		r.groups, err = tests.groups(e.bug, limit)
		if err != nil {
			return r, err
		}
	}
	r.byTest, _, err = tests.fails(e.pkg, e.test, e.bug, testTimeout)
	r.took = time.Since(began)
	return r, err
}

// clusters runs simulated clusters from seed 1 on. The cluster that shows the mutant must succeed without
// it.
func clusters(p *runner.Program, b mutant.Bug, limit time.Duration) (s search, err error) {
	ctx, flags := context.Background(), world.MutantFlags(b)
	if flags == nil {
		return s, nil
	}
	for r := range p.Runs(ctx, runner.Seeds{First: 1, Time: limit}, append(flags, "-mutant", b.String())...) {
		s.tried++
		if !r.Failed() {
			continue
		}
		s.caught, s.why = true, r.Why()
		if sound := p.Run(ctx, r.Seed, flags...); sound.Failed() {
			err = fmt.Errorf("the cluster that shows %v fails without it:\n%s", b, sound.Report)
		}
		break
	}
	return s, err
}
