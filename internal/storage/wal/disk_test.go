package wal

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/scheduler"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// These tests check how the log behaves when the disk fails, fills up or stalls. They run on an
// in-memory file system: vfs.Inject intercepts its operations to fail or block them, SetLimit caps
// its size, and CrashClone returns what a power failure would leave behind.
//
// The log writes records in checksummed batches to files called segments, which a background
// goroutine (prepare) allocates in advance. The sync policies Always, EverySec and Never correspond
// to Redis's appendfsync settings.
//
// smallOptions limits segments to 16 KiB, and rec(group, index, size) builds a record. mustOpen and
// tryOpen return the records that recovery replays. extents returns the file and byte range of each
// batch, and patch overwrites bytes in a file.

// A single EIO from fsync must stop the log permanently.
func TestDisk_FailedFsyncIsFatalAndNothingIsAcknowledgedAfterIt(t *testing.T) {
	for _, p := range policies {
		t.Run(p.String(), func(t *testing.T) { failOnce(t, p, vfs.OpSync) })
	}
}

func TestDisk_FailedWriteIsFatalAndNothingIsAcknowledgedAfterIt(t *testing.T) {
	for _, p := range policies {
		t.Run(p.String(), func(t *testing.T) { failOnce(t, p, vfs.OpWrite) })
	}
}

// failOnce makes one segment operation of the given kind fail, and checks that the log stops. Later
// operations would succeed, so a log that retried would wrongly conclude that its data was safe.
func failOnce(t *testing.T, p SyncPolicy, kind vfs.Kind) {
	var armed, injected atomic.Bool
	var opsAfterFailure atomic.Int32
	fs := vfs.Inject(vfs.NewMem(), func(op vfs.Op) error {
		if op.Kind != kind || !strings.HasSuffix(op.Name, segmentSuffix) || !armed.Load() {
			return nil
		}
		if !injected.Swap(true) {
			return syscall.EIO
		}
		opsAfterFailure.Add(1)
		return nil
	})
	var fatal []error
	var acknowledged atomic.Bool
	o := smallOptions(fs, p)
	o.SegmentBytes = 1 << 20 // large enough that the test never needs a second segment
	failed := make(chan struct{})
	o.OnFatal = func(err error) { fatal = append(fatal, err); close(failed) }
	o.OnDurable = func(uint64) { acknowledged.Store(armed.Load()) }
	l, err := Open(o, func(Record) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, rec(1, 1, 10))
	mustSync(t, l)
	waitIdle(l)
	armed.Store(true)
	// The first record is durable. Writing or syncing this second one hits the injected error, and
	// every later call must return it.
	pos := mustAppend(t, l, rec(1, 2, 10))
	l.NotifyDurable(pos, func() { acknowledged.Store(true) })
	l.Kick()
	<-failed
	if err := l.Sync(t.Context()); !errors.Is(err, syscall.EIO) {
		t.Errorf("Sync() = %v, want EIO", err)
	}
	// Except under Always, Flush needs only the write, so it may succeed if it was the fsync that
	// failed.
	if err := l.Flush(pos); !errors.Is(err, syscall.EIO) && (kind == vfs.OpWrite || p == Always) {
		t.Errorf("Flush() = %v, want EIO", err)
	}
	if _, err := l.Append(rec(1, 3, 10)); !errors.Is(err, syscall.EIO) {
		t.Errorf("Append() = %v, want EIO", err)
	}
	if err := l.Close(); !errors.Is(err, syscall.EIO) {
		t.Errorf("Close() = %v, want EIO", err)
	}
	if len(fatal) != 1 || !errors.Is(fatal[0], syscall.EIO) {
		t.Errorf("OnFatal received %v, want a single EIO", fatal)
	}
	if acknowledged.Load() || l.DurablePos() != pos-1 {
		t.Errorf("acknowledged = %v, DurablePos() = %d; want false, %d", acknowledged.Load(), l.DurablePos(), pos-1)
	}
	if n := opsAfterFailure.Load(); n != 0 {
		t.Errorf("the log performed %d more operations after the failure, want 0", n)
	}
}

