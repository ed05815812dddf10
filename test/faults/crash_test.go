//go:build unix && (integration || long)

package faults

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/faultfs"
)

// This file holds the crasher fixture, which the crash-point tests in crash_long_test.go use, and
// tests a failed fsync.
//
// The node is a real server process, built with a file system that injects faults (Options.Faulty).
// Order replaces its fault rules, so empty orders clear them. A faultfs.Rule selects file
// operations by kind and path, and makes them fail or kills the process. CutPower simulates a power
// loss by discarding data that was not synced.

// smallFiles configures small log segments, so that a few writes are enough to create new segments
// and remove old ones.
var smallFiles = clustertest.Options{Faulty: true, Args: []string{
	"--max-value-bytes", "128KiB", "--log-segment-bytes", "1MiB",
}}

// A crasher repeatedly runs a fixed script of writes and snapshots against a node that is killed
// along the way. Every run starts from the same contents of the data directory, which are saved in
// base.
type crasher struct {
	t    *testing.T
	n    *clustertest.Node
	rng  *rand.Rand
	base files
	// allowed maps each key to the values that it may have after a crash: the last acknowledged
	// value, and any later value whose outcome is unknown. initial is the same map for the start of
	// a run.
	initial, allowed map[string][]string
}

// newCrasher starts a node and prepares its data directory with enough log that the script's
// snapshots cause the log to be truncated.
func newCrasher(t *testing.T) *crasher {
	c := &crasher{t: t, rng: seededRand(t), n: startOneNode(t, smallFiles), initial: map[string][]string{}}
	c.allowed = c.initial
	for range 2 {
		c.n.Order(faultfs.Orders{})
		for i := range 12 {
			c.put(i)
		}
		c.snapshot()
	}
	c.n.Kill()
	c.base = readFiles(t, c.n.DataDir)
	for key, values := range c.allowed {
		c.initial[key] = slices.Clone(values)
	}
	return c
}

// put writes a random value to one of five keys. It returns false if the node has exited.
func (c *crasher) put(i int) bool {
	key := fmt.Sprint("k", i%5)
	value := fmt.Sprint(c.rng.Uint64(), strings.Repeat("x", 64<<10))
	r, err := c.n.Put(waitCtx(c.t), key, value)
	switch {
	case err != nil:
		// The node exited before replying, so the write may or may not have been stored.
		c.allowed[key] = append(slices.Clone(c.allowed[key]), value)
		return false
	case r.Status != wire.OK:
		c.t.Fatalf("Put returned %s %s, want OK", r.Status, r.Body)
	}
	c.allowed[key] = []string{value}
	return true
}

// snapshot makes the node write snapshots and waits for them. It returns false if the node has
// exited.
func (c *crasher) snapshot() bool {
	_, err := c.n.Ask(waitCtx(c.t), wire.Request{Op: wire.OpSnapshot, OpFlags: wire.SnapshotWait})
	return err == nil
}

// script starts the node, performs two rounds of writes that are each followed by a snapshot, and
// then writes once more. It returns false if the node exited before the end.
func (c *crasher) script() bool {
	if err := c.n.Launch(); err != nil {
		c.t.Fatal(err)
	}
	if c.n.WaitReady(waitCtx(c.t)) != nil {
		return false
	}
	// Two rounds are needed, because the first log segment is removed only when the older
	// generation of snapshots covers it too.
	for range 2 {
		for i := range 12 {
			if !c.put(i) {
				return false
			}
		}
		if !c.snapshot() {
			return false
		}
	}
	return c.put(0)
}

