//go:build integration || long

package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests a standalone node on a disk that fails, fills up or stalls. A log position is
// safe once the write at that position may be acknowledged under the node's fsync policy. The log
// prepares spare segment files in the background, so some tests first wait for that to finish.
//
// The disk is in memory. SetLimit sets its capacity, and CrashClone(nil) returns a copy with only
// the synced data. smallOptions configures 32 KiB log segments and a 64 KiB queue of unwritten
// records, so that both fill quickly. fill applies random writes to the node and to a model, which
// is a map of the expected data. contents and canonical format the two as comparable text, and
// checkRecovers starts a node on a disk and compares its data with such a text.

var policies = []wal.SyncPolicy{wal.Always, wal.EverySec, wal.Never}

// switchableHook is a file system hook that a test can set and clear while a node is running, to
// make operations fail or stall.
type switchableHook struct {
	hook atomic.Pointer[func(vfs.Op) error]
}

func (s *switchableHook) set(hook func(vfs.Op) error) { s.hook.Store(&hook) }
func (s *switchableHook) clear()                      { s.hook.Store(nil) }

// wrap returns a file system that calls the current hook before each operation on fs.
func (s *switchableHook) wrap(fs vfs.FS) vfs.FS {
	return vfs.Inject(fs, func(op vfs.Op) error {
		if hook := s.hook.Load(); hook != nil {
			return (*hook)(op)
		}
		return nil
	})
}

// submit submits a put and flushes the log, but does not wait for the write to become durable. It
// returns the write's log position.
func submit(n *Node, key, value string) (pos uint64, err error) {
	m := put(n, key, value, command.PutOp{})
	p := n.set.Partition([]byte(key))
	if pos, err = n.set.Writer.Submit(p, n.Now(), m.ops[p.Number], nil); err == nil {
		err = n.set.Log.FlushLog(pos)
	}
	return pos, err
}

// This test fails one fsync of the log and lets all later ones succeed. The node must report the
// failure exactly once and acknowledge no further writes. A restart must recover all acknowledged
// writes.
func TestDisk_FailedFsyncIsFatal(t *testing.T) {
	for _, policy := range policies {
		t.Run(policy.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testFailedFsync(t, policy) })
		})
	}
}

func testFailedFsync(t *testing.T, policy wal.SyncPolicy) {
	disk := vfs.NewMem()
	var s switchableHook
	o := smallOptions(s.wrap(disk), policy)
	fatal := make(chan error, 10)
	o.OnFatal = func(err error) { fatal <- err }
	n := open(t, o)
	mustPut(t, n, "before", "kept")
	if err := n.syncIfOnDisk(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := contents(n)
	// Wait until the spare segments are prepared, so that the next fsync of the log comes from the
	// log writer.
	synctest.Wait()
	var once atomic.Bool
	s.set(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, ".wal") && !once.Swap(true) {
			return syscall.EIO
		}
		return nil
	})
	// The next fsync fails. Although the disk then works again, every later operation must return
	// the same error.
	pos, _ := submit(n, "after", "never acknowledged as durable")
	if err := n.syncIfOnDisk(t.Context()); !errors.Is(err, syscall.EIO) {
		t.Errorf("sync returned %v, want EIO", err)
	}
	if err := <-fatal; !errors.Is(err, syscall.EIO) {
		t.Errorf("OnFatal was called with %v, want EIO", err)
	}
	if _, err := submit(n, "later", "refused"); !errors.Is(err, syscall.EIO) {
		t.Errorf("write after the failed fsync returned %v, want EIO", err)
	}
	if err := n.snapshots.Write(t.Context()); err == nil {
		t.Error("writing snapshots after the failed fsync succeeded, want an error")
	}
	if err := n.Close(); !errors.Is(err, syscall.EIO) {
		t.Errorf("Close() = %v, want EIO", err)
	}
	if (policy == wal.Always && n.set.Log.Safe(pos)) || len(fatal) > 0 {
		t.Errorf("Safe() = %v with %d extra OnFatal calls, want no extra calls, and Safe() = false if the "+
			`policy is "always"`,
			n.set.Log.Safe(pos), len(fatal))
	}
	checkRecovers(t, disk.CrashClone(nil), policy, want)
}