// waitIdle waits until the prepare goroutine has no work left.
func waitIdle(l *Log) {
	for {
		l.mu.Lock()
		next, ahead := l.nextZeros()
		busy := l.needsSegment() || l.zeroing.seg != nil ||
			(l.o.Policy == Always && next.seg != nil && ahead < l.zeroTarget())
		l.mu.Unlock()
		if !busy {
			return
		}
		scheduler.Yield()
	}
}

// On a full disk, Append must return ErrNoSpace without losing any record that it has accepted.
// Once space is available, the log must resume automatically.
func TestDisk_FullDiskRejectsAppendsUntilSpaceIsFreed(t *testing.T) {
	for _, p := range policies {
		t.Run(p.String(), func(t *testing.T) {
			m := vfs.NewMem()
			l, _ := mustOpen(t, smallOptions(m, p)) // a fatal error fails the test
			mustAppend(t, l, rec(1, 1, 100))
			mustSync(t, l)
			// Make the disk full, and append until the space that is already allocated runs out.
			m.SetLimit(m.Used())
			var want []Record
			want = append(want, *rec(1, 1, 100))
			var err error
			for !errors.Is(err, ErrNoSpace) {
				r := rec(1, uint64(len(want)+1), 1000)
				if _, err = l.Append(r); err == nil {
					want = append(want, *r)
				} else if !errors.Is(err, ErrBusy) && !errors.Is(err, ErrNoSpace) {
					t.Fatal(err)
				}
			}
			mustSync(t, l) // all accepted records must fit
			if s := l.Stats(); !s.NoSpace || l.durable.Load() != l.AppendedPos() {
				t.Errorf("Stats() on a full disk = %+v, want NoSpace, and all "+
					"accepted records durable", s)
			}

			// Free some space. Appends must resume, and a restart must replay every accepted
			// record.
			m.SetLimit(m.Used() + 1<<20)
			r := rec(1, uint64(len(want)+1), 1000)
			retry(t, func() error { _, err := l.Append(r); return err })
			want = append(want, *r)
			mustSync(t, l)
			if l.Stats().NoSpace {
				t.Error("Stats().NoSpace = true after space was freed, want false")
			}
			mustClose(t, l)
			l, got := mustOpen(t, smallOptions(m, p))
			wantRecords(t, got, want)
			mustClose(t, l)
		})
	}
}

func TestDisk_TruncationFreesSpaceOnAFullDisk(t *testing.T) {
	m := vfs.NewMem()
	m.SetLimit(64 << 10)
	l, _ := mustOpen(t, smallOptions(m, Always))
	index := uint64(0)
	fill := func() {
		for {
			_, err := l.Append(rec(1, index+1, 1000))
			switch {
			case err == nil:
				index++
			case errors.Is(err, ErrNoSpace):
				return
			case !errors.Is(err, ErrBusy):
				t.Fatal(err)
			default:
				scheduler.Yield()
			}
		}
	}
	fill()
	mustSync(t, l)
	// Simulate a snapshot that covers every record. Truncation must then free enough space for
	// another append.
	l.SetLowWatermark(1, index)
	if n, err := l.Truncate(); n == 0 || err != nil {
		t.Fatalf("Truncate() = %d, %v, want at least one segment removed", n, err)
	}
	retry(t, func() error { _, err := l.Append(rec(1, index+1, 1000)); return err })
	mustClose(t, l)
}

// A node must be able to start on a full disk, so that its data can be read and the problem fixed.
func TestDisk_LogOnAFullDiskOpens(t *testing.T) {
	m := vfs.NewMem()
	o := smallOptions(m, Always)
	l, _ := mustOpen(t, o)
	want := []Record{}
	for i := range 13 { // nearly fill the segment
		r := rec(1, uint64(i+1), 800)
		mustAppend(t, l, r)
		want = append(want, *r)
		mustSync(t, l)
	}
	crashed := m.CrashClone(nil)
	mustClose(t, l)
	crashed.SetLimit(crashed.Used())
	o.FS = crashed
	// Open the log twice, to check that it is still usable after the first Open and Close on the
	// full disk.
	for range 2 {
		l, got := mustOpen(t, o)
		wantRecords(t, got, want)
		mustClose(t, l)
	}
}

