//go:build integration || long

package node

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests the lifecycle of a node: Open prepares its directory, Load recovers the data from
// snapshots (*.snap) and the log (*.wal), and Close stops the node at any stage.
//
// open(t, smallOptions(disk, policy)) starts a standalone node with four partitions, small log
// segments and the given fsync policy. fill applies a number of random writes to both the node and
// a model, a map of the expected contents. checkRecovers starts another node on a disk and compares
// its contents with sorted key=value lines, which canonical produces from the model. A
// switchableHook runs before each file operation, which lets a test block the node at a chosen
// point.

// This test closes a node while Load is reading snapshots, while it is reading the log, and when it
// is almost done. Load must return an error, Close must wait for Load, and the directory must
// remain usable.
func TestClose_InterruptsALoad(t *testing.T) {
	rng := newRand(t)
	disk := vfs.NewMem()
	n := open(t, smallOptions(disk, wal.Always))
	model := fill(t, n, rng, 100, map[string]string{})
	snapshotNow(t, n)
	fill(t, n, rng, 100, model)
	closeNode(t, n)
	// Each element is the operation at which Load is blocked. Name is matched as a file name
	// suffix.
	for _, at := range []vfs.Op{{Kind: vfs.OpRead, Name: ".snap"}, {Kind: vfs.OpRead, Name: ".wal"}, {Kind: vfs.OpSync, Name: ".wal"}} {
		var s switchableHook
		n, err := Open(smallOptions(s.wrap(disk), wal.Always))
		if err != nil {
			t.Fatal(err)
		}
		reading := make(chan struct{})
		release := make(chan struct{})
		var once sync.Once
		s.set(func(op vfs.Op) error {
			if op.Kind == at.Kind && strings.HasSuffix(op.Name, at.Name) {
				once.Do(func() { close(reading) })
				<-release
			}
			return nil
		})
		loaded := make(chan error, 1)
		closed := make(chan error, 1)
		go func() { loaded <- n.Load(context.Background()) }()
		<-reading
		if st := n.status.Stats(); n.Ready() || st.Node.Keys != 0 {
			t.Errorf("during Load, Stats() = %+v, want no keys and a node that is not ready", st)
		}
		go func() { closed <- n.Close() }()
		suite.Eventually(t, "the node begins to close", func() bool { return n.closing.Err() != nil })
		// Close must not return while the blocked file operation is still running.
		if len(closed) > 0 {
			t.Error("Close returned while Load was still running")
		}
		close(release)
		if err := <-loaded; !errors.Is(err, context.Canceled) && !errors.Is(err, nodeapi.ErrClosed) {
			t.Errorf("%s: Load() = %v, want context.Canceled or ErrClosed", at.Name, err)
		}
		if err := <-closed; err != nil {
			t.Errorf("%s: Close failed: %v", at.Name, err)
		}
		if n.Ready() {
			t.Error("Ready() = true after Close, want false")
		}
		checkRecovers(t, disk, wal.Always, canonical(model))
	}
}

func TestLifecycle_ClosedNodeAcceptsNothing(t *testing.T) {
	// An empty Dir selects an in-memory node.
	for _, dir := range []string{"", "data"} {
		o := smallOptions(vfs.NewMem(), wal.Always)
		o.Dir = dir
		n := open(t, o)
		var wg sync.WaitGroup
		for range 3 { // concurrent calls to Close
			wg.Go(func() {
				if err := n.Close(); err != nil {
					t.Error(err)
				}
				if n.Keys() != 0 || n.Ready() {
					t.Error("Close returned before the node was closed")
				}
			})
		}
		wg.Wait()
		if _, err := submit(n, "key", "value"); !errors.Is(err, wal.ErrClosed) {
			t.Errorf("write after Close returned %v, want ErrClosed", err)
		}
		if err := n.Keyspace().Flush(t.Context(), database.All, nil); !errors.Is(err, wal.ErrClosed) {
			t.Errorf("Flush after Close = %v, want ErrClosed", err)
		}
		if err := n.Load(t.Context()); !errors.Is(err, nodeapi.ErrClosed) {
			t.Errorf("Load after Close = %v, want ErrClosed", err)
		}
		if err := n.snapshots.Write(t.Context()); !errors.Is(err, nodeapi.ErrClosed) && !errors.Is(err, nodeapi.ErrNotPersistent) {
			t.Errorf("snapshots.Write after Close = %v, want ErrClosed or ErrNotPersistent", err)
		}
	}
}