// With a policy that does not wait for fsync, a reply still depends on write(2), so a failed write
// must not be acknowledged.
func TestDisk_FailedWriteIsNotAcknowledged(t *testing.T) {
	var s switchableHook
	o := smallOptions(s.wrap(vfs.NewMem()), wal.EverySec)
	var reports atomic.Int32
	o.OnFatal = func(error) { reports.Add(1) }
	n := open(t, o)
	s.set(func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite {
			return syscall.EIO
		}
		return nil
	})
	if _, err := submit(n, "key", "value"); !errors.Is(err, syscall.EIO) || reports.Load() != 1 {
		t.Errorf("submit() = %v with %d OnFatal calls, want EIO and 1 call", err, reports.Load())
	}
	if err := n.Close(); !errors.Is(err, syscall.EIO) {
		t.Errorf("Close() = %v, want EIO", err)
	}
}

// On a full disk, the node must reject writes, continue to serve reads, and be able to restart.
// Writes must succeed again once space is available.
func TestDisk_FullDiskRejectsWritesAndRecovers(t *testing.T) {
	for _, policy := range policies {
		t.Run(policy.String(), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { testFullDisk(t, policy) }) })
	}
}

func testFullDisk(t *testing.T, policy wal.SyncPolicy) {
	disk := vfs.NewMem()
	o := smallOptions(disk, policy)
	o.OnFatal = func(err error) { t.Errorf("OnFatal called with %v", err) }
	n := open(t, o)
	mustPut(t, n, "first", "value")
	synctest.Wait() // wait for the spare segments
	// Leave no space for another log segment, and write until the existing segments are full.
	disk.SetLimit(disk.Used() + 1000)
	model := map[string]string{"first": "value"}
	var err error
	for i := 0; ; i++ {
		m := put(n, fmt.Sprintf("key-%d", i%100), strings.Repeat("x", 1000), command.PutOp{})
		if err = write(t, n, m); err != nil {
			break
		}
		m.model(model)
	}
	if !errors.Is(err, wal.ErrNoSpace) {
		t.Fatalf("write on a full disk returned %v, want ErrNoSpace", err)
	}
	if got := contents(n); got != canonical(model) {
		t.Errorf("on a full disk, node contains\n%s\nwant\n%s", got, canonical(model))
	}
	if err := n.snapshots.Write(t.Context()); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("writing snapshots on a full disk returned %v, want ENOSPC", err)
	}
	// Use up the rest of the space with small writes.
	for write(t, n, put(n, "first", "value", command.PutOp{})) == nil {
	}
	for i := range 3 {
		closeNode(t, n)
		n = open(t, o)
		key := fmt.Sprint("key-", i)
		deletion := &mutation{ops: map[int][]byte{}, counts: map[int]int{}}
		deletion.add(n, key, func(d []byte) []byte { return command.AppendDelete(d, []byte(key), command.DeleteOp{}) })
		if err := write(t, n, deletion); err != nil {
			t.Errorf("deletion after a restart on a full disk returned %v, want nil", err)
		}
		delete(model, key)
		if got := contents(n); got != canonical(model) {
			t.Errorf("after a restart on a full disk, node contains\n%s\nwant\n%s", got, canonical(model))
		}
		if err := write(t, n, put(n, "refused", strings.Repeat("x", 7000), command.PutOp{})); !errors.Is(err, wal.ErrNoSpace) {
			t.Errorf("write after a restart on a full disk returned %v, want ErrNoSpace", err)
		}
		if got := n.set.Writer.RejectedNoSpace.Load() + n.log.Stats().RejectedNoSpace; got != 1 {
			t.Errorf("%d writes were counted as rejected, want 1, because the deletion succeeded", got)
		}
	}
	disk.SetLimit(math.MaxInt64)
	// Now that there is space, writes must succeed again without a restart.
	for deadline := time.After(time.Minute); ; {
		if err = write(t, n, put(n, "again", "there is space", command.PutOp{})); err == nil {
			break
		}
		select {
		case <-deadline:
			t.Fatalf("writes still fail a minute after space became available: %v", err)
		case <-time.After(50 * time.Millisecond): // simulated time
		}
	}
	model["again"] = "there is space"
	snapshotNow(t, n)
	closeNode(t, n)
	checkRecovers(t, disk, policy, canonical(model))
}