func TestDisk_NewLogOnAFullDiskFailsWithErrNoSpace(t *testing.T) {
	m := vfs.NewMem()
	m.SetLimit(4096)
	if _, err := Open(smallOptions(m, Always), func(Record) error { return nil }); !errors.Is(err, ErrNoSpace) {
		t.Fatalf("Open() = %v, want ErrNoSpace", err)
	}
	m.SetLimit(1 << 20)
	l, _ := mustOpen(t, smallOptions(m, Always))
	mustClose(t, l)
}

func TestDisk_WritesZerosIfAllocateIsUnsupported(t *testing.T) {
	m := vfs.NewMem()
	fs := vfs.Inject(m, func(op vfs.Op) error {
		if op.Kind == vfs.OpAllocate {
			return errors.ErrUnsupported
		}
		return nil
	})
	l, _ := mustOpen(t, smallOptions(fs, Always))
	mustAppend(t, l, rec(1, 1, 100))
	mustClose(t, l)
	if info, err := m.Stat(segmentName(testDir, 1)); err != nil || info.Size != 16<<10 {
		t.Fatalf("Stat() returned size %d and error %v, want a 16 KiB segment", info.Size, err)
	}
	l, got := mustOpen(t, smallOptions(fs, Always))
	wantRecords(t, got, []Record{*rec(1, 1, 100)})
	mustClose(t, l)
}

// While an fsync hangs under policy EverySec, nothing may be reported as durable, and appends must
// be rejected once stallLimit has passed. This bounds how many writes a power failure can lose.
func TestDisk_StalledSyncRejectsAppendsUnderEverySec(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		var stalling atomic.Bool
		fs := vfs.Inject(vfs.NewMem(), func(op vfs.Op) error {
			if op.Kind == vfs.OpSync && stalling.Load() {
				<-release
			}
			return nil
		})
		l, _ := mustOpen(t, smallOptions(fs, EverySec))
		stalling.Store(true)
		pos := mustAppend(t, l, rec(1, 1, 10))
		// The periodic sync starts after syncInterval and hangs. Just before it reaches stallLimit,
		// appends must still be accepted.
		<-time.After(syncInterval + stallLimit - 100*time.Millisecond)
		later, err := l.Append(rec(1, 2, 10))
		if err != nil {
			t.Fatalf("Append() just before stallLimit failed: %v", err)
		}
		if err := l.Flush(later); err != nil {
			t.Fatal(err) // writes must still succeed while the sync hangs
		}
		<-time.After(10 * time.Second)
		if _, err := l.Append(rec(1, 3, 10)); !errors.Is(err, ErrBusy) || !strings.Contains(err.Error(), "fsync") {
			t.Fatalf("Append() during a 10s stall = %v, want ErrBusy mentioning fsync", err)
		}
		if l.DurablePos() >= pos {
			t.Fatal("a record was reported as durable while its fsync was still blocked")
		}
		// Let the sync finish. Appends must be accepted again.
		stalling.Store(false)
		close(release)
		mustSync(t, l)
		if _, err := l.Append(rec(1, 3, 10)); err != nil {
			t.Fatalf("Append() after the stall failed: %v", err)
		}
		mustClose(t, l)
	})
}

func TestDisk_BackgroundSyncDoesNotBlockAppendOrFlush(t *testing.T) {
	release := make(chan struct{})
	entered := make(chan struct{})
	var once sync.Once
	var armed atomic.Bool
	fs := vfs.Inject(vfs.NewMem(), func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && armed.Load() {
			once.Do(func() { close(entered) })
			<-release
		}
		return nil
	})
	o := smallOptions(fs, EverySec)
	o.SegmentBytes = 1 << 20
	l, _ := mustOpen(t, o)
	armed.Store(true)
	// Request an early sync, and wait until it is blocked in fsync.
	l.NotifyDurable(mustAppend(t, l, rec(1, 1, 10)), func() {})
	<-entered
	for i := range 100 { // would hang if the sync held a lock
		if err := l.Flush(mustAppend(t, l, rec(1, uint64(i+2), 100))); err != nil {
			t.Fatal(err)
		}
	}
	close(release)
	mustClose(t, l)
}