func TestLifecycle_NodeIsLoadedOnce(t *testing.T) {
	n := open(t, smallOptions(vfs.NewMem(), wal.Always))
	if err := n.Load(t.Context()); err == nil {
		t.Error("a second Load succeeded, want an error")
	}
	mustPut(t, n, "key", "value")
	closeNode(t, n)
}

// A write that was accepted before Load would never reach the log.
func TestLifecycle_NothingIsAcceptedBeforeLoad(t *testing.T) {
	for _, policy := range policies {
		n, err := Open(smallOptions(vfs.NewMem(), policy))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := submit(n, "key", "value"); !errors.Is(err, wal.ErrClosed) {
			t.Errorf("%v: write before Load returned %v, want ErrClosed", policy, err)
		}
		done, err := n.snapshots.Start()
		if err != nil {
			t.Fatal(err)
		}
		closeNode(t, n)
		if err := done(t.Context()); !errors.Is(err, nodeapi.ErrClosed) {
			t.Errorf("%v: snapshot requested before Load returned %v, want ErrClosed", policy, err)
		}
	}
}

// This test closes a node while it is writing a snapshot. Callers that wait for the snapshot must
// receive ErrClosed, the unfinished file must be ignored, and no data may be lost.
func TestClose_InterruptsASnapshot(t *testing.T) {
	rng := newRand(t)
	disk := vfs.NewMem()
	var s switchableHook
	n := open(t, smallOptions(s.wrap(disk), wal.Always))
	model := fill(t, n, rng, 100, map[string]string{})
	writing := make(chan struct{})
	release := make(chan struct{})
	var once sync.Once
	s.set(func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite && strings.Contains(op.Name, ".snap") {
			once.Do(func() { close(writing) })
			<-release
		}
		return nil
	})
	running, err := n.snapshots.Start()
	if err != nil {
		t.Fatal(err)
	}
	<-writing
	// The first snapshot is now blocked in a write, so this request is queued behind it.
	queued, err := n.snapshots.Start()
	if err != nil {
		t.Fatal(err)
	}
	if !n.snapshots.Status().Running {
		t.Error("Status().Running = false during a snapshot, want true")
	}
	fill(t, n, rng, 20, model) // writes continue during the snapshot
	closed := make(chan error, 1)
	go func() { closed <- n.Close() }()
	<-n.ctx.Done()
	close(release)
	if err := <-closed; err != nil {
		t.Errorf("Close failed: %v", err)
	}
	for _, done := range []func(context.Context) error{running, queued} {
		if err := done(t.Context()); !errors.Is(err, nodeapi.ErrClosed) {
			t.Errorf("waiting for the snapshot returned %v, want ErrClosed", err)
		}
	}
	if st := n.snapshots.Status(); st.Running || st.Failed != 0 {
		t.Errorf("after Close, Status() = %+v, want no running or failed snapshot", st)
	}
	checkRecovers(t, disk, wal.Always, canonical(model))
}

// The cases run in order on one disk. Each requests a number of partitions, where 0 means the
// default. An existing directory keeps the number that it was created with.
func TestLifecycle_DirectoryDeterminesTheNumberOfPartitions(t *testing.T) {
	// The default partition count must not depend on the number of CPUs.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(16))
	disk := vfs.NewMem()
	for _, tc := range []struct {
		dir string
		// want is the requested partition count, and have is the count that the node must end up
		// with. For example, {"chosen", 0, 7} reopens the directory that the previous row created
		// with 7 partitions. An empty dir selects an in-memory node.
		want, have int
	}{{"new", 0, 1}, {"chosen", 7, 7}, {"chosen", 0, 7}, {"", 0, 1}, {"", 3, 3}} {
		o := smallOptions(disk, wal.Always)
		o.Dir = tc.dir
		o.Partitions = tc.want
		n := open(t, o)
		if got := len(n.set.Present()); got != tc.have {
			t.Errorf("Dir=%q, Partitions=%d: node has %d partitions, want %d", tc.dir, tc.want, got, tc.have)
		}
		mustPut(t, n, "key", "value")
		closeNode(t, n)
	}
	o := smallOptions(disk, wal.Always)
	o.Dir = "chosen"
	o.Partitions = 8
	if _, err := Open(o); err == nil {
		t.Error("Open with a partition count that differs from the directory's succeeded, want an error")
	}
}
