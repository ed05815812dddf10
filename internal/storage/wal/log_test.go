package wal

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// These tests cover appending, syncing and replay on a healthy disk, most of them under each sync
// policy. smallOptions makes segments so small that a few records fill one, rec(group, index, size)
// builds a record, and CrashClone(nil) returns only the synced contents of the in-memory disk, as
// after a power failure.

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var policies = []SyncPolicy{Always, EverySec, Never}

func TestLog_EverythingAppendedIsReplayedInOrderAfterClose(t *testing.T) {
	for _, p := range policies {
		t.Run(p.String(), func(t *testing.T) {
			m := vfs.NewMem()
			var want []Record
			for round := range 4 {
				l, got := mustOpen(t, smallOptions(m, p))
				wantRecords(t, got, want)
				for i := range 200 {
					r := rec(uint32(i%7), uint64(round*200+i+1), i%500)
					mustAppend(t, l, r)
					want = append(want, *r)
				}
				mustClose(t, l)
				m = m.CrashClone(nil) // Close must have synced everything, under any policy
			}
			l, got := mustOpen(t, smallOptions(m, p))
			wantRecords(t, got, want)
			if s := l.Stats(); s.Segments < 3 {
				t.Errorf("the log has %d segments, but the test needs at least 3", s.Segments)
			}
			mustClose(t, l)
		})
	}
}

func TestLog_WorksOnARealDisk(t *testing.T) {
	for _, p := range policies {
		t.Run(p.String(), func(t *testing.T) {
			o := Options{FS: vfs.OS(), Dir: t.TempDir() + "/wal", Policy: p, SegmentBytes: 64 << 10, MaxRecordBytes: 20000}
			var want []Record
			for round := range 2 {
				l, got := mustOpen(t, o)
				wantRecords(t, got, want)
				for i := range 300 {
					r := rec(1, uint64(round*300+i+1), 1000)
					want = append(want, *r)
					mustAppend(t, l, r)
				}
				mustClose(t, l)
			}
			l, got := mustOpen(t, o)
			wantRecords(t, got, want)
			mustClose(t, l)
		})
	}
}

func TestLog_DurablePositionsAscendAndReachTheEnd(t *testing.T) {
	for _, p := range policies {
		t.Run(p.String(), func(t *testing.T) {
			var mu sync.Mutex
			var seen []uint64
			o := smallOptions(vfs.NewMem(), p)
			o.OnDurable = func(pos uint64) {
				mu.Lock()
				seen = append(seen, pos)
				mu.Unlock()
			}
			l, _ := mustOpen(t, o)
			var wg sync.WaitGroup
			for g := range 4 {
				wg.Add(1)
				go func() {
					defer wg.Done()
					for i := range 100 {
						pos := mustAppend(t, l, rec(uint32(g), uint64(i+1), 50))
						l.Kick()
						if err := l.Flush(pos); err != nil {
							t.Error(err)
						}
					}
				}()
			}
			wg.Wait()
			mustClose(t, l)
			for i := 1; i < len(seen); i++ {
				if seen[i] <= seen[i-1] {
					t.Fatalf("OnDurable reported position %d after %d, want ascending positions", seen[i], seen[i-1])
				}
			}
			// Four goroutines made 100 appends each, so the last position is 400.
			if n := len(seen); n == 0 || seen[n-1] != 400 || l.DurablePos() != 400 {
				t.Fatalf("last reported position = %v, DurablePos() = %d, want both 400",
					seen[max(0, n-1):], l.DurablePos())
			}
		})
	}
}

func TestLog_FlushedRecordsSurviveProcessCrash(t *testing.T) {
	for _, p := range []SyncPolicy{EverySec, Never} {
		t.Run(p.String(), func(t *testing.T) {
			m := vfs.NewMem()
			l, _ := mustOpen(t, smallOptions(m, p))
			var want []Record
			var wg sync.WaitGroup
			for i := range 100 {
				r := rec(1, uint64(i+1), 300)
				want = append(want, *r)
				var pos uint64
				retry(t, func() (err error) { pos, err = l.Append(r); return err })
				// After every tenth record, flush and check that all records so far are in the
				// files.
				if i%10 != 9 {
					continue
				}
				for range 3 { // flush concurrently
					wg.Add(1)
					go func() {
						defer wg.Done()
						if err := l.Flush(pos); err != nil {
							t.Error(err)
						}
					}()
				}
				wg.Wait()
				// Read the file system's live contents, which is what a process crash would leave
				// behind.
				w, err := walkLog(Options{FS: m, Dir: testDir}, func(Record) error { return nil })
				if err != nil {
					t.Fatalf("walkLog() failed: %v", err)
				}
				if w.corruption != nil {
					t.Fatalf("walkLog() found corruption: %v", w.corruption)
				}
				if got := w.report().Records; got != uint64(len(want)) {
					t.Fatalf("%d records on disk after the flush, want %d", got, len(want))
				}
			}
			mustClose(t, l)
		})
	}
}