// A killed process can leave records that exist only in the page cache. Once a restart has replayed
// them, they must survive a power failure.
func TestDisk_ReplayedRecordsAreDurable(t *testing.T) {
	m := vfs.NewMem()
	var stalling atomic.Bool
	release := make(chan struct{})
	killed, _ := mustOpen(t, smallOptions(vfs.Inject(m, func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && stalling.Load() && !strings.HasSuffix(op.Name, tmpSuffix) {
			<-release
			return errors.New("killed")
		}
		return nil
	}), Never))
	stalling.Store(true) // block syncs of full segments too
	var want []Record
	for i := range 40 {
		r := rec(1, uint64(i+1), 700)
		want = append(want, *r)
		var pos uint64
		retry(t, func() (err error) { pos, err = killed.Append(r); return err })
		if err := killed.Flush(pos); err != nil {
			t.Fatal(err)
		}
	}
	if extents(t, m)[39].file == segmentName(testDir, 1) {
		t.Fatal("all records fit in the first segment, but the test needs a full segment")
	}
	// Stop the first log's goroutines, so that they cannot touch the directory during the restart.
	// Their blocked syncs fail.
	killed.o.OnFatal = func(error) {}
	killed.fail(errors.New("killed"))
	close(release)
	killed.done.Wait()
	l, got := mustOpen(t, smallOptions(m, Never))
	wantRecords(t, got, want)
	// Simulate a power failure right after the restart. Open must have synced the records that it
	// replayed.
	got, err := tryOpen(t, m.CrashClone(nil))
	if err != nil {
		t.Fatal(err)
	}
	wantRecords(t, got, want)
	mustClose(t, l)
}

// closeWithoutWriting stops the log's goroutines without writing anything, as if the process had
// been killed.
func (l *Log) closeWithoutWriting() {
	l.o.OnFatal = func(error) {}
	l.fail(errors.New("killed"))
	l.done.Wait()
}

// A power failure can lose one batch and preserve later, unacknowledged ones. After recovery has
// discarded those batches, they must not reappear, even if new batches fill the gap exactly.
func TestDisk_DiscardedBatchesNeverReappear(t *testing.T) {
	m := vfs.NewMem()
	l, _ := mustOpen(t, smallOptions(m, Never))
	for i := range 4 {
		if err := l.Flush(mustAppend(t, l, rec(1, uint64(i+1), 100))); err != nil {
			t.Fatal(err)
		}
	}
	all := extents(t, m)
	patch(t, m, all[1].file, all[1].start, make([]byte, all[1].end-all[1].start)) // simulate a lost write
	l.closeWithoutWriting()

	rep, err := Check(m, testDir)
	if err != nil || rep.Corruption != nil || rep.UnsyncedBatches != 2 {
		t.Fatalf("Check() = %+v, %v, want no corruption and 2 unsynced batches", rep, err)
	}
	// Open writes a sync mark as batch 2, so the new record goes into batch 3. Size the record so
	// that batch 3 ends exactly where the old batch 4 began.
	r := rec(5, 2, int(all[3].start-all[1].start-2*commitBytes-recordHeaderBytes))
	l, got := mustOpen(t, smallOptions(m, Never))
	wantRecords(t, got, []Record{*rec(1, 1, 100)})
	if err := l.Flush(mustAppend(t, l, r)); err != nil {
		t.Fatal(err)
	}
	if e := extents(t, m); e[2].end != all[3].start {
		t.Fatalf("the new batch ends at %d, want %d", e[2].end, all[3].start)
	}
	l.closeWithoutWriting()
	l, got = mustOpen(t, smallOptions(m, Never))
	wantRecords(t, got, []Record{*rec(1, 1, 100), *r})
	mustClose(t, l)
}