// A new node on a full disk must fail with an error that mentions the lack of space, and must start
// normally once space is available.
func TestDisk_NewNodeReportsAFullDisk(t *testing.T) {
	disk := vfs.NewMem()
	disk.SetLimit(1000)
	if err := startupError(t, disk); (!errors.Is(err, wal.ErrNoSpace) && !errors.Is(err, syscall.ENOSPC)) ||
		!strings.Contains(err.Error(), "space") {
		t.Errorf("startup returned %v, want an out-of-space error", err)
	}
	disk.SetLimit(math.MaxInt64)
	checkRecovers(t, disk, wal.Always, "")
}

// This test fails each step of a snapshot round, once with a full disk and once with an I/O error.
// The round must return that error while reads and writes continue. A later round must succeed and
// leave no unfinished files behind.
func TestDisk_FailedSnapshotKeepsTheLog(t *testing.T) {
	t.Parallel()
	rng := newRand(t)
	for _, kind := range []vfs.Kind{vfs.OpCreate, vfs.OpWrite, vfs.OpSync, vfs.OpRename, vfs.OpSyncDir, vfs.OpRemove} {
		// A round writes the snapshot files and FLOORS, which records the log's low watermarks.
		for _, prefix := range []string{"data/snapshots", "data/FLOORS"} {
			for _, fault := range []error{syscall.ENOSPC, syscall.EIO} {
				if prefix == "data/FLOORS" && (kind == vfs.OpSyncDir || kind == vfs.OpRemove) {
					// These operations are never called with this path.
					continue
				}
				bubble.Run(t, fmt.Sprintf("%v %s %v", kind, prefix, fault), func(t *testing.T) {
					disk := vfs.NewMem()
					var s switchableHook
					n := open(t, smallOptions(s.wrap(disk), wal.Always))
					model := map[string]string{}
					// Create old snapshots to prune and log segments to truncate.
					for range 3 {
						fill(t, n, rng, 40, model)
						snapshotNow(t, n)
					}
					fill(t, n, rng, 40, model)
					s.set(func(op vfs.Op) error {
						if op.Kind == kind && strings.HasPrefix(op.Name, prefix) {
							return fault
						}
						return nil
					})
					if err := n.snapshots.Write(t.Context()); !errors.Is(err, fault) {
						t.Errorf("snapshots.Write() = %v, want %v", err, fault)
					}
					if st := n.snapshots.Status(); st.Failed != 1 || st.LastError == "" || st.Running {
						t.Errorf("Status() = %+v, want one failure, its error, and no round running", st)
					}
					fill(t, n, rng, 10, model)
					if got := contents(n); got != canonical(model) {
						t.Errorf("after the failed round, node contains\n%s\nwant\n%s", got, canonical(model))
					}
					checkRecovers(t, disk.CrashClone(nil), wal.Always, canonical(model))
					s.clear()
					snapshotNow(t, n)
					// One temporary file is tolerated only if the injected fault made removals
					// fail.
					if leftover := files(t, disk, "snapshots", ".tmp"); len(leftover) > 1 ||
						(len(leftover) == 1 && kind != vfs.OpRemove) {
						t.Errorf("temporary files remain after a successful round: %v", leftover)
					}
					closeNode(t, n)
					checkRecovers(t, disk, wal.Always, canonical(model))
				})
			}
		}
	}
}

