//go:build unix && long

package faults

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/faultfs"
)

// This file tests recovery from a crash at a precise point. A faultfs.Rule makes the server kill
// itself just before a file system operation that matches Kinds and Path, or just after it if After
// is set. It first lets Skip matching operations pass. Order installs such rules on a node, and
// CutPower discards unsynced data: all of it if its argument is nil, and otherwise a random part.
//
// The first two tests use a crasher. Its run method resets the data directory, runs a fixed script
// of writes and snapshots under the given rules, and returns whether the server was killed and, if
// not, how many file operations it performed. checkRecovery restarts the server and checks that no
// acknowledged write was lost.

// The server is killed just before a chosen file system operation, and must recover every
// acknowledged write. The test tries a random sample of these crash points, or all of them with
// -lasting.
func TestCrash_AcknowledgedWritesSurviveAtEveryCrashPoint(t *testing.T) {
	t.Parallel()
	c := newCrasher(t)
	// Run once without faults to count the operations.
	_, ops := c.run()
	// Always include the last operation.
	crashPoints := []int64{ops - 1}
	for range 6 {
		crashPoints = append(crashPoints, c.rng.Int64N(ops))
	}
	if *lasting > 0 {
		crashPoints = nil
		for n := range ops {
			crashPoints = append(crashPoints, n)
		}
	}
	crashes := 0
	for _, skip := range crashPoints {
		killed, _ := c.run(faultfs.Rule{Skip: skip, Action: faultfs.Kill})
		if !killed {
			// The number of operations varies between runs, so this crash point may not be reached.
			continue
		}
		crashes++
		when := fmt.Sprintf("killed before operation %d of about %d", skip+1, ops)
		c.checkRecovery(when + c.maybeCutPower())
	}
	// Stop the node now, because the last kill rule could otherwise still fire.
	c.n.Kill()
	t.Logf("crashed %d times, out of about %d possible crash points", crashes, ops)
	if crashes < len(crashPoints)/2 {
		t.Errorf("tried %d crash points but reached only %d, want at least half", len(crashPoints), crashes)
	}
}

// The server is killed at each step between publishing a snapshot and removing the log segments
// that it covers. The remaining snapshots and log must always contain every acknowledged write.
func TestCrash_BetweenSnapshotAndTruncationLeavesNoGap(t *testing.T) {
	t.Parallel()
	c := newCrasher(t)
	steps := []faultfs.Rule{
		{Kinds: []vfs.Kind{vfs.OpRename}, Path: "snapshots/*.snap"},
		{Kinds: []vfs.Kind{vfs.OpRename}, Path: "snapshots/*.snap", After: true, Skip: 1}, // before the directory is synced
		{Kinds: []vfs.Kind{vfs.OpSyncDir}, Path: "snapshots", After: true, Skip: 1},
		// The file FLOORS records the low watermark, below which the log may be removed.
		{Kinds: []vfs.Kind{vfs.OpRename}, Path: "FLOORS", Skip: 1},
		{Kinds: []vfs.Kind{vfs.OpRename}, Path: "FLOORS", Skip: 1, After: true},
		{Kinds: []vfs.Kind{vfs.OpRemove}, Path: "log/*.wal"},
		{Kinds: []vfs.Kind{vfs.OpSyncDir}, Path: "log", After: true, Skip: 1},
		{Kinds: []vfs.Kind{vfs.OpRemove}, Path: "snapshots/*"},
	}
	for _, step := range steps {
		step.Action = faultfs.Kill
		when := fmt.Sprintf("killed at %v of %s (after the operation: %v)", step.Kinds, step.Path, step.After)
		if killed, _ := c.run(step); !killed {
			t.Errorf("%s: the script never reached this operation", when)
			continue
		}
		c.checkRecovery(when + c.maybeCutPower())
	}
	c.run()
	if err := c.n.CutPower(nil); err != nil {
		t.Fatal(err)
	}
	c.checkRecovery("power loss after the script")
}

// Each client increments its own counter and knows what every reply must be, so a skipped or
// duplicated increment is detected immediately. The node is killed after an fsync, when records are
// durable but their replies have not been sent, and again during the log replay that follows.
func TestCrash_BetweenLogAndTableAppliesEachEntryOnce(t *testing.T) {
	t.Parallel()
	rng := seededRand(t)
	options := smallFiles
	options.Sessions = true
	c := clustertest.Start(t, options)
	n := c.Node(1)
	var counters []*counter
	for i := range 4 {
		counters = append(counters, nativeCounter(t, n.Addr, i))
	}
	stop := countUp(t, counters)
	rounds := 5
	if *lasting > 0 {
		rounds = 100
	}
	replays := 0
	// In each round, kill the node after a random fsync, cut its power half of the time, and kill
	// it again at one of the first log operations of its restart.
	for range rounds {
		n.Order(faultfs.Orders{Rules: []faultfs.Rule{
			{Kinds: []vfs.Kind{vfs.OpSync}, Path: "log/*", After: true, Skip: rng.Int64N(50), Action: faultfs.Kill},
		}})
		if _, err := n.ExpectExit(waitCtx(t)); err != nil {
			t.Fatal(err)
		}
		c.Event("%s was killed after an fsync", n)
		if rng.IntN(2) == 0 {
			if err := n.CutPower(rng); err != nil {
				t.Fatal(err)
			}
		}
		n.Order(faultfs.Orders{Rules: []faultfs.Rule{
			{Kinds: []vfs.Kind{vfs.OpRead, vfs.OpWrite, vfs.OpSync}, Path: "log/*", Skip: rng.Int64N(8), Action: faultfs.Kill},
		}})
		if err := n.Launch(); err != nil {
			t.Fatal(err)
		}
		if n.WaitReady(waitCtx(t)) != nil {
			replays++
			c.Event("%s was killed during log replay", n)
		}
		// The node may have finished its replay before the kill rule fired.
		n.Kill()
		n.Order(faultfs.Orders{})
		if err := n.Start(waitCtx(t)); err != nil {
			t.Fatal(err)
		}
	}
	stop()
	if replays == 0 {
		t.Error("the node was never killed during log replay, so the test did not exercise that case")
	}
	cl := c.Client(t)
	for _, k := range counters {
		// Incrementing by 0 reads the counter.
		if got, err := cl.Increment(waitCtx(t), k.name, 0); err != nil || got != k.n {
			t.Errorf("counter %s = %d, %v; want %d", k.name, got, err, k.n)
		}
	}
}

func TestCrash_ClusterSurvivesAnFsyncFailureOnItsLeader(t *testing.T) {
	t.Parallel()
	options := threeNodes
	options.Faulty = true
	c := clustertest.Start(t, options)
	cl := c.Client(t)
	leader := putAndFindLeader(t, c, cl, "k")
	// Write 50 keys of about 100 bytes, which the leader must still have after its restart.
	all := fill(waitCtx(t), t, cl, 50, 100)
	c.Event("injecting an fsync failure on %s", leader)
	if err := leader.Order(failNextFsync); err != nil {
		t.Fatal(err)
	}
	// This write triggers the failure. The leader must exit, and the other nodes must take over.
	took := mustPut(t, cl, "k", "after")
	t.Logf("a write took %v", took)
	checkFsyncExit(t, leader)
	mustPut(t, cl, "k", "meanwhile")
	leader.Order(faultfs.Orders{})
	if err := leader.Start(waitCtx(t)); err != nil {
		t.Fatal(err)
	}
	all["k"] = "meanwhile"
	awaitValues(t, leader, all)
}