func TestEverySec_SyncsWithinASecondAndAHalf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := vfs.NewMem()
		l, _ := mustOpen(t, smallOptions(m, EverySec))
		pos := mustAppend(t, l, rec(1, 1, 10))
		if l.DurablePos() == pos {
			t.Fatal("the record was durable immediately, want it to wait for the periodic sync")
		}
		<-time.After(syncInterval + syncInterval/2)
		if got := l.DurablePos(); got != pos {
			t.Fatalf("DurablePos() = %d after 1.5s, want %d", got, pos)
		}
		mustClose(t, l)
	})
}

func TestLog_PolicyNeverSyncsOnlyOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := mustOpen(t, smallOptions(vfs.NewMem(), Never))
		pos := mustAppend(t, l, rec(1, 1, 10))
		if err := l.Flush(pos); err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Hour)
		if n := l.Stats().Fsyncs; n != 0 {
			t.Fatalf("Stats().Fsyncs = %d after an hour without a call to Sync, want 0", n)
		}
		mustSync(t, l)
		if l.DurablePos() != pos {
			t.Fatal("Sync returned before the position was durable")
		}
		mustClose(t, l)
	})
}

func TestNotifyDurable_CallsEachWaiterOnce(t *testing.T) {
	for _, p := range policies {
		t.Run(p.String(), func(t *testing.T) {
			l, _ := mustOpen(t, smallOptions(vfs.NewMem(), p))
			var wg sync.WaitGroup
			for i := range 50 {
				pos := mustAppend(t, l, rec(1, uint64(i+1), 10))
				wg.Add(1)
				l.NotifyDurable(pos, func() {
					if l.DurablePos() < pos {
						t.Errorf("the callback for position %d ran when DurablePos() was only %d",
							pos, l.DurablePos())
					}
					wg.Done() // a second call would make this panic
				})
			}
			wg.Wait()
			called := false
			l.NotifyDurable(1, func() { called = true })
			if !called {
				t.Error("NotifyDurable() did not call fn immediately for a position that is already durable")
			}
			mustClose(t, l)
		})
	}
}

func TestSync_ReturnsWhenContextIsCanceled(t *testing.T) {
	release := make(chan struct{})
	stall := func(op vfs.Op) error {
		// Block only the writes of batches, which are short and follow the header.
		if op.Kind == vfs.OpWrite && op.Len < headerBytes && op.Off >= headerBytes {
			<-release
		}
		return nil
	}
	l, _ := mustOpen(t, smallOptions(vfs.Inject(vfs.NewMem(), stall), Always))
	mustAppend(t, l, rec(1, 1, 10))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := l.Sync(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Sync() on a stalled disk = %v, want context.Canceled", err)
	}
	close(release)
	mustClose(t, l)
}

func TestAppend_RejectsOversizedAndInvalidRecords(t *testing.T) {
	o := smallOptions(vfs.NewMem(), Never)
	l, _ := mustOpen(t, o)
	if _, err := l.Append(rec(1, 1, int(o.MaxRecordBytes)+1)); !errors.Is(err, ErrTooLarge) {
		t.Errorf("Append() of a record larger than MaxRecordBytes = %v, want ErrTooLarge", err)
	}
	var many []*Record
	for i := range 10 {
		many = append(many, rec(1, uint64(i+1), int(o.MaxRecordBytes)))
	}
	if _, err := l.Append(many...); !errors.Is(err, ErrTooLarge) {
		t.Errorf("Append() of records that together exceed a segment = %v, want ErrTooLarge", err)
	}
	if _, err := l.Append(&Record{Group: 1}); err == nil {
		t.Error("Append() accepted a record with type 0, want an error")
	}
	if _, err := l.Append(&Record{Type: 1, Term: 1 << 56}); err == nil {
		t.Error("Append() accepted a record with term 1<<56, want an error")
	}
	mustAppend(t, l, rec(1, 1, int(o.MaxRecordBytes)))
	mustClose(t, l)
	if _, err := l.Append(rec(1, 2, 1)); !errors.Is(err, ErrClosed) {
		t.Errorf("Append() after Close = %v, want ErrClosed", err)
	}
	if err := l.Close(); err != nil {
		t.Errorf("second Close() = %v, want nil", err)
	}
}

