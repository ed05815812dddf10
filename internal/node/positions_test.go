//go:build integration || long

package node

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// A standalone node applies a write to its in-memory table before the write is durable in the log.
// To hide that from clients, each write has a log position, and a reply waits until the position
// that it depends on is safe, which here means synced. This file tests that snapshots and the
// sweeper, which removes expired keys in the background, do not act on such a write too early.
//
// open(t, smallOptions(disk, policy)) starts a standalone node with four partitions, small log
// segments and the given fsync policy. mustPut waits until its write is acknowledged, but submit
// does not. checkRecovers starts another node on a disk and compares its contents with sorted
// key=value lines. dependsOn returns the position that a read of a key would wait for.

// hangLog blocks all syncs of the log until release is called.
func (s *switchableHook) hangLog() (release func()) {
	released := make(chan struct{})
	s.set(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, ".wal") {
			<-released
		}
		return nil
	})
	return func() { s.clear(); close(released) }
}

// A snapshot can contain entries that are not durable in the log yet. It must not be published
// until they are, because a snapshot that is ahead of the log would leave a gap after a power
// failure.
func TestPositions_SnapshotWaitsForItsEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		var s switchableHook
		n := open(t, smallOptions(s.wrap(disk), wal.Always))
		mustPut(t, n, "key", "old")
		synctest.Wait()
		release := s.hangLog()
		// The write reaches the table, but its sync hangs. A snapshot that starts now contains it.
		if _, err := submit(n, "key", "new"); err != nil {
			t.Fatal(err)
		}
		done, err := n.snapshots.Start()
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if published := files(t, disk, "snapshots", ".snap"); len(published) > 0 {
			t.Errorf("snapshots %v were published while the log was hung, want none", published)
		}
		// A power failure at this point loses the unacknowledged write, and must leave a usable
		// directory.
		checkRecovers(t, disk.CrashClone(nil), wal.Always, "key=old\n")
		release()
		if err := done(t.Context()); err != nil {
			t.Fatal(err)
		}
		closeNode(t, n)
		checkRecovers(t, disk, wal.Always, "key=new\n")
	})
}

// The sweeper must not remove an expired entry whose write is not durable yet. A read would then
// find no key without waiting for the log, and a power failure could bring back the previous value.
func TestPositions_SweeperSkipsEntriesThatAreNotDurable(t *testing.T) {
	clock := newFakeClock()
	disk := vfs.NewMem()
	var s switchableHook
	n := open(t, clockedOptions(clock, s.wrap(disk), wal.Always))
	mustPut(t, n, "key", "old")
	release := s.hangLog()
	// While the log hangs, overwrite the key with a value that expires in 10 ms.
	m := put(n, "key", "short", command.PutOp{ExpireAt: n.Now() + 10})
	p := n.set.Partition([]byte("key"))
	pos, err := n.set.Writer.Submit(p, n.Now(), m.ops[p.Number], nil)
	if err != nil {
		t.Fatal(err)
	}
	// Move past the expiry time. The entry must stay in the table, so that a read still waits for
	// its write.
	// The argument is one second, in nanoseconds.
	clock.advance(1e9)
	sweepAll(n)
	if p.Table.Len() != 1 || n.set.Log.Safe(dependsOn(n, "key")) {
		t.Errorf("Len() = %d and a read depends on position %d; want 1 entry and a dependency on the "+
			"write at position %d", p.Table.Len(), dependsOn(n, "key"), pos)
	}
	release()
	n.mustSync(t)
	sweepAll(n)
	n.mustSync(t)
	sweepAll(n)
	// The write is durable now, so the sweeps above must have removed the entry.
	if p.Table.Len() != 0 {
		t.Error("the expired entry was not swept after it became durable")
	}
	closeNode(t, n)
}