// run restores the data directory and runs the script with the given fault rules. It reports
// whether a rule killed the node. If none did, it also returns the number of file system operations
// that the node performed.
func (c *crasher) run(rules ...faultfs.Rule) (killed bool, ops int64) {
	c.n.Kill()
	c.base.write(c.t, c.n.DataDir)
	if err := faultfs.Forget(c.n.DataDir); err != nil {
		c.t.Fatal(err)
	}
	c.allowed = map[string][]string{}
	for key, values := range c.initial {
		c.allowed[key] = values
	}
	c.n.Order(faultfs.Orders{Rules: rules})
	if c.script() {
		// An error here means that background work has just reached the crash point.
		if ops, err := c.n.DiskOps(); err == nil {
			return false, ops
		}
	}
	code, err := c.n.ExpectExit(waitCtx(c.t))
	if err != nil || code != -1 {
		c.t.Fatalf("ExpectExit() = %d, %v; want the node to be killed by a signal; log: %s", code, err, c.n.Log(1))
	}
	return true, 0
}

// checkRecovery restarts the node and checks that every key has one of its allowed values and that
// the node accepts writes.
func (c *crasher) checkRecovery(when string) {
	c.t.Helper()
	c.n.Order(faultfs.Orders{})
	if err := c.n.Start(waitCtx(c.t)); err != nil {
		c.t.Fatalf("%s: the node failed to restart: %v", when, err)
	}
	for key, values := range c.allowed {
		r, err := c.n.Get(waitCtx(c.t), key, wire.Linearizable)
		if err != nil || r.Status != wire.OK || !slices.Contains(values, string(r.Body)) {
			c.t.Errorf("%s: Get(%s) = %s %.20q, want one of the %d allowed values (error: %v)",
				when, key, r.Status, r.Body, len(values), err)
		}
	}
	if !c.put(0) {
		c.t.Errorf("%s: the node exited after recovery: %s", when, c.n.Log(1))
	}
}

// maybeCutPower randomly decides whether to simulate a power loss on the killed node. It returns a
// description to append to failure messages.
func (c *crasher) maybeCutPower() (what string) {
	var keep *rand.Rand // nil discards all unsynced data
	// One time in five there is no power loss, and one time in five a random part of the unsynced
	// data survives. Otherwise all of it is lost.
	switch c.rng.IntN(5) {
	case 0:
		return ""
	case 1:
		keep = c.rng
	}
	if err := c.n.CutPower(keep); err != nil {
		c.t.Fatal(err)
	}
	return fmt.Sprintf(", then power loss (some unsynced data kept: %v)", keep != nil)
}

// failNextFsync makes the next fsync of the log fail.
var failNextFsync = faultfs.Orders{Rules: []faultfs.Rule{
	{Kinds: []vfs.Kind{vfs.OpSync}, Path: "log/*", Count: 1, Action: faultfs.Fail, Errno: syscall.EIO},
}}

// checkFsyncExit waits for a node to exit after a failed fsync, and checks that it logged the
// reason.
func checkFsyncExit(t *testing.T, n *clustertest.Node) {
	t.Helper()
	code, err := n.ExpectExit(waitCtx(t))
	if err != nil {
		t.Fatal(err)
	}
	if output := n.Log(30); code != 1 || !strings.Contains(output, "continuing could lose data") ||
		!strings.Contains(output, "input/output error") {
		t.Errorf("exit code %d, want 1 and a log message about the failed fsync; log: %s", code, output)
	}
}

// After a failed fsync, the server cannot know which data reached the disk. It must exit without
// acknowledging the write, and recover all earlier writes when it restarts.
func TestCrash_ServerExitsAfterOneFailedFsync(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Options{Faulty: true})
	n := c.Node(1)
	// Write 50 keys of about 100 bytes, which must survive.
	all := fill(waitCtx(t), t, c.Client(t), 50, 100)
	if err := n.Order(failNextFsync); err != nil {
		t.Fatal(err)
	}
	if r, err := n.Put(waitCtx(t), "lost", "perhaps"); err == nil && r.Status == wire.OK {
		t.Error("a write was acknowledged although its fsync failed")
	}
	checkFsyncExit(t, n)
	n.Order(faultfs.Orders{})
	// Discard the data that the failed fsync left unsynced.
	if err := n.CutPower(nil); err != nil {
		t.Fatal(err)
	}
	if err := n.Start(waitCtx(t)); err != nil {
		t.Fatal(err)
	}
	checkValues(t, n, all)
	mustPutAt(t, n, "after", "taken")
}