// While an fsync is blocked, the node must not acknowledge a new write or any read that observes
// one. Other reads continue, and the log queue stays within its limit. All accepted writes are
// acknowledged when the disk resumes.
func TestDisk_StalledDiskAcknowledgesNothing(t *testing.T) {
	disk := vfs.NewMem()
	var s switchableHook
	n := open(t, smallOptions(s.wrap(disk), wal.Always))
	mustPut(t, n, "key", "old")
	mustPut(t, n, "other", "old")
	before := contents(n)
	release := make(chan struct{})
	stalled := make(chan struct{})
	var once sync.Once
	s.set(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && strings.HasSuffix(op.Name, ".wal") {
			once.Do(func() { close(stalled) })
			<-release
		}
		return nil
	})
	first, err := submit(n, "key", "new")
	if err != nil {
		t.Fatal(err)
	}
	<-stalled
	// With the fsync blocked, keep writing until the node has to reject writes.
	last := first
	rejections := map[error]int{}
	for range 10 * n.opts.LogQueueBytes / 1000 { // ten times the queue's limit
		pos, err := submit(n, "key", strings.Repeat("x", 1000))
		if err == nil {
			last = pos
		} else {
			rejections[err]++
		}
	}
	if len(rejections) == 0 {
		t.Error("all writes were accepted on a stalled disk, want some to be rejected")
	}
	// Either the queue is full or the next segment is waiting for the disk. Both errors name the
	// relevant setting.
	for err := range rejections {
		if status, text, _ := partition.StatusOf(err); status != wire.Busy || !strings.Contains(text, "log-") {
			t.Errorf("write was rejected with %v (%s), want Busy and the name of a log setting", status, text)
		}
	}
	if queued := n.log.Stats().QueueBytes; queued > n.opts.LogQueueBytes {
		t.Errorf("QueueBytes = %d, want at most %d", queued, n.opts.LogQueueBytes)
	}
	if n.set.Log.Safe(first) || n.set.Log.Safe(dependsOn(n, "key")) || !n.set.Log.Safe(dependsOn(n, "other")) {
		t.Error("while the fsync hangs, want the write and reads of its key to be unsafe, and reads of " +
			"another key to be safe")
	}
	checkRecovers(t, disk.CrashClone(nil), wal.Always, before)
	s.clear()
	close(release)
	suite.Eventually(t, "the last write is safe", func() bool { return n.set.Log.Safe(last) })
	mustPut(t, n, "key", "after")
	closeNode(t, n)
	checkRecovers(t, disk, wal.Always, "key=after\nother=old\n")
}

// dependsOn returns the log position that the reply to a read of key depends on.
func dependsOn(n *Node, key string) uint64 {
	p := n.set.Partition([]byte(key))
	h := p.Table.Hash([]byte(key))
	s := p.Table.Stripe(h)
	s.Lock()
	defer s.Unlock()
	var e store.Entry
	if s.Find(h, []byte(key), &e) || e.ExpireAt != 0 {
		return p.Found(e.Version)
	}
	return p.Missing(h)
}

