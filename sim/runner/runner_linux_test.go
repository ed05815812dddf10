//go:build simulator || long

package runner

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/sim/world"
)

// program is the simulator binary. TestMain builds it once for all tests.
var program = &Program{Tags: "mutants"}

func TestMain(m *testing.M) {
	if err := program.Build(context.Background()); err != nil {
		program.Remove()
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer program.Remove()
	m.Run()
}

// mustPass runs the given number of seeds, starting at 1, and fails the test if any of them fails.
// It returns their combined statistics. flags are simulator flags, which select the faults and
// features (see world.Config).
func mustPass(t *testing.T, seeds int, flags string) (sum world.Figures) {
	t.Helper()
	for r := range program.Runs(t.Context(), Seeds{First: 1, Count: seeds, Workers: 2}, strings.Fields(flags)...) {
		if sum.Add(&r.Figures); r.Failed() {
			t.Fatal(r.Report)
		}
	}
	if sum.Seeds != seeds {
		t.Fatalf("%d seeds ran, want %d", sum.Seeds, seeds)
	}
	return sum
}

// passUntil runs seeds until each of the given events has occurred at least once. It fails the test
// if a seed fails or if an event has not occurred within maxSeeds seeds. Long test runs always run
// all maxSeeds seeds.
func passUntil(t *testing.T, maxSeeds int, flags string, events ...string) {
	t.Helper()
	for r := range program.Runs(t.Context(), Seeds{First: 1, Count: maxSeeds}, strings.Fields(flags)...) {
		if r.Failed() {
			t.Fatal(r.Report)
		}
		events = slices.DeleteFunc(events, func(event string) bool { return r.Figures.Events[event] > 0 })
		if len(events) == 0 && !suite.Long {
			return
		}
	}
	if len(events) > 0 {
		t.Errorf("%d seeds did not produce the events %q", maxSeeds, events)
	}
}

func TestSeeds_Pass(t *testing.T) {
	// Run 10 seeds (20 in a long test run), each of which chooses its own faults and features. The
	// minimums ensure that the seeds did not pass by doing nothing.
	if sum := mustPass(t, suite.Size(10, 20), ""); len(sum.Faults) < 10 || sum.Outcomes["ok"] < 1000 {
		t.Errorf("want at least 10 kinds of faults and 1000 successful operations, got:\n%v", &sum)
	}
}

func TestSeeds_PassWithMembership(t *testing.T) {
	passUntil(t, 5, "-nodes 5 -faults kill -features members,zones,splits,addresses", "join", "remove", "split", "new address")
}

// With only one partition, most pairs of nodes have no Raft group in common, so they should not be
// connected. Each node only adds the few peers with which it compares its speed.
func TestRelay_MostNodesWithoutACommonGroupAreNotConnected(t *testing.T) {
	const nodes = 14
	idle := mustPass(t, 1, fmt.Sprintf("-scale -nodes %d -partitions 1 -features relay", nodes)).Idle
	if idle.Peers == 0 || idle.Peers > nodes/2 {
		t.Errorf("idle statistics for %d nodes: %v; want more than 0 and at most %d peers per node",
			nodes, idle, nodes/2)
	}
}

func TestSplit_TwoOfThreeNodesSufficeAfterOneMissesASplit(t *testing.T) {
	// The missed-split drill keeps one follower down during a split and then destroys the other.
	// Drills run before the random-fault phase, so -safety-ms 100 shortens that phase to save time.
	passUntil(t, 5, "-nodes 3 -faults none -features missed-split -safety-ms 100", "split")
}

func TestSplit_EveryKindOfAutomaticSplitSurvivesFaults(t *testing.T) {
	// The cluster starts with one partition. With two nodes per zone, it must split to balance the nodes.
	// With a high request rate, it must also split because of size and load.
	const flags = "-partitions 1 -faults kill,links -features auto-splits"
	passUntil(t, suite.Size(2, 5), flags+",zones -nodes 6", "split for balance")
	passUntil(t, suite.Size(10, 20), flags+" -nodes 4 -rate 200", "split for size")
	// A split for load needs an idle node, which is rare after splits for balance.
	passUntil(t, suite.Size(10, 20), flags+" -nodes 3 -rate 200", "split for load")
}

func TestSplit_DoesNotStallRequests(t *testing.T) {
	// The assertions are in the simulator's quiet-split drill. The "split" event confirms that a
	// split took place.
	flags := "-nodes 3 -faults none -features quiet-split -safety-ms 100"
	passUntil(t, suite.Size(2, 20), flags, "split")
}

func TestSearch_StaysUpWhileAllNodesScanNewReplicas(t *testing.T) {
	// The assertions are in the simulator's search-restart drill. The "drain" event confirms that a
	// node was drained, which creates new replicas on the others.
	passUntil(t, 3, "-nodes 4 -partitions 5 -faults none -features search-restart -safety-ms 100", "drain")
}

func TestSeeds_PassWithBackups(t *testing.T) {
	mustPass(t, suite.Size(1, 2), "-features backups,queues,streams")
}

// A failure is investigated by rerunning its seed with -v, so logging must not change the run. The
// summaries that are compared include the runs' hash.
func TestSeeds_AreDeterministicRegardlessOfLogging(t *testing.T) {
	first := mustPass(t, suite.Size(1, 3), "")
	again := mustPass(t, suite.Size(1, 3), "-v")
	if first.Hash == 0 || first.String() != again.String() {
		t.Errorf("running the same seeds with -v changed the results; without -v:\n%v\nwith -v:\n%v", &first, &again)
	}
}

func TestRunner_ProcessWithoutAResultIsAFailedRun(t *testing.T) {
	// An unknown flag makes the process exit before it prints its result.
	if r := program.Run(t.Context(), 7, "-no-such-flag"); !r.Failed() || r.Why() == "" || !strings.Contains(r.Report, "-seed 7 -no-such-flag") {
		t.Errorf("Run with an unknown flag = %+v, want a failed run with a reason and its command", r)
	}
}