// A record that another node has already accepted must be appended and replayed regardless of this
// node's size limits.
func TestAppend_RecordLargerThanASegmentIsAcceptedAndReplayed(t *testing.T) {
	for _, p := range policies {
		o := smallOptions(vfs.NewMem(), p)
		l, _ := mustOpen(t, o)
		want := []Record{*rec(1, 1, 100), *rec(2, 1, int(5*o.SegmentBytes)), *rec(1, 2, 100), *rec(2, 2, int(o.SegmentBytes)), *rec(1, 3, 100)}
		for i := range want {
			retry(t, func() error {
				_, err := l.AppendReserved(&want[i])
				return err
			})
		}
		mustClose(t, l)
		l, got := mustOpen(t, o)
		wantRecords(t, got, want)
		mustAppend(t, l, rec(1, 4, 100))
		mustClose(t, l)
	}
}

// AppendReserved may exceed the queue limit by extraRecords records, so that a caller that runs
// many Raft groups does not immediately have to wait for the disk.
func TestAppend_ReservedRecordsMayExceedQueueLimit(t *testing.T) {
	o := smallOptions(vfs.NewMem(), Always)
	o.QueueBytes = 4 << 10
	o.SegmentBytes = 64 << 10
	l, _ := mustOpen(t, o)
	defer mustClose(t, l)
	l.writeMu.Lock() // keep the queue from being written
	defer l.writeMu.Unlock()
	index := uint64(0)
	fill := func(add func(...*Record) (uint64, error)) int64 {
		for {
			if _, err := add(rec(1, index+1, 500)); errors.Is(err, ErrBusy) {
				return l.Stats().QueueBytes
			} else if err != nil {
				t.Fatal(err)
			}
			index++
		}
	}
	if got := fill(l.Append); got > o.QueueBytes {
		t.Errorf("Append() queued %d bytes, want at most %d", got, o.QueueBytes)
	}
	// The queue grows by whole records, so it may stop short of the limit. 1000 bytes is a generous
	// bound for one record.
	if got, extra := fill(l.AppendReserved), extraRecords*o.MaxRecordBytes; got <= o.QueueBytes+extra-1000 || got > o.QueueBytes+extra {
		t.Errorf("AppendReserved() queued %d bytes, want just under %d + %d", got, o.QueueBytes, extra)
	}
}

func TestAppend_FullQueueReturnsErrBusyAndAppendsNothing(t *testing.T) {
	o := smallOptions(vfs.NewMem(), Never)
	o.QueueBytes = 4 << 10
	l, _ := mustOpen(t, o)
	var want []Record
	busy := 0
	for i := range 100 {
		r := rec(1, uint64(i+1), 500)
		pos, err := l.Append(r)
		switch {
		case err == nil:
			want = append(want, *r)
			if pos != uint64(len(want)) {
				t.Fatalf("Append() returned position %d, want %d", pos, len(want))
			}
		case errors.Is(err, ErrBusy):
			busy++
			mustSync(t, l)
		default:
			t.Fatal(err)
		}
		if s := l.Stats(); s.QueueBytes > o.QueueBytes {
			t.Fatalf("Stats().QueueBytes = %d, want at most %d", s.QueueBytes, o.QueueBytes)
		}
	}
	if busy == 0 {
		t.Error("Append() never returned ErrBusy, so the test did not fill the queue")
	}
	mustClose(t, l)
	l, got := mustOpen(t, o)
	wantRecords(t, got, want)
	mustClose(t, l)
}

func TestAppend_AllocatesNothing(t *testing.T) {
	for _, p := range policies {
		t.Run(p.String(), func(t *testing.T) {
			l, _ := mustOpen(t, Options{FS: vfs.OS(), Dir: t.TempDir(), Policy: p, SegmentBytes: 32 << 20})
			r := rec(3, 1, 100)
			var pos uint64
			round := func() {
				for range 100 {
					var err error
					if pos, err = l.Append(r); err != nil {
						t.Fatal(err)
					}
				}
			}
			for range 5 { // let the buffers grow to their final size
				round()
				mustSync(t, l)
			}
			if got := testing.AllocsPerRun(10, round); got != 0 {
				t.Errorf("100 appends allocated %v times, want 0", got)
			}
			if p != Always {
				_ = l.Flush(pos)
				if got := testing.AllocsPerRun(10, func() { round(); _ = l.Flush(pos) }); got != 0 {
					t.Errorf("100 appends and a flush allocated %v times, want 0", got)
				}
			}
			mustClose(t, l)
		})
	}
}