// An fsync does not cover writes that arrive after it has started, so they must wait for the next
// one.
func TestDisk_WritesQueuedBehindAnFsyncAreNotAcknowledgedWithIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s switchableHook
		n := open(t, smallOptions(s.wrap(vfs.NewMem()), wal.Always))
		// Wait until the spare segments are prepared, so that all further syncs are caused by
		// writes.
		synctest.Wait()
		syncs := make(chan chan struct{}, 10)
		s.set(func(op vfs.Op) error {
			if op.Kind == vfs.OpSync {
				release := make(chan struct{})
				syncs <- release
				<-release
			}
			return nil
		})
		first, err := submit(n, "key", "first")
		if err != nil {
			t.Fatal(err)
		}
		// The first write's fsync is now blocked. Submit a second write behind it.
		hanging := <-syncs
		second, err := submit(n, "key", "second")
		if err != nil {
			t.Fatal(err)
		}
		close(hanging)
		// The first fsync has finished and the second is blocked, so only the first write may be
		// safe.
		hanging = <-syncs
		synctest.Wait()
		if !n.set.Log.Safe(first) || n.set.Log.Safe(second) || n.set.Log.Safe(dependsOn(n, "key")) {
			t.Errorf("Safe(first) = %v, Safe(second) = %v, Safe(read of second) = %v; want true, false, false",
				n.set.Log.Safe(first), n.set.Log.Safe(second), n.set.Log.Safe(dependsOn(n, "key")))
		}
		s.clear()
		close(hanging)
		synctest.Wait()
		if !n.set.Log.Safe(second) {
			t.Error("Safe(second) = false after the second fsync, want true")
		}
		closeNode(t, n)
	})
}

// This test runs many writers at full speed against a slow disk. The node must reject the excess as
// busy, keep its log queue within the limit, and work normally afterward.
func TestDisk_OverloadIsRejectedAndTheNodeRecovers(t *testing.T) {
	disk := vfs.NewMem()
	var s switchableHook
	n := open(t, smallOptions(s.wrap(disk), wal.Always))
	s.set(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync {
			// Slow down each fsync by yielding to the writers.
			for range 200 {
				runtime.Gosched()
			}
		}
		return nil
	})
	var accepted, busy atomic.Int32
	var wg sync.WaitGroup
	for w := range 10 {
		wg.Go(func() {
			for i := range 500 {
				switch _, err := submit(n, fmt.Sprintf("key-%d-%d", w, i), strings.Repeat("x", 1000)); {
				case err == nil:
					accepted.Add(1)
				case errors.Is(err, wal.ErrBusy):
					busy.Add(1)
				default:
					t.Errorf("submit() = %v, want nil or ErrBusy", err)
				}
				if queued := n.log.Stats().QueueBytes; queued > n.opts.LogQueueBytes {
					t.Errorf("QueueBytes = %d, want at most %d", queued, n.opts.LogQueueBytes)
				}
			}
		})
	}
	wg.Wait()
	s.clear()
	if err := n.syncIfOnDisk(t.Context()); err != nil {
		t.Fatal(err)
	}
	if busy.Load() == 0 {
		t.Error("test setup: the load was too low to cause any ErrBusy")
	}
	if got := n.Keys(); got != int64(accepted.Load()) {
		t.Errorf("Keys() = %d, want %d, the number of accepted writes", got, accepted.Load())
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := n.Keyspace().Flush(ctx, database.All, nil); err != nil || n.Keys() != 0 {
		t.Errorf("after the overload, Flush() = %v and Keys() = %d, want nil and 0", err, n.Keys())
	}
	closeNode(t, n)
}

// A write that is too large for the log must be rejected before it is assigned an index.
func TestDisk_OversizedWriteIsRejectedWithoutSideEffects(t *testing.T) {
	for _, policy := range policies {
		disk := vfs.NewMem()
		n := open(t, smallOptions(disk, policy))
		mustPut(t, n, "key", "value")
		p := n.set.Partition([]byte("key"))
		last := p.Group().Last()
		// smallOptions limits a log record to 8 KiB.
		if _, err := submit(n, "key", strings.Repeat("x", 9<<10)); !errors.Is(err, wal.ErrTooLarge) {
			t.Errorf("%v: oversized write returned %v, want ErrTooLarge", policy, err)
		}
		if p.Group().Last() != last {
			t.Errorf("%v: the rejected write consumed a log index", policy)
		}
		// A write just below the limit is accepted.
		mustPut(t, n, "key", strings.Repeat("y", 8000))
		want := contents(n)
		closeNode(t, n)
		checkRecovers(t, disk, policy, want)
	}
}
