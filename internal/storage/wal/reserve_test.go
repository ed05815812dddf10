package wal

import (
	"errors"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// These tests cover how the log manages space on a nearly full disk. A background goroutine
// (prepare) allocates the log's files, called segments, in advance, and retries at intervals of
// spaceRetry while the disk is full. synctest.Wait lets that goroutine finish its work.
//
// The disk is in memory, and disk.SetLimit(disk.Used()) makes it full. smallOptions limits segments
// to 16 KiB, rec(group, index, size) builds a record, and Kick starts writing the appended records.

// The reserve (Options.ReserveBytes) is log space set aside for records that must be written even
// on a full disk, such as Raft votes. This test fills a log on a full disk. Append must be rejected
// once only the reserve is left, AppendReserved must be able to use all of the reserve, and Append
// must succeed again when space becomes available.
func TestReserve_OnlyAppendReservedMayUseTheReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reserve = 2000
		disk := vfs.NewMem()
		o := smallOptions(disk, Always)
		o.ReserveBytes = reserve
		l, _ := mustOpen(t, o)
		synctest.Wait()
		// FreeBytes returns the space left for Append, the space left in the reserve, and whether
		// the disk is known to be too full for another segment.
		if _, _, limited := l.FreeBytes(); limited {
			t.Fatal("FreeBytes() reported limited on an empty disk")
		}
		disk.SetLimit(disk.Used())
		// size is the space taken by a batch that holds one of the test's records.
		size := int(recordSize(100) + commitBytes)
		err := error(nil)
		for err == nil {
			_, err = l.Append(rec(1, 1, 100))
			l.Kick()
			synctest.Wait() // let the prepare goroutine detect the full disk
		}
		free, left, limited := l.FreeBytes()
		if !errors.Is(err, ErrNoSpace) || !limited || left != reserve || free > int64(size) {
			t.Fatalf("Append() = %v and FreeBytes() = %d, %d, %v; want ErrNoSpace with only the reserve left",
				err, free, left, limited)
		}
		// Use up the reserve with AppendReserved, checking at each step that Append is still
		// rejected.
		n := 0
		for ; ; n++ {
			if _, err = l.AppendReserved(rec(2, 1, 100)); err != nil {
				break
			}
			if _, err := l.Append(rec(1, 2, 100)); !errors.Is(err, ErrNoSpace) {
				t.Fatalf("Append() with only the reserve left = %v, want ErrNoSpace", err)
			}
		}
		if _, left, _ := l.FreeBytes(); !errors.Is(err, ErrNoSpace) || n < reserve/size || left >= int64(size) {
			t.Errorf("AppendReserved() accepted %d records, then returned %v with %d bytes left; want "+
				"ErrNoSpace once the reserve is used up", n, err, left)
		}
		// Free the disk. The log must notice at its next retry and accept appends again.
		disk.SetLimit(math.MaxInt64)
		time.Sleep(2 * spaceRetry) // uses synctest's fake clock
		mustAppend(t, l, rec(1, 2, 100))
		mustClose(t, l)
	})
}

// Options.SpareBytes is disk space that the log must leave free for snapshots. Here the disk is one
// byte short of the space needed for a new segment plus SpareBytes. The log must not create the
// segment until SpareBytes is lowered by one.
func TestReserve_NewSegmentLeavesSpareBytesFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		o := smallOptions(disk, Always)
		var spare, noSpaceCalls atomic.Int64
		spare.Store(50_000)
		o.SpareBytes = func(int64) int64 { return spare.Load() }
		o.OnNoSpace = func() { noSpaceCalls.Add(1) }
		l, _ := mustOpen(t, o)
		synctest.Wait()
		disk.SetLimit(disk.Used() + o.SegmentBytes + spare.Load() - 1)
		err := error(nil)
		for err == nil {
			_, err = l.Append(rec(1, 1, 100))
			l.Kick()
			synctest.Wait()
		}
		if free, _ := disk.Free(""); !errors.Is(err, ErrNoSpace) || free < uint64(spare.Load()) ||
			noSpaceCalls.Load() != 1 {
			t.Fatalf("Append() = %v with %d bytes free and %d calls to OnNoSpace; want ErrNoSpace, the "+
				"spare bytes still free, and 1 call", err, free, noSpaceCalls.Load())
		}
		spare.Add(-1)
		time.Sleep(2 * spaceRetry) // uses synctest's fake clock
		mustAppend(t, l, rec(1, 2, 100))
		mustClose(t, l)
	})
}

// Prepare is asked for more space than the log has. It must add segments, including one that fits
// the largest record, so that AppendReserved succeeds even if the disk then fills up.
func TestReserve_SpaceIsPreparedBeforeRecordsAreAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		o := smallOptions(disk, Always)
		l, _ := mustOpen(t, o)
		// prepare calls Prepare, and retries while a segment is being created.
		prepare := func(size, largest int64) error {
			for range 100 {
				if err := l.Prepare(size, largest); !errors.Is(err, ErrBusy) {
					return err
				}
				synctest.Wait()
			}
			return ErrBusy
		}
		largest := 2 * o.SegmentBytes
		if err := prepare(5*o.SegmentBytes, largest); err != nil {
			t.Fatal(err)
		}
		disk.SetLimit(disk.Used())
		if _, err := l.AppendReserved(rec(1, 1, int(largest)-recordHeaderBytes)); err != nil {
			t.Errorf("AppendReserved() after a successful Prepare failed: %v", err)
		}
		// The disk is now full, so Prepare can succeed only for space that it allocated earlier.
		if err := prepare(6*o.SegmentBytes, 100); !errors.Is(err, ErrNoSpace) {
			t.Errorf("Prepare() for more space on a full disk = %v, want ErrNoSpace", err)
		}
		if err := prepare(o.SegmentBytes, 100); err != nil {
			t.Errorf("Prepare() for space that is already allocated = %v, want nil", err)
		}
		mustClose(t, l)
		if err := l.Prepare(1, 1); !errors.Is(err, ErrClosed) {
			t.Errorf("Prepare() after Close = %v, want ErrClosed", err)
		}
	})
}