func TestLog_ReplayErrorsStopOpen(t *testing.T) {
	m := buildLog(t, simpleBatches(3, 50))
	stop := errors.New("stop")
	if _, err := Open(smallOptions(m, Always), func(r Record) error {
		if r.Index == 2 {
			return stop
		}
		return nil
	}); !errors.Is(err, stop) {
		t.Fatalf("Open() = %v, want the replay callback's error", err)
	}
}

func TestLog_SegmentSizeMayChangeBetweenRuns(t *testing.T) {
	m := vfs.NewMem()
	var want []Record
	for round, size := range []int64{16 << 10, 64 << 10, 16 << 10, 32 << 10} {
		o := smallOptions(m, Always)
		o.SegmentBytes = size
		l, got := mustOpen(t, o)
		wantRecords(t, got, want)
		for i := range 40 {
			r := rec(1, uint64(round*40+i+1), 1500)
			want = append(want, *r)
			mustAppend(t, l, r)
		}
		mustClose(t, l)
	}
	l, got := mustOpen(t, smallOptions(m, Always))
	wantRecords(t, got, want)
	mustClose(t, l)
}

func TestLog_InvalidOptionsAreRejected(t *testing.T) {
	// The cases are a missing FS, a missing Dir, an unknown policy, and a record limit that exceeds
	// the format's.
	for i, o := range []Options{
		{}, {FS: vfs.NewMem()}, {FS: vfs.NewMem(), Dir: "/x", Policy: 9},
		{FS: vfs.NewMem(), Dir: "/x", MaxRecordBytes: FormatRecordBytes + 1},
	} {
		if _, err := Open(o, func(Record) error { return nil }); err == nil {
			t.Errorf("case %d: Open() accepted invalid options, want an error", i)
		}
	}
}

// Four goroutines, one per group, append, flush, sync and truncate concurrently. After a restart,
// each group's remaining records must be consecutive and end at index 300.
func TestLog_SurvivesConcurrentUseOfEverything(t *testing.T) {
	for _, p := range policies {
		t.Run(p.String(), func(t *testing.T) {
			m := vfs.NewMem()
			l, _ := mustOpen(t, smallOptions(m, p))
			var wg sync.WaitGroup
			for g := range uint32(4) {
				wg.Add(1)
				go func() {
					defer wg.Done()
					for i := uint64(1); i <= 300; i++ {
						pos := mustAppend(t, l, rec(g, i, int(i)))
						l.Kick()
						switch i % 10 {
						case 3:
							_ = l.Flush(pos)
						case 6:
							_ = l.Sync(t.Context())
						case 9:
							// Simulate a snapshot that covers all but the group's last five
							// records.
							l.SetLowWatermark(g, i-5)
							if _, err := l.Truncate(); err != nil {
								t.Error(err)
							}
							_, _ = l.GroupsBlockingTruncation(), l.Stats()
						}
					}
				}()
			}
			wg.Wait()
			mustClose(t, l)
			l, got := mustOpen(t, smallOptions(m, p))
			next := map[uint32]uint64{}
			for _, r := range got {
				if n := next[r.Group]; n != 0 && r.Index != n {
					t.Fatalf("group %d: replayed index %d after %d, want consecutive indexes", r.Group, r.Index, n-1)
				}
				next[r.Group] = r.Index + 1
			}
			if fmt.Sprint(next) != "map[0:301 1:301 2:301 3:301]" {
				t.Fatalf("next index by group = %v, want 301 for each of the 4 groups", next)
			}
			mustClose(t, l)
		})
	}
}

// A batch that is too large for reuse must not keep its buffer alive through the free list.
func TestLog_DoesNotRetainALargeBatch(t *testing.T) {
	l := &Log{free: []*recordBatch{new(recordBatch)}, segments: []*segment{{}}}
	l.openBatch()
	l.open.buf = make([]byte, maxFreeBuffer+1)
	l.recycle(l.open)
	if b := l.free[:1][0]; b != nil && b.buf != nil {
		t.Errorf("the free list still refers to a buffer of %d bytes", cap(b.buf))
	}
}
